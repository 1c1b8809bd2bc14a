/** An HTTP transport for light clients, which reads from a gateway or a cache in front of one. */

import {
  classifyBody,
  classifyError,
  classifyStatus,
  errorCodeOfStatus,
} from '@cairn/platform/network';
import { CairnError, cairnError, isRejection } from '@cairn/transport/errors';
import { fetchWithLoopback } from './loopback-fetch.ts';
import type { LightFetch } from './tree-source.ts';

// This file runs in both browsers and Node.js, so it uses only APIs that both provide.
export type Fetch = (url: string) => Promise<Response>;

/** Requests need a timeout because a connection can fail silently. */
const FETCH_TIMEOUT_MS = 10_000;

const fetchWithTimeout: Fetch = (url) =>
  fetchWithLoopback(url, AbortSignal.timeout(FETCH_TIMEOUT_MS));

/**
 * Creates the `fetch` option of a `LightClient`. `log` is the URL of the channel's log, such as
 * `https://ledger.example/v1/channels/mychannel/log/<channel id>`.
 */
export function fetchFromLog(log: string, get: Fetch = fetchWithTimeout): LightFetch {
  const base = log.replace(/\/+$/, '');
  return async (request) => {
    const noResponse = (cause: unknown): never => {
      if (cause instanceof CairnError) throw cause;
      const message = `${base} cannot be read: ${classifyError(cause).text}.`;
      throw cairnError('NO_ANSWER', { message }, cause);
    };
    const response = await get(`${base}/${request.replace(' ', '/')}`).catch(noResponse);
    const { status, headers } = response;
    const unexpected = ({ text }: { readonly text: string }): CairnError =>
      cairnError(errorCodeOfStatus(status), {
        message: `${base} did not return "${request}": ${text}.`,
      });
    if (response.ok && status !== 204) {
      const body = new Uint8Array(await response.arrayBuffer().catch(noResponse));
      const page = classifyBody(headers.get('content-type'), body);
      if (page !== null) throw unexpected(page);
      return body;
    }
    if (status === 404 && request.startsWith('handover')) return null;
    const rejection: unknown = await response.json().catch(() => null);
    if (isRejection(rejection)) throw new CairnError(rejection);
    throw unexpected(classifyStatus(status, headers.get('location')));
  };
}
