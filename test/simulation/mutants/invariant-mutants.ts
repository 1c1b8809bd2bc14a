/**
 * The mutants in `all.ts` are modeled on bugs in other systems, and a production assertion often
 * stops such a bug before it violates an invariant. Each mutant in this file therefore targets one
 * invariant that would otherwise be untested.
 */
import type { Mutant } from './mutant.ts';

export const invariantMutants: readonly Mutant[] = [
  {
    name: 'elected by one vote',
    does: 'a candidate wins with only its own vote',
    file: 'packages/raft/src/quorum.ts',
    find: "if (granted >= quorum) return 'won';",
    replace: "if (granted >= 1) return 'won';",
    expects: ['I-1'],
    scenario: 'binding vote',
  },
  {
    name: 'rejected vote sent as granted',
    does: 'a member that has already voted replies to another candidate with a grant',
    file: 'packages/raft/src/election.ts',
    find: "{ type: 'voteResponse', from: state.id, to, term, granted, pre }",
    replace: "{ type: 'voteResponse', from: state.id, to, term, granted: granted || !pre, pre }",
    expects: ['I-2'],
    scenario: 'binding vote',
  },
  {
    name: 'vote erased by the next write',
    does: 'the stored vote is cleared by the next write in the same term',
    file: 'packages/store/src/channel/operations.ts',
    find: 'operations.push(putState(slot, after));',
    replace: `const isSameTerm = before !== null && after.hard.term === before.hard.term;
      const hard = isSameTerm ? { ...after.hard, vote: 0 as typeof after.hard.vote } : after.hard;
      operations.push(putState(slot, { ...after, hard }));`,
    expects: ['I-3'],
    scenario: 'shorter but newer log',
  },
  {
    name: 'uncommitted entries dropped',
    does: 'the stored log ends at the commit index, so a leader loses its uncommitted entries',
    file: 'packages/store/src/channel/operations.ts',
    find: 'first, last, newestNumber, legacyIndex, termCount',
    replace: 'first, last: hard.commit, newestNumber, legacyIndex, termCount',
    expects: ['I-6'],
    profile: 'steady',
  },
  {
    name: 'log start advanced',
    does: 'the stored log claims to start one entry late, as if it had been compacted',
    file: 'packages/store/src/format/records.ts',
    find: 'first: u64<Index>(),',
    replace:
      'first: { read: u64<Index>().read, write: (record, first) => void record.u64(first + 1) } as ReturnType<typeof u64<Index>>,',
    expects: ['I-18'],
    scenario: 'single voter',
  },
  {
    name: 'append size unlimited',
    does: 'a leader sends all missing entries in one append',
    file: 'packages/raft/src/replication.ts',
    find: 'return state.log.from(member.next, appendEntriesMax, bytesMax);',
    replace: 'return state.log.from(member.next, appendEntriesMax, bytesMax * 1024);',
    expects: ['I-19'],
    scenario: 'entry of an older term',
  },
  {
    name: 'unseeded election timeout',
    does: 'election timeouts use Math.random instead of the random port',
    file: 'packages/raft/src/ticks.ts',
    find: 'state.ports.random.below(electionTicks)',
    replace: 'Math.floor(Math.random() * electionTicks)',
    expects: ['I-22'],
    profile: 'standard',
  },
  {
    name: 'signature quorum unreachable',
    does: 'a checkpoint needs more signatures than there are voters',
    file: 'packages/ledger/src/certified/quorum.ts',
    find: 'countSigners(group, cosignatures) >= majorityOf(group.length)',
    replace: 'countSigners(group, cosignatures) >= 2 * majorityOf(group.length)',
    expects: ['I-26'],
    profile: 'calm',
  },
  {
    name: 'handover never confirmed',
    does: 'a membership change waits forever for members to store its handover',
    file: 'packages/orderer/src/certify/handovers.ts',
    find: 'return this.#stored.has(number) && kept >= majorityOf(after.length);',
    replace: 'return this.#stored.has(number) && kept > after.length;',
    expects: ['I-27'],
    profile: 'members',
  },
];
