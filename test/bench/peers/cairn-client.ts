/**
 * Generates load through the client library: `submitMany` for bulk load, and `submit` for single
 * transactions.
 */
import { connect, isReceipt, type Submission } from '@cairn/client';
import { decodeSeed, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { CHANNEL } from './cairn-cluster.ts';
import { payloadOf } from './payload.ts';
import { type LoadPlan, Meter, runAsClient } from './protocol.ts';

/**
 * The capacity of the queue. It exceeds both the library's default limit on in-flight transactions
 * and any limit that the benchmarks set.
 */
const OPEN_MAX = 1_000_000;

/** A queue of submission times. Outcomes arrive in the same order. */
class StartTimes {
  readonly #startsMs: Float64Array;
  #begun = 0;
  #ended = 0;

  constructor(openMax: number) {
    this.#startsMs = new Float64Array(openMax);
  }

  begin(): void {
    this.#startsMs[this.#begun++ % this.#startsMs.length] = performance.now();
  }

  end(): number {
    return this.#startsMs[this.#ended++ % this.#startsMs.length]!;
  }
}

function* endless(payload: Uint8Array, starts: StartTimes, meter: Meter): Generator<Submission> {
  while (!meter.isOver) {
    starts.begin();
    yield { payload };
  }
}

runAsClient(async (plan: LoadPlan) => {
  const client = await connect({ servers: plan.url });
  const { authorSeed, packedTransactions: records } = plan;
  const channel = client.channel(
    CHANNEL,
    authorSeed === undefined
      ? {}
      : { author: nodeCrypto.createSigner(orThrow(decodeSeed(authorSeed))) },
  );
  const payload = payloadOf(plan.sizeBytes * records);
  const meter = new Meter(plan);
  await meter.measureLone(() => channel.submit(payload));
  const starts = new StartTimes(OPEN_MAX);
  meter.startLoad();
  meter.reportAtEnd();
  const submissions = endless(payload, starts, meter);
  const options = plan.windowSize > 0 ? { concurrency: plan.windowSize } : {};
  for await (const { outcome } of channel.submitMany(submissions, options)) {
    const startMs = starts.end();
    if (isReceipt(outcome)) meter.acknowledged(startMs, records);
    else meter.refused(records);
  }
});
