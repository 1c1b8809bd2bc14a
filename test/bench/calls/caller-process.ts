/** A worker whose callers share one connection. */
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from '../support/worker.ts';
import { type Call, type ClientPlan, connectClient, type Operation } from './clients.ts';
import type { Load } from './loads.ts';

export interface CallerRequest extends Pick<Load, 'callers' | 'rate' | 'channels' | 'random'> {
  readonly operation: Operation;
  /** The number of this process's first caller, among those of all processes. */
  readonly firstCaller: number;
  readonly seconds: number;
}

export interface CallerReport {
  readonly latenciesMs: readonly number[];
  readonly seconds: number;
  readonly cpuUs: number;
}

async function run(call: Call, request: CallerRequest): Promise<CallerReport> {
  const { callers, firstCaller, rate, channels, random, seconds } = request;
  const latenciesMs: number[] = [];
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  const endMs = startMs + seconds * 1_000;
  const pickChannel = () => Math.floor(Math.random() * channels);
  const callRepeatedly = async (caller: number) => {
    for (let sentMs = performance.now(); sentMs < endMs; ) {
      await call(random ? pickChannel() : caller % channels);
      const nowMs = performance.now();
      latenciesMs.push(nowMs - sentMs);
      sentMs = nowMs;
    }
  };
  const callOnce = async () => {
    const sentMs = performance.now();
    await call(pickChannel());
    latenciesMs.push(performance.now() - sentMs);
  };
  const pending = Array.from({ length: callers }, (_, at) => callRepeatedly(firstCaller + at));
  // Exponential gaps model independent clients, and cannot fall into step with a server's timers.
  const nextGapMs = () => (-Math.log(1 - Math.random()) * 1_000) / rate;
  for (let dueMs = startMs; rate > 0 && dueMs < endMs; dueMs += nextGapMs()) {
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    pending.push(callOnce());
  }
  await Promise.all(pending);
  const { user, system } = process.cpuUsage(cpuBefore);
  return { latenciesMs, seconds: (performance.now() - startMs) / 1_000, cpuUs: user + system };
}

await serve(async (plan: ClientPlan) => {
  const operations = await connectClient(plan);
  return async (request: CallerRequest) => {
    const prepare = operations[request.operation];
    if (prepare === undefined) throw new Error(`${plan.system} cannot ${request.operation}.`);
    const ended = new AbortController();
    return run(await prepare(ended.signal), request).finally(() => ended.abort());
  };
});
