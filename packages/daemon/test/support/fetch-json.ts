/** The JSON response of an orderer's listener. */

// biome-ignore lint/suspicious/noExplicitAny: the shape of a reply is what the tests check
export type Json = any;

export async function fetchJson(url: string, init: RequestInit = {}) {
  const response = await fetch(url, init);
  return { response, status: response.status, json: (await response.json()) as Json };
}
