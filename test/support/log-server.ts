/** A small HTTP server that serves a channel's log like a gateway, or misbehaves on request. */
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { type ModelChannel, repliesOf, type Serve } from './model-channel.ts';

export const LOG_TOKEN = 'token-of-the-reader';

/** Handles a request such as `update 17`, `proof 17` or `tile/0/000`. */
export type HandleLog = (request: string, response: ServerResponse) => void;

export const serving =
  (serve: Serve): HandleLog =>
  (request, response) => {
    const reply = serve(request);
    response.writeHead(reply === null ? 404 : 200).end(reply ?? '{}');
  };

/** Starts a server that runs until the test ends. Tests can replace its `handle`. */
export async function startLog(channel: ModelChannel, handle = serving(repliesOf(channel))) {
  const log = { handle, url: '' };
  const prefix = `/v1/channels/${channel.config.channel}/log/${channel.channelId}/`;
  const server = createServer(({ url = '', headers }, response) => {
    const isKnown = headers.authorization === `Bearer ${LOG_TOKEN}` && url.startsWith(prefix);
    if (!isKnown) return void response.writeHead(401).end();
    const request = url.slice(prefix.length);
    log.handle(request.startsWith('tile') ? request : request.replace('/', ' '), response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  log.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return log;
}
