/**
 * Implements the `simple`, `enter-joint` and `leave-joint` directives. It starts with an empty
 * configuration, and tracks the index at which each member's progress began.
 */

import {
  type ConfChangeOperation,
  type ConfChangeResult,
  type ConfState,
  enterJoint,
  leaveJoint,
  type MemberId,
  membersOf,
  NO_MEMBER,
  renderConf,
  simpleChange,
  toMemberId,
} from '@cairn/raft';
import { type Case, valuesOf } from './datadriven.ts';

export const EMPTY_CONF: ConfState = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
};

const kinds = { v: 'addVoter', l: 'addLearner', r: 'remove', u: 'update' } as const;

/** An operation of etcd. `update` changes only a member's metadata, which the core does not store. */
export interface EtcdOperation {
  readonly kind: ConfChangeOperation['kind'] | 'update';
  readonly id: MemberId;
}

/** Translates `update` to an operation on member 0, which the core ignores. */
export const toCoreOperation = ({ kind, id }: EtcdOperation): ConfChangeOperation =>
  kind === 'update' ? { kind: 'remove', id: NO_MEMBER } : { kind, id };

export function parseOperations(input: string): EtcdOperation[] {
  return input
    .split(/\s+/)
    .filter((word) => word !== '')
    .map((word) => ({
      kind: kinds[word[0] as keyof typeof kinds],
      id: toMemberId(Number(word.slice(1))),
    }));
}

/** Returns a handler that holds the state of one file. */
export function confChangeRunner(): (test: Case) => string {
  let conf: ConfState = EMPTY_CONF;
  let lastIndex = 0;
  const began = new Map<number, number>();
  return (test) => {
    const result = change(conf, test);
    const next = Math.max(lastIndex++, 1);
    if (!result.ok) return result.problem;
    conf = result.conf;
    const members = membersOf(conf);
    for (const id of began.keys()) if (!members.some((member) => member === id)) began.delete(id);
    for (const id of members) if (result.created.has(id)) began.set(id, next);
    const rows = members.map((id) => progressRow(conf, id, began.get(id) ?? next));
    const autoLeave = valuesOf(test.args, 'autoleave')[0] === 'true' ? ' autoleave' : '';
    return [`${renderConf(conf)}${autoLeave}`, ...rows].join('\n');
  };
}

function change(conf: ConfState, test: Case): ConfChangeResult {
  const operations = parseOperations(test.input).map(toCoreOperation);
  switch (test.command) {
    case 'simple':
      return simpleChange(conf, operations);
    case 'enter-joint':
      return enterJoint(conf, operations);
    case 'leave-joint':
      if (operations.length > 0) return { ok: false, problem: 'this command takes no input' };
      return leaveJoint(conf);
    default:
      return { ok: false, problem: `unknown command ${test.command}` };
  }
}

function progressRow(conf: ConfState, id: number, next: number): string {
  const learner = conf.learners.some((member) => member === id) ? ' learner' : '';
  return `${id.toString(16)}: StateProbe match=0 next=${next}${learner}`;
}
