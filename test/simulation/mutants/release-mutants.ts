/**
 * New rules of the next release, in a cluster with orderers of today's: each refuses transactions of over 200 bytes
 * (`NEW_BYTES_MAX`), written where "Where to make changes" in docs/internals/architecture.md sends it, or where it must not stand.
 */
import type { Mutant } from './mutant.ts';

const shared = { bug: 'releases', profile: 'releases', isOfNextRelease: true } as const;

export const releaseMutants: readonly Mutant[] = [
  {
    ...shared,
    name: 'a new rule for blocks',
    does: 'followers of the next release judge blocks by a rule that the configuration does not name',
    file: 'packages/ledger/src/write-rules.ts',
    find: 'if (end - start > batch.maxTransactionBytes)',
    replace: 'if (end - start > Math.min(200, batch.maxTransactionBytes))',
    expects: ['I-21'],
    scenario: 'two releases',
  },
];

/** No bug: nothing may find it. */
export const soundReleases: readonly Mutant[] = [
  {
    ...shared,
    name: 'a new rule for leaders',
    does: 'leaders of the next release refuse what those of today take',
    file: 'packages/orderer/src/submissions/submissions.ts',
    find: "if (this.#leadership.isGroupOutOfSpace) return { code: 'DISK_FULL' };",
    replace: `if (this.#leadership.isGroupOutOfSpace) return { code: 'DISK_FULL' };
    if (request.endOf(position) - request.transactionStartOf(position) > 200) {
      return { code: 'TRANSACTION_TOO_LARGE' };
    }`,
    expects: [],
  },
];
