/**
 * A worker that saturates one channel through `submitMany`, or one JetStream stream with a minimal
 * publisher. The publisher packs many transactions into a message, which a service would unpack.
 */
import { isReceipt, type Submission } from '@cairn/client';
import { decodeSeed, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { connect } from 'nats';
import { connectWith } from './checkout.ts';
import { payloadOf, SUBJECT } from './load.ts';
import { type LatencyReport, latencyReportOf } from './statistics.ts';
import { serve } from './worker.ts';

export interface BulkPlan {
  readonly url: string;
  readonly sizeBytes: number;
  /** Records per Cairn transaction, or per JetStream message. */
  readonly records: number;
  /** Absent for JetStream. */
  readonly cairn?: { checkout: string; channel: string; authorSeed?: string };
}

export interface BulkRequest {
  readonly seconds: number;
  /** Transactions or messages in flight. For Cairn, 0 selects the library's default. */
  readonly window: number;
}

export interface BulkReport extends LatencyReport {
  readonly records: number;
  /** Includes the wait for the last acknowledgement. */
  readonly seconds: number;
}

/** Submits until `endMs`, and resolves with the latency of each transaction or message. */
type Saturate = (window: number, endMs: number) => Promise<number[]>;

async function connectCairn(
  url: string,
  { checkout, channel: name, authorSeed }: NonNullable<BulkPlan['cairn']>,
  payload: Uint8Array,
): Promise<Saturate> {
  const author = authorSeed && nodeCrypto.createSigner(orThrow(decodeSeed(authorSeed)));
  const channel = (await connectWith(checkout, url)).channel(name, author ? { author } : {});
  return async (window, endMs) => {
    // Outcomes arrive in order, and each replaces a start time with a latency.
    const timesMs: number[] = [];
    function* submissions(): Generator<Submission> {
      for (let nowMs = performance.now(); nowMs < endMs; nowMs = performance.now()) {
        timesMs.push(nowMs);
        yield { payload };
      }
    }
    const options = window > 0 ? { concurrency: window } : {};
    let at = 0;
    for await (const { outcome } of channel.submitMany(submissions(), options)) {
      if (!isReceipt(outcome)) throw new Error(outcome.error.message);
      timesMs[at] = performance.now() - timesMs[at]!;
      at += 1;
    }
    return timesMs;
  };
}

const ACKNOWLEDGEMENT_TIMEOUT_MS = 30_000;

async function connectJetStream(url: string, payload: Uint8Array): Promise<Saturate> {
  const connection = await connect({ servers: url, noAsyncTraces: true });
  const options = { timeout: ACKNOWLEDGEMENT_TIMEOUT_MS };
  return async (window, endMs) => {
    const latenciesMs: number[] = [];
    const publishRepeatedly = async () => {
      for (let sentMs = performance.now(); sentMs < endMs; sentMs = performance.now()) {
        const reply = (await connection.request(SUBJECT, payload, options)).string();
        if (reply.includes('"error"')) throw new Error(`JetStream rejected a message: ${reply}`);
        latenciesMs.push(performance.now() - sentMs);
      }
    };
    await Promise.all(Array.from({ length: window }, publishRepeatedly));
    return latenciesMs;
  };
}

await serve(async ({ url, sizeBytes, records, cairn }: BulkPlan) => {
  const payload = payloadOf(sizeBytes * records);
  const saturate = await (cairn
    ? connectCairn(url, cairn, payload)
    : connectJetStream(url, payload));
  return async ({ seconds, window }: BulkRequest): Promise<BulkReport> => {
    const startMs = performance.now();
    const latenciesMs = await saturate(window, startMs + seconds * 1_000);
    return {
      records: latenciesMs.length * records,
      seconds: (performance.now() - startMs) / 1_000,
      ...latencyReportOf(Float64Array.from(latenciesMs)),
    };
  };
});
