/**
 * A TCP proxy that delays every byte in both directions, to simulate distance.
 *
 * It runs in a separate process, so that benchmarks do not count its CPU time. It exits with its
 * parent.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';

export interface LatencyProxy {
  /** The address of the proxy. */
  readonly url: string;
  close(): Promise<void>;
}

/**
 * `url` is the server's address, such as `nats://127.0.0.1:4222`. `delayMs` is the one-way delay.
 * The proxy listens on `ownPort`, or on a free port by default.
 */
export async function startLatencyProxy(
  url: string,
  delayMs: number,
  ownPort = 0,
): Promise<LatencyProxy> {
  const { port } = new URL(url);
  // Use the built file, because some supported Node.js versions cannot run TypeScript.
  const program = fileURLToPath(import.meta.url)
    .replace(/\/test\/support\//, '/test/dist/support/')
    .replace(/\.ts$/, '.js');
  const proxy = fork(program, [port, String(delayMs), String(ownPort)], { execArgv: [] });
  const [own] = (await once(proxy, 'message')) as [number];
  return {
    url: `nats://127.0.0.1:${own}`,
    async close() {
      if (proxy.exitCode !== null || proxy.signalCode !== null) return;
      const ended = once(proxy, 'exit');
      proxy.kill('SIGKILL');
      await ended;
    },
  };
}

/** The proxy stops reading from the sender when this many bytes are buffered. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;

/** Timers with equal delays fire in order, which preserves the order of the bytes. */
function pass(from: Socket, to: Socket, delayMs: number): void {
  from.on('data', (chunk) => {
    setTimeout(() => {
      if (to.destroyed) return;
      to.write(chunk);
      if (to.writableLength < WAITING_BYTES_MAX) return;
      from.pause();
      to.once('drain', () => from.resume());
    }, delayMs);
  });
  from.on('close', () => setTimeout(() => to.destroy(), delayMs));
  from.on('error', () => {
    // A close event follows, which also closes the other side.
  });
}

function serve(port: number, delayMs: number, ownPort: number): void {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true });
    pass(near, far, delayMs);
    pass(far, near, delayMs);
  });
  server.listen(ownPort, '127.0.0.1', () => {
    const address = server.address();
    process.send?.(typeof address === 'object' ? address?.port : null);
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  process.on('disconnect', () => process.exit(0));
  serve(Number(process.argv[2]), Number(process.argv[3]), Number(process.argv[4]));
}
