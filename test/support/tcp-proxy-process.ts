/**
 * Runs the TCP proxy in a child process, so that benchmarks do not count its CPU time, and a busy
 * parent does not add to its delay. The process exits with its parent.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { startTcpProxy } from './tcp-proxy.ts';

export interface ProxyProcess {
  readonly url: string;
  close(): Promise<void>;
}

/** `delayMs` is the one-way delay. The proxy listens on `port`, or on a free port by default. */
export async function startProxyProcess(
  targetUrl: string,
  delayMs: number,
  port = 0,
): Promise<ProxyProcess> {
  // Use the built file, because some supported Node.js versions cannot run TypeScript.
  const program = fileURLToPath(import.meta.url)
    .replace(/\/test\/support\//, '/test/dist/support/')
    .replace(/\.ts$/, '.js');
  const child = fork(program, [targetUrl, String(delayMs), String(port)], { execArgv: [] });
  const [url] = (await once(child, 'message')) as [string];
  return {
    url,
    async close() {
      if (child.exitCode !== null || child.signalCode !== null) return;
      const exited = once(child, 'exit');
      child.kill('SIGKILL');
      await exited;
    },
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  process.on('disconnect', () => process.exit(0));
  const [targetUrl, delayMs, port] = process.argv.slice(2);
  const options = { delayMs: Number(delayMs), port: Number(port) };
  void startTcpProxy(targetUrl!, options).then(({ url }) => process.send?.(url));
}
