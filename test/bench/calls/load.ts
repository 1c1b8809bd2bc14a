/** The interface of a load generator, and the generator that runs Node.js callers. */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { sum } from '../scale/resources.ts';
import { latencyReportOf } from '../support/statistics.ts';
import type { CallerReport, CallerRequest } from './caller-process.ts';
import type { ClientPlan } from './clients.ts';

export interface Load {
  readonly callers: number;
  /** Each caller stays on one channel. Defaults to 1. */
  readonly channels?: number;
  readonly processes: number;
  readonly seconds: number;
}

export interface LoadReport {
  readonly calls: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly cpuUs: number | null;
}

export interface LoadGenerator {
  /** Rejects if any call fails. */
  run(load: Load): Promise<LoadReport>;
  stop(): void;
}

export async function startCallers(plan: ClientPlan, processesMax: number): Promise<LoadGenerator> {
  const script = fileURLToPath(new URL('./caller-process.js', import.meta.url));
  const children = Array.from({ length: processesMax }, () =>
    fork(script, [JSON.stringify(plan)], { serialization: 'advanced' }),
  );
  await Promise.all(children.map(nextMessage));
  return {
    async run({ callers, channels = 1, processes, seconds }) {
      let firstCaller = 0;
      const reports = await Promise.all(
        children.slice(0, processes).map((child, at) => {
          const share = Math.floor((callers + at) / processes);
          const report = nextMessage<CallerReport>(child);
          child.send({ callers: share, firstCaller, channels, seconds } satisfies CallerRequest);
          firstCaller += share;
          return report;
        }),
      );
      const latenciesMs = Float64Array.from(reports.flatMap((report) => report.latenciesMs));
      const { p50, p99 } = latencyReportOf(latenciesMs);
      return {
        calls: latenciesMs.length,
        seconds: Math.max(...reports.map((report) => report.seconds)),
        p50Ms: p50,
        p99Ms: p99,
        cpuUs: sum(reports.map((report) => report.cpuUs)),
      };
    },
    stop() {
      for (const child of children) child.kill();
    },
  };
}

export function nextMessage<Message>(child: ChildProcess): Promise<Message> {
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error('A caller process failed. Its error is printed above.'));
    if (!child.connected) fail();
    child.once('exit', fail);
    child.once('message', (message) => {
      child.off('exit', fail);
      resolve(message as Message);
    });
  });
}
