/**
 * The HTTP server of a witness. It serves `/<hash of the origin>/checkpoint` (C2SP `tlog-witness`)
 * and `/healthz`. Both are public and allow cross-origin requests.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { systemReason, unavailable } from '@cairn/toolkit';
import { contentTypes } from '@cairn/transport';

/** A string is sent as plain text, and any other body as JSON. */
export type HttpResponse = readonly [status: number, body: string | object];

const CONNECTIONS_MAX = 1_000;
const limits = { maxHeaderSize: 8_192, headersTimeout: 5_000, requestTimeout: 10_000 };

/** Returns the URL path of the latest cosigned checkpoint of a log. */
export const checkpointPath = (origin: string): string =>
  `/${toHex(nodeCrypto.sha256(utf8(origin)))}/checkpoint`;

/** Starts the server. `handle` returns null for an unknown path. */
export async function serveWitness(
  { host, port }: { readonly host: string; readonly port: number },
  handle: (path: string) => HttpResponse | null,
): Promise<Server> {
  const server = createServer(limits, ({ method = '', url = '' }, response) => {
    const isRead = method === 'GET' || method === 'HEAD';
    const [status, content]: HttpResponse = isRead
      ? (handle(url.replace(/\?.*$/, '')) ?? [404, 'Not found.\n'])
      : [405, 'Only GET is supported.\n'];
    const isText = typeof content === 'string';
    const body = isText ? content : `${JSON.stringify(content)}\n`;
    response.writeHead(status, {
      'Content-Type': isText ? 'text/plain; charset=utf-8' : contentTypes.json,
      'Content-Length': Buffer.byteLength(body),
      'Cache-Control': 'no-cache',
      'Access-Control-Allow-Origin': '*',
      'X-Content-Type-Options': 'nosniff',
      ...(!isRead && { Allow: 'GET, HEAD', Connection: 'close' }),
    });
    response.end(method === 'HEAD' ? undefined : body);
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(port, host), 'listening').catch((error: unknown) => {
    const sentence = `Cannot listen on ${host}:${port} (${systemReason(error)}). Check --host and --port.`;
    throw unavailable('PORT_IN_USE', sentence);
  });
  return server;
}
