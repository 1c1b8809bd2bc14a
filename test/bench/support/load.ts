/** The names, payloads and simple loads that the benchmarks and their worker processes share. */
import { randomBytes } from 'node:crypto';
import { type ChannelClient, isReceipt, type Submission } from '@cairn/client';

export const CHANNEL = 'bench';
export const STREAM = 'bench';
export const SUBJECT = 'bench.transactions';

/** Returns the name of one of several streams, subjects or channels. The first has no suffix. */
export const numbered = (name: string, at: number): string => (at === 0 ? name : `${name}-${at}`);

/** Returns incompressible bytes. */
export function payloadOf(sizeBytes: number): Uint8Array {
  return new Uint8Array(randomBytes(sizeBytes));
}

/** Commits `count` transactions. Without `nextId`, the library generates ascending ids. */
export async function submitAll(
  channel: ChannelClient,
  count: number,
  sizeBytes: number,
  nextId?: () => string,
): Promise<void> {
  const payload = payloadOf(sizeBytes);
  function* submissions(): Generator<Submission> {
    for (let sent = 0; sent < count; sent++) {
      yield nextId === undefined ? { payload } : { id: nextId(), payload };
    }
  }
  for await (const { outcome } of channel.submitMany(submissions(), { untilCommitted: true })) {
    if (!isReceipt(outcome)) {
      throw new Error(`A transaction was rejected: ${JSON.stringify(outcome)}`);
    }
  }
}

export async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

export const timeSeconds = async (work: () => Promise<unknown>): Promise<number> =>
  (await timeMs(work)) / 1_000;
