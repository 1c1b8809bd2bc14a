/**
 * One process of `transfers.ts` that pays with `update`. Several callers make payments until the
 * given time, and print what each call decided and was told as lines of JSON.
 *
 * A payment's id determines its accounts and amount, and the first account takes part in most
 * payments. All callers of all processes choose from the same few ids at the same moments.
 */
import { createHash, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { CairnError, connect, type Decide, jsonOf, textOf } from '@cairn/client';
import type { AccountEvent, Item, Observation, PaymentStatus } from './transfer-checker.ts';

const CALLERS = 8;
const ROUND_MS = 100;
const PAYMENTS_PER_ROUND = 40;
const AMOUNT_MAX = 60;

const [directory = '', name = '', endMs = '', ...accounts] = process.argv.slice(2);
process.env.CAIRN_DIR = directory;
const client = await connect();
const channel = client.channel('mychannel');
let [calls, sharedPayments] = [0, 0];

function report(observation: Observation): void {
  process.stdout.write(`${JSON.stringify(observation)}\n`);
}

function paymentOf(id: string) {
  const [kind = 0, distance = 0, size = 0] = createHash('sha256').update(id).digest();
  const first = kind % 4 === 0 ? kind : 0;
  const pair = [first, first + 1 + (distance % (accounts.length - 1))];
  if (size >= 128) pair.reverse();
  const [from = '', to = ''] = pair.map((at) => accounts[at % accounts.length]);
  return { from, to, amount: 1 + (size % AMOUNT_MAX) };
}

/** Returns false if the outcome is unknown. */
async function attempt(id: string): Promise<boolean> {
  const payment = paymentOf(id);
  const keys = [payment.from, payment.to];
  const [mark, startedMs] = [`${name}-${++calls}`, Date.now()];
  // Only the last decision of a call can be committed.
  let [reads, items]: [Item[], Item[]] = [[], []];
  const decide: Decide = (newest) => {
    const events = [-payment.amount, payment.amount].map((amount, at): AccountEvent => {
      const { balance } = jsonOf(newest[at]!) as AccountEvent;
      return { payment: id, amount, balance: balance + amount };
    });
    const status = events[0]!.balance < 0 ? 'declined' : 'paid';
    const payload = JSON.stringify({ ...payment, status, mark });
    const append = status === 'paid' ? events.map((event) => JSON.stringify(event)) : [];
    const idOf = (at: number, ahead: number) => `${keys[at]}@${newest[at]!.version + ahead}`;
    reads = newest.map((each, at) => ({ id: idOf(at, 0), payload: textOf(each!)! }));
    items = [{ id, payload }, ...append.map((each, at) => ({ id: idOf(at, 1), payload: each }))];
    return { payload, append };
  };
  // Some calls end while their batch is in flight, and others outlast a failover.
  const signal = randomInt(20) === 0 ? AbortSignal.timeout(randomInt(30)) : undefined;
  const timeoutMs = randomInt(2) === 0 ? 1_000 : 10_000;
  try {
    const receipt = await channel.update({ id, keys, timeoutMs, signal }, decide);
    const { block, index, blockHash, duplicate } = receipt;
    if (duplicate) [reads, items] = [[], [{ id, payload: textOf(receipt)! }]];
    const places = items.map((_, at) => ({ block, index: index + at, blockHash }));
    report({
      kind: 'submission',
      items,
      reply: { kind: 'committed', places },
      endedMs: Date.now(),
    });
    for (const read of reads) report({ kind: 'read', ...read, startedMs });
    report({ kind: 'outcome', id, status: (jsonOf(receipt) as { status: PaymentStatus }).status });
    return true;
  } catch (error) {
    const isUnknown = error instanceof CairnError && error.code === 'OUTCOME_UNKNOWN';
    if (!isUnknown && error !== signal?.reason) throw error;
    const reply = { kind: 'unknown' } as const;
    if (items.length > 0) report({ kind: 'submission', items, reply, endedMs: Date.now() });
    return false;
  }
}

const isRunning = () => Date.now() < Number(endMs);

async function payRepeatedly(): Promise<void> {
  while (isRunning()) {
    // Every process makes each shared payment twice, so ids are repeated even on a slow machine.
    const round = Math.ceil((Number(endMs) - Date.now()) / ROUND_MS);
    const ofRound = `payment-${round}-${randomInt(PAYMENTS_PER_ROUND)}`;
    const id = randomInt(3) === 0 ? `shared-${Math.floor(sharedPayments++ / 2)}` : ofRound;
    for (let isDecided = false; !isDecided && isRunning();) isDecided = await attempt(id);
    await sleep(ROUND_MS - (Date.now() % ROUND_MS));
  }
}

await Promise.all(Array.from({ length: CALLERS }, payRepeatedly));
await client.close();
