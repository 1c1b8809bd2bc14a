/**
 * Checks a run of `transfers.ts`. It replays the chain without the client library, and compares it
 * with everything that the workers submitted and were told. The checks are pure.
 *
 *   Money     The sum is the same after every block, no balance is negative, the versions of an
 *             account are consecutive, and no payment changes an account twice.
 *   Batches   The chain consists of complete submitted batches, each within one block.
 *   Answers   Every receipt, conflict, rejection, read and payment outcome agrees with the chain,
 *             and no read misses a version that was acknowledged before the read began.
 */
import type { Place } from './history.ts';

export interface Item {
  readonly id: string;
  readonly payload: string;
}

export type Committed = Item & Place;

/** The payload of an account's version. An opening balance has no payment. */
export interface AccountEvent {
  readonly payment?: string;
  readonly amount: number;
  readonly balance: number;
}

export type PaymentStatus = 'paid' | 'declined';

export type Reply =
  | { readonly kind: 'committed'; readonly places: readonly Place[] }
  | {
      readonly kind: 'rejected';
      readonly code: string;
      readonly conflicts: readonly (Place & { readonly id: string; readonly sameBytes: boolean })[];
    }
  | { readonly kind: 'unknown' };

export interface Submission {
  readonly kind: 'submission';
  readonly items: readonly Item[];
  readonly reply: Reply;
  readonly endedMs: number;
}

/** The result of `newest()`. */
export interface Read extends Item {
  readonly kind: 'read';
  readonly startedMs: number;
}

export interface Outcome {
  readonly kind: 'outcome';
  readonly id: string;
  readonly status: PaymentStatus;
}

export type Observation = Submission | Read | Outcome;

type ById = ReadonlyMap<string, Committed>;

/** `chain` lists the data transactions in order. Returns one sentence per violation. */
export function checkTransfers(
  chain: readonly Committed[],
  observations: readonly Observation[],
): string[] {
  const byId = new Map(chain.map((each) => [each.id, each]));
  const submissions = observations.filter((each) => each.kind === 'submission');
  const reads = observations.filter((each) => each.kind === 'read');
  const outcomes = observations.filter((each) => each.kind === 'outcome');
  return [
    ...checkMoney(chain),
    ...checkBatches(byId, submissions),
    ...checkReplies(byId, submissions),
    ...checkReads(byId, reads, submissions),
    ...checkOutcomes(byId, outcomes),
  ];
}

function versionOf(id: string): { account: string; version: number } | null {
  const [account = '', version] = id.split('@');
  return version === undefined ? null : { account, version: Number(version) };
}

function* checkMoney(chain: readonly Committed[]): Generator<string> {
  const accounts = new Map<string, { version: number; balance: number }>();
  const applied = new Set<string>();
  const changeByBlock = new Map<number, number>();
  for (const { id, payload, block } of chain) {
    const named = versionOf(id);
    if (named === null) continue;
    const { account, version } = named;
    const { payment, amount, balance } = JSON.parse(payload) as AccountEvent;
    const before = accounts.get(account) ?? { version: 0, balance: 0 };
    accounts.set(account, { version, balance });
    if (version !== before.version + 1) yield `${id} is out of sequence`;
    if (balance !== before.balance + amount) yield `${id} does not continue the previous balance`;
    if (balance < 0) yield `${id} overdraws the account`;
    if (version === 1) continue;
    if (applied.has(`${payment} ${account}`)) yield `${id} applies ${payment} twice`;
    applied.add(`${payment} ${account}`);
    changeByBlock.set(block, (changeByBlock.get(block) ?? 0) + balance - before.balance);
  }
  for (const [block, change] of changeByBlock) {
    if (change !== 0) yield `block ${block} changes the sum by ${change}`;
  }
}

/** True if the items are in the chain unchanged, consecutively, and in one block. */
function isCommitted(byId: ById, items: readonly Item[]): boolean {
  const first = byId.get(items[0]!.id);
  return items.every(({ id, payload }, at) => {
    const found = byId.get(id);
    return (
      found?.payload === payload && found.block === first?.block && found.index === first.index + at
    );
  });
}

/** Attempts at one payment can share items, so each transaction must be in some complete attempt. */
function* checkBatches(byId: ById, submissions: readonly Submission[]): Generator<string> {
  const complete = submissions.filter(({ items }) => isCommitted(byId, items));
  const explained = new Set(complete.flatMap(({ items }) => items.map(({ id }) => id)));
  for (const id of byId.keys()) {
    if (!explained.has(id)) yield `${id} is not part of a complete batch in one block`;
  }
}

const isAt = (found: Place | undefined, { block, index, blockHash }: Place): boolean =>
  found?.block === block && found.index === index && found.blockHash === blockHash;

function* checkReplies(byId: ById, submissions: readonly Submission[]): Generator<string> {
  // After a transient rejection, an identical submission may still commit.
  const notRejected = submissions.filter(({ reply }) => reply.kind !== 'rejected');
  const mayCommit = new Set(notRejected.map(({ items }) => JSON.stringify(items)));
  for (const { items, reply } of submissions) {
    const { id } = items[0]!;
    if (reply.kind === 'committed') {
      const isPlaced = items.every((item, at) => isAt(byId.get(item.id), reply.places[at]!));
      if (!isPlaced || !isCommitted(byId, items)) yield `a receipt for ${id} is false`;
    }
    if (reply.kind !== 'rejected') continue;
    const isFinal = reply.code.endsWith('_CONFLICT') || !mayCommit.has(JSON.stringify(items));
    if (isFinal && isCommitted(byId, items)) yield `${id} is committed despite ${reply.code}`;
    for (const conflict of reply.conflicts) {
      const found = byId.get(conflict.id);
      const isSame = items.some((item) => item.id === found?.id && item.payload === found.payload);
      if (!isAt(found, conflict) || conflict.sameBytes !== isSame) {
        yield `a conflict with ${conflict.id} is false`;
      }
    }
  }
}

function* checkReads(
  byId: ById,
  reads: readonly Read[],
  submissions: readonly Submission[],
): Generator<string> {
  const acknowledgedMs = new Map<string, number>();
  for (const { items, reply, endedMs } of submissions) {
    if (reply.kind !== 'committed') continue;
    for (const { id } of items) {
      acknowledgedMs.set(id, Math.min(endedMs, acknowledgedMs.get(id) ?? endedMs));
    }
  }
  // If the receipt for a version was lost, the receipt for a later version also proves it.
  const knownMs = (account: string, version: number): number => {
    let next = version;
    while (byId.has(`${account}@${next}`) && !acknowledgedMs.has(`${account}@${next}`)) next++;
    return acknowledgedMs.get(`${account}@${next}`) ?? Number.POSITIVE_INFINITY;
  };
  for (const { id, payload, startedMs } of reads) {
    if (byId.get(id)?.payload !== payload) yield `a read of ${id} is false`;
    const { account, version } = versionOf(id)!;
    if (knownMs(account, version + 1) < startedMs) yield `a read of ${id} is stale`;
  }
}

function* checkOutcomes(byId: ById, outcomes: readonly Outcome[]): Generator<string> {
  for (const { id, status } of outcomes) {
    const recorded = JSON.parse(byId.get(id)?.payload ?? '{}') as { status?: PaymentStatus };
    if (recorded.status !== status) yield `${id} was falsely reported as ${status}`;
  }
}
