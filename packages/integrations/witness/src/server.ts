/**
 * The HTTP server of a witness. It serves `/<hash of the origin>/checkpoint` (C2SP `tlog-witness`)
 * and `/healthz`. Both are public and allow cross-origin requests.
 */
import { createServer, type Server } from 'node:http';
import { toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { systemReason, unavailable } from '@cairn/toolkit';
import { contentTypes } from '@cairn/transport';

export interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

const CONNECTIONS_MAX = 1_000;
const limits = { maxHeaderSize: 8_192, headersTimeout: 5_000, requestTimeout: 10_000 };

/** Returns the URL path of the latest cosigned checkpoint of a log. */
export const checkpointPath = (origin: string): string =>
  `/${toHex(nodeCrypto.sha256(utf8(origin)))}/checkpoint`;

export const textAnswer = (status: number, body: string): Answer => ({
  status,
  type: 'text/plain; charset=utf-8',
  body,
});

export const jsonAnswer = (status: number, value: unknown): Answer => ({
  status,
  type: contentTypes.json,
  body: `${JSON.stringify(value)}\n`,
});

/** Starts the server. `answer` returns null for an unknown path. */
export async function serveWitness(
  { host, port }: { readonly host: string; readonly port: number },
  answer: (path: string) => Answer | null,
): Promise<Server> {
  const server = createServer(limits, ({ method = '', url = '' }, response) => {
    const isRead = method === 'GET' || method === 'HEAD';
    const found = isRead
      ? (answer(url.replace(/\?.*$/, '')) ?? textAnswer(404, 'Not found.\n'))
      : textAnswer(405, 'Only GET is supported.\n');
    response.writeHead(found.status, {
      'Content-Type': found.type,
      'Content-Length': Buffer.byteLength(found.body),
      'Cache-Control': 'no-cache',
      'Access-Control-Allow-Origin': '*',
      'X-Content-Type-Options': 'nosniff',
      ...(!isRead && { Allow: 'GET, HEAD', Connection: 'close' }),
    });
    response.end(method === 'HEAD' ? undefined : found.body);
  });
  server.maxConnections = CONNECTIONS_MAX;
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error) => {
      const sentence = `Cannot listen on ${host}:${port} (${systemReason(error)}). Check --host and --port.`;
      reject(unavailable('PORT_IN_USE', sentence));
    });
    server.listen(port, host, resolve);
  });
  return server;
}
