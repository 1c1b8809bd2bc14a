/** Each of these mutants removes one rule that keeps an abandoned history from continuing. */
import type { Mutant } from './mutant.ts';

const common = {
  file: 'packages/orderer/src/channel/recovery-fence.ts',
  expects: ['I-31', 'liveness'],
  profile: 'recovery',
};

export const fenceMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'fence absent',
    does: "an orderer overlooks the recoveries in the other members' histories",
    find: 'history.later.filter(({ block }) => isRecovery(block));',
    replace: 'history.later.slice(0, 0);',
  },
  {
    ...common,
    name: 'fence not durable',
    does: 'a fenced copy acts for the channel again after a restart',
    find: 'if (forkedAt !== null || store.awaitsRecovery()) {',
    replace: 'if (forkedAt === 0) {',
  },
  {
    ...common,
    name: 'fence not awaited at a start',
    does: 'an orderer serves the channel after a start without checking the other members',
    file: 'packages/orderer/src/channel/history-checks.ts',
    find: 'if (isNew || this.#otherNames.length === 0) return done(false);',
    replace: 'if (isNew || this.#otherNames.length >= 0) return done(false);',
  },
  {
    ...common,
    name: 'fence ignores a tie',
    does: 'two recoveries of equal rank both keep ordering',
    find: 'if (rank !== this.#rank) return rank > this.#rank;',
    replace: 'if (rank !== this.#rank || !this.isFenced) return rank > this.#rank;',
  },
  {
    ...common,
    name: 'fence keeps the old term',
    does: 'a recovery from a fenced copy does not outrank the recovery that fenced it',
    find: 'this.#channel.stepDown(term as Term);',
    replace: 'this.#channel.stepDown(Math.min(term, this.#record.raft.term) as Term);',
  },
  {
    ...common,
    name: 'fence lets old candidates in',
    does: 'a copy that waits for a recovery votes for a member that lacks it',
    find: "this.#state === 'open' && !this.#mayBeAbandoned(message)",
    replace:
      "(this.#state === 'open' || message.type === 'vote') && !this.#mayBeAbandoned(message)",
    expects: ['scenario'],
    scenario: 'old candidate',
  },
  {
    ...common,
    name: 'fence lets a starting copy vote',
    does: 'a copy votes before it has checked the other members',
    find: '    return this.#isStarting;',
    replace: '    return false;',
    expects: ['scenario'],
    scenario: 'starting voter',
  },
  {
    ...common,
    name: 'fence lets old leaders in',
    does: 'a copy that has a recovery follows a leader that lacks it',
    find: 'return !this.#record.log.config.nodes.some(({ id, votes }) => votes && id === from);',
    replace: 'return from < 0;',
    expects: ['scenario'],
    scenario: 'old leader',
  },
  {
    ...common,
    name: 'fence not awaited after a cut',
    does: 'a copy that hears from no quorum answers without checking the other members',
    file: 'packages/orderer/src/state/peer-activity.ts',
    find: 'return this.#wasCutOff || this.#isCutOff(this.#channel.clock.monotonicMs());',
    replace: 'return false;',
    expects: ['scenario'],
    scenario: 'cut-off former leader',
  },
  {
    ...common,
    name: 'fence overlooks a pause',
    does: 'the first message after a pause lets a copy answer without checking the other members',
    file: 'packages/orderer/src/state/peer-activity.ts',
    find: 'this.#wasCutOff ||= this.#isCutOff(nowMs);',
    replace: '',
    expects: ['scenario'],
    scenario: 'paused former leader',
  },
  {
    ...common,
    name: 'fence never lifts',
    does: 'a copy stays fenced after it has applied the recovery',
    find: 'if (visible.height <= number ||',
    replace: 'if (visible.height >= number ||',
  },
];
