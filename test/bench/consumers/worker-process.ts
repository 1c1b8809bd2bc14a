/**
 * A worker that writes at a fixed rate, or that runs consumers on one connection.
 *
 * A position is a block number, or a JetStream sequence number. Times come from the system's
 * monotonic clock, which all processes share.
 */
import { randomUUID } from 'node:crypto';
import { get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, DeliverPolicy } from 'nats';
import { connectWith } from '../support/checkout.ts';
import { CHANNEL, payloadOf, STREAM, SUBJECT } from '../support/load.ts';
import { serve } from '../support/worker.ts';

export interface WorkerPlan {
  readonly url: string;
  /** The checkout of the client library, or null for JetStream. */
  readonly checkout: string | null;
  readonly sizeBytes: number;
}

export type WorkerRequest =
  | { readonly step: 'write'; readonly rate: number; readonly seconds: number }
  /** Starts consumers after position `after`. They read event streams if `eventsUrl` is set. */
  | { readonly step: 'follow'; readonly count: number; readonly after: number; eventsUrl?: string }
  /** Waits until the consumers have all received position `last`, or for `waitMs`. */
  | { readonly step: 'drain'; readonly last: number; readonly waitMs: number }
  /** Stops the consumers, and reports their deliveries. */
  | { readonly step: 'stop' };

/** Parallel lists, with an entry for each acknowledged write or for each delivery. */
export interface WorkerReport {
  readonly positions: number[];
  readonly startsMs: number[];
  readonly endsMs: number[];
}

interface System {
  write(): Promise<number>;
  /** Resolves once the consumer has been set up. */
  follow(after: number, receive: (position: number) => void, stop: AbortSignal): Promise<void>;
}

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

async function connectCairn({ url, checkout, sizeBytes }: WorkerPlan): Promise<System> {
  const channel = (await connectWith(checkout!, url)).channel(CHANNEL);
  const payload = payloadOf(sizeBytes);
  const consume: System['follow'] = async (after, receive, until) => {
    for await (const { number, transactions } of channel.follow({ from: after + 1, until })) {
      if (transactions[0]!.payload.length !== sizeBytes) throw new Error('A payload is wrong.');
      receive(number);
    }
  };
  return {
    write: async () => (await channel.submit(payload, { id: randomUUID() })).block,
    follow: async (...consumer) => void consume(...consumer),
  };
}

async function connectJetStream({ url, sizeBytes }: WorkerPlan): Promise<System> {
  const stream = (await connect({ servers: url, noAsyncTraces: true })).jetstream();
  const payload = payloadOf(sizeBytes);
  return {
    write: async () => (await stream.publish(SUBJECT, payload, { msgID: randomUUID() })).seq,
    async follow(after, receive, stop) {
      const start = { deliver_policy: DeliverPolicy.StartSequence, opt_start_seq: after + 1 };
      const consumer = await stream.consumers.get(STREAM, start);
      const messages = await consumer.consume({ callback: ({ seq }) => receive(seq) });
      stop.addEventListener('abort', async () => {
        await messages.close();
        await consumer.delete();
      });
    },
  };
}

const followEvents =
  (url: string): System['follow'] =>
  (after, receive, signal) =>
    new Promise((resolve, reject) => {
      const options = { agent: false, signal, headers: { 'Last-Event-ID': after } };
      get(url, options, (response) => {
        if (response.statusCode !== 200) throw new Error(`${url}: ${response.statusCode}`);
        let rest = '';
        response.setEncoding('latin1').on('data', (text: string) => {
          const events = (rest + text).split('\n\n');
          rest = events.pop()!;
          for (const event of events) {
            const id = /^event: block\nid: (\d+)/.exec(event)?.[1];
            if (id !== undefined) receive(Number(id));
          }
        });
        resolve();
      }).on('error', reject);
    });

const emptyReport = (): WorkerReport => ({ positions: [], startsMs: [], endsMs: [] });

/** An open loop: a slow write does not postpone the next one. */
async function write(system: System, rate: number, seconds: number): Promise<WorkerReport> {
  const report = emptyReport();
  const writeOnce = async () => {
    const startMs = nowMs();
    const position = await system.write();
    report.positions.push(position);
    report.startsMs.push(startMs);
    report.endsMs.push(nowMs());
  };
  const writes: Promise<void>[] = [];
  for (const firstMs = nowMs(); writes.length < Math.max(1, rate * seconds);) {
    // An overloaded cluster may time out. The benchmark counts the missing writes.
    writes.push(writeOnce().catch(() => {}));
    await sleep(Math.max(0, firstMs + (writes.length * 1_000) / rate - nowMs()));
  }
  await Promise.all(writes);
  return report;
}

let deliveries = emptyReport();
let consumers: { readonly stop: AbortController; position: number }[] = [];

async function follow(
  system: System,
  count: number,
  after: number,
  eventsUrl?: string,
): Promise<WorkerReport> {
  const start = eventsUrl === undefined ? system.follow : followEvents(eventsUrl);
  const report = emptyReport();
  deliveries = report;
  consumers = Array.from({ length: count }, () => ({
    stop: new AbortController(),
    position: after,
  }));
  for (const consumer of consumers) {
    const receive = (position: number) => {
      if (position !== ++consumer.position) throw new Error(`${position} is out of order.`);
      report.positions.push(position);
      report.endsMs.push(nowMs());
    };
    await start(after, receive, consumer.stop.signal);
  }
  return emptyReport();
}

async function drain(last: number, waitMs: number): Promise<WorkerReport> {
  const deadlineMs = nowMs() + waitMs;
  while (consumers.some(({ position }) => position < last) && nowMs() < deadlineMs) await sleep(10);
  return emptyReport();
}

async function perform(system: System, request: WorkerRequest): Promise<WorkerReport> {
  if (request.step === 'write') return write(system, request.rate, request.seconds);
  if (request.step === 'follow')
    return follow(system, request.count, request.after, request.eventsUrl);
  if (request.step === 'drain') return drain(request.last, request.waitMs);
  for (const { stop } of consumers) stop.abort();
  return deliveries;
}

await serve(async (plan: WorkerPlan) => {
  const system = await (plan.checkout === null ? connectJetStream(plan) : connectCairn(plan));
  return (request: WorkerRequest) => perform(system, request);
});
