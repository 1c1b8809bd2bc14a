/**
 * The consensus core: the Raft state machine, its types, and the quorum and configuration rules.
 */
export {
  NO_INDEX,
  NO_MEMBER,
  NO_TERM,
  RaftInvariantError,
  toIndex,
  toMemberId,
  toTerm,
} from './assert.ts';
export * from './confchange.ts';
export * from './quorum.ts';
export { RaftCore } from './raft.ts';
export * from './types.ts';
export * from './wellformed.ts';
