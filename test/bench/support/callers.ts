/** Makes calls for a fixed time, and records the latency of each. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Makes one call to the channel or stream with this number, and rejects unless it had its effect. */
export type Call = (channel: number) => Promise<unknown>;

export interface CallerPlan {
  /** Each caller makes its next call when the previous one returns. */
  readonly callers?: number;
  /** The number of this process's first caller, among those of all processes. */
  readonly firstCaller?: number;
  /** Calls per second, at random times and on random channels, however slow the replies are. */
  readonly rate?: number;
  readonly channels?: number;
  /** Each call picks a random channel. Otherwise, each caller stays on one channel. */
  readonly random?: boolean;
  readonly seconds: number;
}

export interface CallerReport {
  readonly latenciesMs: readonly number[];
  readonly seconds: number;
  readonly cpuUs: number;
}

export async function runCallers(call: Call, plan: CallerPlan): Promise<CallerReport> {
  const { callers = 0, firstCaller = 0, rate = 0, channels = 1, random = false, seconds } = plan;
  const latenciesMs: number[] = [];
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  const endMs = startMs + seconds * 1_000;
  const pickChannel = () => Math.floor(Math.random() * channels);
  const callRepeatedly = async (caller: number) => {
    for (let sentMs = performance.now(); sentMs < endMs;) {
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
