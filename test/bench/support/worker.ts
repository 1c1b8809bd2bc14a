/**
 * Runs a client in its own process, so that its CPU time is counted separately. A worker stays up
 * between measurements, so that its code stays optimized, and exits when the benchmark does.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Workspace } from './workspace.ts';

export interface Worker<Request, Reply> {
  readonly pid: number;
  /** Send one request at a time. Rejects if the worker exits. */
  request(request: Request): Promise<Reply>;
  /** Lets the worker exit normally, so that it can write a profile. */
  stop(): Promise<void>;
}

/** Starts a script that calls `serve`, and waits until it is ready. */
export async function startWorker<Request extends object, Reply>(
  workspace: Workspace,
  script: URL,
  plan: object,
  nodeOptions: readonly string[] = [],
): Promise<Worker<Request, Reply>> {
  const child = fork(script, [JSON.stringify(plan)], {
    serialization: 'advanced',
    execArgv: [...nodeOptions],
  });
  workspace.defer(() => child.kill());
  await nextMessage(child);
  return {
    pid: child.pid!,
    request(request) {
      const reply = nextMessage<Reply>(child);
      if (child.connected) child.send(request);
      return reply;
    },
    async stop() {
      if (!child.connected) return;
      const exited = once(child, 'exit');
      child.disconnect();
      await exited;
    },
  };
}

function nextMessage<Message>(child: ChildProcess): Promise<Message> {
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error('A worker process failed. Its error is printed above.'));
    if (!child.connected) fail();
    child.once('exit', fail);
    child.once('message', (message) => {
      child.off('exit', fail);
      resolve(message as Message);
    });
  });
}

/** A worker's entry point. A failure is an unhandled rejection, which fails the benchmark. */
export async function serve<Plan, Request>(
  start: (plan: Plan) => Promise<(request: Request) => Promise<object>>,
): Promise<void> {
  process.on('disconnect', () => process.exit());
  // The benchmark may have exited while this program was loading.
  if (!process.connected) process.exit();
  const handle = await start(JSON.parse(process.argv[2]!));
  process.on('message', async (request: Request) => process.send!(await handle(request)));
  process.send!('ready');
}
