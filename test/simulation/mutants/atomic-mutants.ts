/** Mutants that split an atomic batch, or misjudge one. */
import type { Mutant } from './mutant.ts';

const submissions = 'packages/orderer/src/order/submissions';

const bugs: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'atomic frame read as a plain one',
    does: 'each transaction of an atomic batch gets its own outcome',
    file: 'packages/transport/src/protocol/batch-frame.ts',
    find: "return 'code' in body ? body : { ...body, requiredIds };",
    replace: 'return body;',
    expects: ['I-29', 'promise 4'],
  },
  {
    name: 'atomic batch verified in parts',
    does: 'a large signed batch is admitted in parts of 64',
    file: `${submissions}/request.ts`,
    find: 'if (this.count <= countMax || this.isAtomic) return [this];',
    replace: 'if (this.count <= countMax) return [this];',
    expects: ['I-29', 'promise 4'],
  },
  {
    name: 'atomic batch split at the end of a block',
    does: 'a block takes as much of a batch as fits',
    file: `${submissions}/queue.ts`,
    find: 'run.request.isAtomic ? run.to : Math.min(run.to, run.from + left);',
    replace: 'Math.min(run.to, run.from + left);',
    expects: ['I-21'],
  },
  {
    name: 'atomic batch overfills a block',
    does: 'a batch is added to a block that has no room for all of its transactions',
    file: `${submissions}/queue.ts`,
    find: '(count > maxTransactions || bytes > preferredBytes)',
    replace: 'bytes > preferredBytes',
    expects: ['I-21'],
  },
  {
    name: 'atomic batch not checked at the cut',
    does: 'a queued batch is proposed although the block limit has been lowered',
    file: `${submissions}/submissions.ts`,
    find: 'const rejection = brokenBatchRule(request, rules, authors) ?? late;',
    replace: 'const rejection = late;',
    expects: ['I-21'],
  },
  {
    name: 'atomic batch joined by a single submission',
    does: 'a single submission keeps one transaction of an expired batch in the queue',
    file: `${submissions}/submissions.ts`,
    find: 'queued.request.isAtomic ? BATCHED : QUEUED',
    replace: 'QUEUED',
    expects: ['I-21'],
  },
  {
    name: 'atomic batch ignores the tail',
    does: 'a batch is admitted although one of its ids is in an uncommitted block',
    file: `${submissions}/atomic.ts`,
    find: '} else pending ??= idPending(id);',
    replace: "} else if (found.kind !== 'tail') pending ??= idPending(id);",
    expects: ['promise 2', 'I-16', 'I-21'],
  },
  {
    name: 'atomic conflict taken for a retry',
    does: 'a batch gets receipts whenever all of its ids are committed',
    file: `${submissions}/atomic.ts`,
    find: 'sameBytes && block === first.block && index === first.index + item,',
    replace: 'true,',
    expects: ['promise 1'],
  },
  {
    name: 'atomic batch skips a version',
    does: 'a batch is admitted although an id that it requires does not exist',
    file: `${submissions}/atomic.ts`,
    find: 'return pending ?? this.#checkRequiredIds(request);',
    replace: 'return pending;',
    expects: ['I-29'],
  },
];

export const atomicMutants: readonly Mutant[] = bugs.map((each) => ({
  ...each,
  profile: 'atomic',
}));
