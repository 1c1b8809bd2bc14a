/** Reads a channel's transparency log over HTTP, with limits on response size and time. */

import type { LightFetch } from '@cairn/client/verification';
import { type LeaderSource, readAtMost } from '@cairn/toolkit';
import { cairnError, parseFetchRequest } from '@cairn/transport';
import { z } from 'zod';

/**
 * Rotates through the servers, starting each `update` with the next server and skipping failures.
 */
export function fetchFromAny(logs: readonly LightFetch[]): LightFetch {
  let first = -1;
  return async (request) => {
    if (parseFetchRequest(request).kind === 'update') first++;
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

const infoSchema = z.object({ leader: z.string().nullable() });

/**
 * Asks the REST API at each URL for the channel's leader. The leader counts as missing only if a
 * server reports that and none knows a leader, because a cache may serve nothing but the log.
 */
export function leaderFromAny(
  name: string,
  urls: readonly string[],
  get: (url: string) => Promise<Response>,
): LeaderSource {
  const read = async (url: string) => infoSchema.parse(await (await get(url)).json());
  const info = async () => {
    let leaderless: { leader: null } | null = null;
    for (const url of urls) {
      const reply = await read(url).catch(() => null);
      if (reply?.leader === null) leaderless = { leader: null };
      else if (reply !== null) return reply;
    }
    return leaderless ?? { leader: 'unknown' };
  };
  return { name, info };
}

/** Exceeds the size of the proof of the largest config block. */
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;

/** Fetches a whole response, with size and time limits that the server cannot influence. */
export async function boundedGet(
  url: string,
  timeoutMs: number,
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  const signal = AbortSignal.timeout(timeoutMs);
  const response = await boundedFetch(url, { headers, signal }, RESPONSE_BYTES_MAX);
  if (response !== null) return response;
  throw cairnError('BAD_REPLY', { message: `The response from ${url} exceeds 16 MiB.` });
}

/** Fetches a whole response without following redirects. Returns null if it is too large. */
export async function boundedFetch(
  url: string,
  request: RequestInit,
  bytesMax: number,
): Promise<Response | null> {
  const { body, status, headers } = await fetch(url, { ...request, redirect: 'manual' });
  // A `Response` with status 204 or 304 cannot have a body, not even an empty one.
  if (body === null) return new Response(null, { status, headers });
  const bytes = await readAtMost(body, bytesMax);
  return bytes && new Response(bytes, { status, headers });
}
