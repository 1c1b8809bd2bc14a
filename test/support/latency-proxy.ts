/**
 * Puts distance between processes: a proxy in front of a server that passes every byte on after a delay, both ways.
 *
 * It runs in a process of its own, so that its work is not counted as that of a benchmark, and ends with the process that
 * started it.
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

/** `url` is that of the server, `nats://127.0.0.1:4222` for instance; `delayMs` is one way. */
export async function startLatencyProxy(url: string, delayMs: number): Promise<LatencyProxy> {
  const { port } = new URL(url);
  // Node.js cannot run TypeScript in every version that the tests run on.
  const program = fileURLToPath(import.meta.url)
    .replace(/\/test\/support\//, '/test/dist/support/')
    .replace(/\.ts$/, '.js');
  const proxy = fork(program, [port, String(delayMs)], { execArgv: [] });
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

/** More bytes on the way than any link holds: the sender is read no further. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;

/** Timers of one duration fire in the order in which they were set, so bytes keep theirs. */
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
    // It is closed next, and so is the other end.
  });
}

function serve(port: number, delayMs: number): void {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true });
    pass(near, far, delayMs);
    pass(far, near, delayMs);
  });
  server.listen(0, '127.0.0.1', () => {
    const address = server.address();
    process.send?.(typeof address === 'object' ? address?.port : null);
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  process.on('disconnect', () => process.exit(0));
  serve(Number(process.argv[2]), Number(process.argv[3]));
}
