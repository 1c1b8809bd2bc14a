/** The interface of a load generator, and the generator that runs Node.js callers. */

import type { CallerReport } from '../support/callers.ts';
import { type LatencyReport, latencyReportOf, sum } from '../support/statistics.ts';
import { startWorker } from '../support/worker.ts';
import type { Workspace } from '../support/workspace.ts';
import type { CallerRequest } from './caller-process.ts';
import type { ClientPlan } from './clients.ts';
import type { Load } from './loads.ts';

/** Calls per second of the process that measures certified receipts or a consumer. */
const OBSERVER_RATE = 25;

export interface LoadReport extends LatencyReport {
  readonly calls: number;
  readonly seconds: number;
  /** It is not measured for wrk. */
  readonly cpuUs?: number;
  /** The latency of the certified receipts or of the consumer, if the load has either. */
  readonly observed?: LatencyReport;
}

/** Rejects if any call fails. */
export type LoadGenerator = (load: Load, seconds: number) => Promise<LoadReport>;

const isObserved = ({ certified, consumer }: Load): boolean => certified || consumer;

const latenciesOf = (reports: readonly CallerReport[]): Float64Array =>
  Float64Array.from(reports.flatMap((report) => report.latenciesMs));

/** Starts enough caller processes for the load that uses the most. */
export async function startCallers(
  workspace: Workspace,
  plan: ClientPlan,
  loads: readonly Load[],
): Promise<LoadGenerator> {
  const script = new URL('./caller-process.js', import.meta.url);
  const start = () => startWorker<CallerRequest, CallerReport>(workspace, script, plan);
  const length = Math.max(0, ...loads.map(({ processes }) => processes));
  const [observer, workers] = await Promise.all([
    loads.some(isObserved) ? start() : null,
    Promise.all(Array.from({ length }, start)),
  ]);
  return async (load, seconds) => {
    const { processes, channels, random } = load;
    const common = { channels, random, seconds };
    let nextCaller = 0;
    const running = workers.slice(0, processes).map((worker, at) => {
      const [firstCaller, callers] = [nextCaller, Math.floor((load.callers + at) / processes)];
      nextCaller += callers;
      const share = { firstCaller, callers, rate: load.rate / processes };
      return worker.request({ ...common, ...share, operation: 'write' });
    });
    const observe = () =>
      observer!.request({
        ...common,
        operation: load.certified ? 'certify' : 'deliver',
        firstCaller: 0,
        callers: 0,
        rate: OBSERVER_RATE,
      });
    const [reports, observed] = await Promise.all([
      Promise.all(running),
      isObserved(load) ? observe() : null,
    ]);
    const latenciesMs = latenciesOf(reports);
    return {
      calls: latenciesMs.length,
      seconds: Math.max(...reports.map((report) => report.seconds)),
      ...latencyReportOf(latenciesMs),
      cpuUs: sum(reports.map((report) => report.cpuUs)),
      ...(observed && { observed: latencyReportOf(latenciesOf([observed])) }),
    };
  };
}
