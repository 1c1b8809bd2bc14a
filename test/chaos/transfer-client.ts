/**
 * One process of `transfers.ts`. It makes payments until the given time, and prints every
 * submission, read and outcome as one line of JSON.
 *
 * A payment's id determines its accounts and amount. All processes choose from the same few ids at
 * the same moments, so they race for payments as well as for accounts.
 */
import { createHash, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AtomicItem, CairnError, connect, jsonOf, textOf } from '@cairn/client';
import type { AccountEvent, Observation, PaymentStatus, Reply } from './transfer-checker.ts';

const ROUND_MS = 250;
const PAYMENTS_PER_ROUND = 5;
const AMOUNT_MAX = 60;
/** Shorter than a pause of the leader, so that failovers produce unknown outcomes. */
const timeoutMs = 1_000;

const [directory = '', name = '', endMs = '', ...accounts] = process.argv.slice(2);
process.env.CAIRN_DIR = directory;
const client = await connect();
const channel = client.channel('mychannel');
/** Half of the processes make each attempt unique. The others can send identical batches. */
const marksAttempts = /[02468]$/.test(name);
let attempts = 0;

function report(observation: Observation): void {
  process.stdout.write(`${JSON.stringify(observation)}\n`);
}

function paymentOf(id: string) {
  const [first = 0, distance = 0, size = 0] = createHash('sha256').update(id).digest();
  const second = first + 1 + (distance % (accounts.length - 1));
  const [from = '', to = ''] = [first, second].map((at) => accounts[at % accounts.length]);
  return { from, to, amount: 1 + (size % AMOUNT_MAX) };
}

/** Returns the account's next version, with its balance. */
async function prepare(key: string, payment: string, amount: number) {
  const startedMs = Date.now();
  const newest = await channel.key(key).newest({ timeoutMs });
  if (newest === null) throw new Error(`${key} has lost its opening balance.`);
  report({ kind: 'read', id: newest.id, payload: textOf(newest) ?? '', startedMs });
  const balance = (jsonOf(newest) as AccountEvent).balance + amount;
  const payload = JSON.stringify({ payment, amount, balance } satisfies AccountEvent);
  return { balance, item: { key, after: newest.version, payload } };
}

async function submit(batch: readonly (AtomicItem & { payload: string })[]): Promise<void> {
  const items = batch.map((item) => ({
    id: item.key === undefined ? item.id : `${item.key}@${item.after + 1}`,
    payload: item.payload,
  }));
  const end = (reply: Reply) => report({ kind: 'submission', items, reply, endedMs: Date.now() });
  try {
    // A declined payment is a plain submission, which races with batches that have the same id.
    const receipts =
      batch.length === 1
        ? [await channel.submit(items[0]!.payload, { id: items[0]!.id, timeoutMs })]
        : await channel.submitAtomic(batch, { timeoutMs });
    const places = receipts.map(({ block, index, blockHash }) => ({ block, index, blockHash }));
    end({ kind: 'committed', places });
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    const { code, conflicts } = error;
    end(code === 'OUTCOME_UNKNOWN' ? { kind: 'unknown' } : { kind: 'rejected', code, conflicts });
    throw error;
  }
}

/** Returns null if another payment changed one of the accounts first. */
async function attempt(id: string): Promise<PaymentStatus | null> {
  const payment = paymentOf(id);
  const [debit, credit] = await Promise.all([
    prepare(payment.from, id, -payment.amount),
    prepare(payment.to, id, payment.amount),
  ]);
  const status = debit.balance < 0 ? 'declined' : 'paid';
  const mark = marksAttempts ? `${name}-${++attempts}` : undefined;
  const record = { id, payload: JSON.stringify({ ...payment, status, mark }) };
  try {
    await submit(status === 'paid' ? [record, debit.item, credit.item] : [record]);
    return status;
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    if (error.code !== 'BATCH_CONFLICT' && error.code !== 'ID_CONFLICT') throw error;
    const isDecided =
      error.code === 'ID_CONFLICT' || error.conflicts.some((each) => each.id === id);
    if (!isDecided) return null;
    const recorded = await channel.lookup(id, { timeoutMs });
    if (recorded === null) throw new Error(`${id} caused a conflict, but does not exist.`);
    return (jsonOf(recorded) as { status: PaymentStatus }).status;
  }
}

const isRunning = () => Date.now() < Number(endMs);

async function pay(id: string): Promise<void> {
  while (isRunning()) {
    const status = await attempt(id).catch((error: unknown) => {
      // This also fails the run on VERSION_CONFLICT, which would deny a version that was just read.
      if (!(error instanceof CairnError && error.retryable)) throw error;
      return null;
    });
    if (status !== null) return report({ kind: 'outcome', id, status });
    await sleep(randomInt(50));
  }
}

while (isRunning()) {
  // One payment in five comes from an earlier round, so it may have been decided long ago.
  const roundsLeft = Math.ceil((Number(endMs) - Date.now()) / ROUND_MS);
  const round = roundsLeft + (randomInt(5) === 0 ? randomInt(100) : 0);
  await pay(`payment-${round}-${randomInt(PAYMENTS_PER_ROUND)}`);
  await sleep(ROUND_MS - (Date.now() % ROUND_MS));
}
await client.close();
