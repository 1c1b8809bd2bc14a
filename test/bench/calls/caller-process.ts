/**
 * A process of closed-loop callers, which share one connection. It stays up between measurements,
 * so that its code stays optimized, and exits when the benchmark does.
 */
import { type ClientPlan, connectClient } from './clients.ts';

export interface CallerRequest {
  readonly callers: number;
  /** The number of this process's first caller, among those of all processes. */
  readonly firstCaller: number;
  readonly channels: number;
  readonly seconds: number;
}

export interface CallerReport {
  readonly latenciesMs: readonly number[];
  readonly seconds: number;
  readonly cpuUs: number;
}

process.on('disconnect', () => process.exit());
const call = await connectClient(JSON.parse(process.argv[2]!) as ClientPlan);

// A failed call is an unhandled rejection, which ends this process and fails the benchmark.
process.on('message', async ({ callers, firstCaller, channels, seconds }: CallerRequest) => {
  const latenciesMs: number[] = [];
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  const callRepeatedly = async (channel: number) => {
    for (let sentMs = performance.now(); sentMs < startMs + seconds * 1_000; ) {
      await call(channel);
      const nowMs = performance.now();
      latenciesMs.push(nowMs - sentMs);
      sentMs = nowMs;
    }
  };
  await Promise.all(
    Array.from({ length: callers }, (_, at) => callRepeatedly((firstCaller + at) % channels)),
  );
  const { user, system } = process.cpuUsage(cpuBefore);
  const elapsedSeconds = (performance.now() - startMs) / 1_000;
  process.send!({
    latenciesMs,
    seconds: elapsedSeconds,
    cpuUs: user + system,
  } satisfies CallerReport);
});
process.send!('ready');
