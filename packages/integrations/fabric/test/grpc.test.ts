/** Connections as Fabric peers use them: one stream per transaction, cancelled after the reply. */
import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { createGrpcServer, frameMessage, messagesIn } from '../src/adapter/grpc.ts';
import { certify } from './support/certificates.ts';
import { pemOf } from './support/network.ts';

const owner = certify({ name: 'localhost' });
const stop = new AbortController();
afterEach(() => stop.abort());

/** Echoes each message. */
async function serve(): Promise<number> {
  const onError = (error: unknown): never => {
    throw error;
  };
  const server = createGrpcServer(
    { cert: owner.pem, key: pemOf(owner) },
    {
      '/echo': async ({ messages, send }) => {
        for await (const message of messages) await send(message);
      },
    },
    { channelAuthorities: () => '', onError, onHandshakeError: onError, signal: stop.signal },
  );
  server.listen(0, '127.0.0.1');
  stop.signal.addEventListener('abort', () => server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** Like gRPC, reconnects when the server asks it to, and retries the streams that were refused. */
class Peer {
  readonly #port: number;
  #session: ClientHttp2Session | null = null;
  connections = 0;

  constructor(port: number) {
    this.#port = port;
  }

  open(): ClientHttp2Stream {
    if (this.#session?.closed !== false) {
      this.connections++;
      const session = connect(`https://localhost:${this.#port}`, { ca: owner.pem });
      stop.signal.addEventListener('abort', () => session.destroy());
      this.#session = session;
    }
    return this.#session.request({ ':method': 'POST', ':path': '/echo' });
  }

  async call(text: string, isRepeated = false): Promise<string> {
    const stream = this.open();
    try {
      return await query(stream, text);
    } catch (error) {
      if (stream.rstCode !== constants.NGHTTP2_REFUSED_STREAM || isRepeated) throw error;
      return await this.call(text, true);
    } finally {
      stream.close(constants.NGHTTP2_CANCEL);
    }
  }
}

async function query(stream: ClientHttp2Stream, text: string): Promise<string> {
  stream.write(frameMessage(Buffer.from(text)));
  const responses = messagesIn(stream.iterator({ destroyOnReturn: false }), 100);
  const { value, done } = await responses.next();
  if (done === true) throw new Error(`No answer to ${text}.`);
  return `${value}`;
}

test('a peer loses no stream even if it cancels more streams than Node.js allows', async () => {
  const peer = new Peer(await serve());
  const lasting = peer.open();
  for (let sent = 0; sent < 1_200; sent += 50) {
    const texts = Array.from({ length: 50 }, (_, index) => `${sent + index}`);
    expect(await Promise.all(texts.map((text) => peer.call(text)))).toEqual(texts);
  }
  expect(await query(lasting, 'still open')).toBe('still open');
  expect(peer.connections).toBeGreaterThan(1);
});
