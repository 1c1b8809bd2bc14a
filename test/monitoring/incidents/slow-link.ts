/** A TCP proxy that limits the bandwidth from a server on loopback to each of its clients. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';

export async function startSlowLink(url: string, bytesPerSecond: number) {
  async function* throttle(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      yield chunk;
      await sleep((1000 * chunk.length) / bytesPerSecond);
    }
  }
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: Number(new URL(url).port), host: '127.0.0.1', noDelay: true });
    void Promise.allSettled([pipeline(near, far), pipeline(far, throttle, near)]);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, close: () => server.close() };
}
