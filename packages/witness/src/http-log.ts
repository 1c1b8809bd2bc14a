/** Reads the log of a channel over HTTP, with bounded answers. */
import type { LightFetch } from '@cairn/client/verification';
import { cairnError } from '@cairn/transport';

/** Each `update` begins with the next server, and one that does not answer is passed over. */
export function fetchFromAny(logs: readonly LightFetch[]): LightFetch {
  let first = -1;
  return async (request) => {
    if (request.startsWith('update')) first++;
    let failure: unknown;
    for (let tries = 0; tries < logs.length; tries++) {
      try {
        return await logs[(first + tries) % logs.length]!(request);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  };
}

/** More than the proof of the largest config block has. */
const ANSWER_BYTES_MAX = 16 * 1024 * 1024;

/** The whole answer, of a size and within a time that no server decides. */
export async function boundedGet(
  url: string,
  timeoutMs: number,
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  const signal = AbortSignal.timeout(timeoutMs);
  const asked = { headers, signal, redirect: 'manual' } as const;
  const { body, status, headers: given } = await fetch(url, asked);
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body ?? []) {
    size += chunk.length;
    if (size > ANSWER_BYTES_MAX) {
      throw cairnError('BAD_REPLY', { message: `${url} answers with over 16 MiB.` });
    }
    chunks.push(chunk);
  }
  // A response with the status 204 or 304 cannot be made with a body, even an empty one.
  return new Response(body && new Uint8Array(Buffer.concat(chunks)), { status, headers: given });
}
