/**
 * Mutants for a cluster that runs two releases. Each gives the next release a new rule: reject
 * transactions over 200 bytes (`NEW_BYTES_MAX`). Some add the rule in the wrong place. Others add
 * it in the place that docs/internals/architecture.md recommends under "Where to make changes".
 */
import type { Mutant } from './mutant.ts';

const shared = { profile: 'releases', isOfNextRelease: true } as const;

export const releaseMutants: readonly Mutant[] = [
  {
    ...shared,
    name: 'a new rule for blocks',
    does: 'followers of the next release apply a block rule that is not in the configuration',
    file: 'packages/ledger/src/validation/write-rules.ts',
    find: 'if (end - start > batch.maxTransactionBytes)',
    replace: 'if (end - start > Math.min(200, batch.maxTransactionBytes))',
    expects: ['I-21'],
    scenario: 'two releases',
  },
];

/** Correct changes, which must pass every check. */
export const soundReleases: readonly Mutant[] = [
  {
    ...shared,
    name: 'a new rule for leaders',
    does: 'leaders of the next release reject transactions that current leaders accept',
    file: 'packages/orderer/src/order/submissions/submissions.ts',
    find: "if (this.#quorum.isOutOfSpace) return { code: 'DISK_FULL' };",
    replace: `if (this.#quorum.isOutOfSpace) return { code: 'DISK_FULL' };
    if (request.endOf(position) - request.transactionStartOf(position) > 200) {
      return { code: 'TRANSACTION_TOO_LARGE' };
    }`,
    expects: [],
  },
];
