/**
 * Converts a channel configuration to a Raft configuration. A Raft configuration change is derived
 * from the config block and never sent separately.
 */
import {
  type ChannelConfig,
  type Crypto,
  configOf,
  decodeBlock,
  orThrow,
  raftConfOf,
} from '@cairn/ledger';
import {
  type ConfChange,
  type ConfChangeOperation,
  type ConfState,
  type Entry,
  type MemberId,
  majorityOf,
  toMemberId,
} from '@cairn/raft';

export function confStateOf(config: ChannelConfig): ConfState {
  const conf = raftConfOf(config);
  return {
    voters: conf.voters.map(toMemberId),
    outgoing: conf.outgoing.map(toMemberId),
    learners: conf.learners.map(toMemberId),
    learnersNext: conf.learnersNext.map(toMemberId),
  };
}

/** Returns whether `test` holds for a majority of voters (of both sets during a joint change). */
export function holdsForQuorum(conf: ConfState, test: (id: MemberId) => boolean): boolean {
  const holdsFor = (ids: readonly MemberId[]) =>
    ids.length === 0 || ids.filter(test).length >= majorityOf(ids.length);
  return holdsFor(conf.voters) && holdsFor(conf.outgoing);
}

/** Returns a function that computes the Raft configuration change for a config entry. */
export function confChangeReader(crypto: Crypto): (entry: Entry, current: ConfState) => ConfChange {
  return (entry, current) => {
    const config = orThrow(configOf(orThrow(decodeBlock(crypto, entry.data))));
    return confChangeBetween(current, confStateOf(config));
  };
}

/**
 * Returns the change that leads from one Raft configuration to the next:
 *
 *   current   target     change
 *   simple    simple     add or remove learners, or nothing if only settings changed
 *   simple    joint      enter the joint configuration, with the difference of the two sets
 *   joint     simple     leave the joint configuration
 */
export function confChangeBetween(current: ConfState, target: ConfState): ConfChange {
  if (target.outgoing.length > 0) {
    return { transition: 'joint', operations: differenceOf(current, target) };
  }
  if (current.outgoing.length > 0) return { transition: 'joint', operations: [] };
  return { transition: 'simple', operations: differenceOf(current, target) };
}

function differenceOf(current: ConfState, target: ConfState): ConfChangeOperation[] {
  const learners = [...target.learners, ...target.learnersNext];
  const known = [...current.voters, ...current.learners];
  const wanted = [...target.voters, ...learners];
  const operations: ConfChangeOperation[] = [
    ...without(target.voters, current.voters).map((id) => ({ kind: 'addVoter', id }) as const),
    ...without(learners, current.learners).map((id) => ({ kind: 'addLearner', id }) as const),
    ...without(known, wanted).map((id) => ({ kind: 'remove', id }) as const),
  ];
  return operations.sort((left, right) => left.id - right.id);
}

function without(ids: readonly MemberId[], excluded: readonly MemberId[]): MemberId[] {
  return ids.filter((id) => !excluded.includes(id));
}
