/**
 * Patterns for the log lines of a failover, which are those of etcd's Raft and Fabric for
 * elections and blocks.
 *
 * Each pattern matches a whole line. Terms and indexes that vary between runs are wildcards.
 */
import { readCompleteLines, readCompleteText } from '../../support/complete-lines.ts';

export interface LoggingOrderer {
  readonly name: string;
  /** The path of the log file, which contains pino's JSON lines. */
  readonly log: string;
}

/** The log lines of one channel, from a byte offset on. */
export function linesAfter({ log }: LoggingOrderer, channel: string, fromByte: number): string[] {
  return readCompleteLines(log, fromByte).flatMap((line) => {
    if (!line.startsWith('{') || !line.endsWith('}')) return [];
    const entry = JSON.parse(line) as { readonly channel?: string; readonly msg: string };
    return entry.channel === channel ? [entry.msg] : [];
  });
}

/** Whether the orderer has lost its connection to NATS, from a byte offset on. */
export const wasDisconnected = ({ log }: LoggingOrderer, fromByte: number): boolean =>
  readCompleteLines(log, fromByte).some((line) => line.includes('"code":"DISCONNECTED"'));

/** The byte offset after the last complete line of a log; later lines are new. */
export const endOf = ({ log }: LoggingOrderer): number => Buffer.byteLength(readCompleteText(log));

/**
 * Returns the first lines that match the patterns in order, stopping at the first pattern without a
 * match. Other lines may occur between them.
 */
export function inOrder(lines: readonly string[], patterns: readonly RegExp[]): string[] {
  const found: string[] = [];
  let at = 0;
  for (const pattern of patterns) {
    const next = lines.findIndex((line, position) => position >= at && pattern.test(line));
    if (next < 0) break;
    found.push(lines[next] ?? '');
    at = next + 1;
  }
  return found;
}

/** Builds a pattern from literal text, in which `<n>` matches any number. */
export function line(words: string): RegExp {
  const escaped = words.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
  return new RegExp(
    `^${escaped.replaceAll('<n>', '\\d+').replaceAll('<log>', '\\[logterm: \\d+, index: \\d+(?:, vote: \\d+)?\\]')}$`,
  );
}

/** Converts a pattern back to readable text, with `<n>` for any number. */
export const inWords = (pattern: RegExp): string =>
  pattern.source
    .replaceAll('^', '')
    .replaceAll('$', '')
    .replaceAll('\\d+', '<n>')
    .replace(/\\(.)/g, '$1');

/**
 * The two ways to become leader: after an election timeout, or by a transfer from the previous
 * leader.
 */
export type Way = 'silence' | 'handOver';

const started = (id: number): RegExp => line(`${id} is starting a new election at term <n>`);
const told = (id: number): RegExp =>
  line(
    `${id} [term <n>] received MsgTimeoutNow from <n> and starts an election to get leadership.`,
  );
const won = (id: number, term: number): RegExp => line(`${id} became leader at term ${term}`);

/**
 * Returns how `id` was elected in `term` and the log lines from the start of that election, or null
 * if it was not elected.
 */
export function electionOf(
  lines: readonly string[],
  id: number,
  term: number,
): { readonly way: Way; readonly lines: readonly string[] } | null {
  const end = lines.findLastIndex((text) => won(id, term).test(text));
  const before = lines.slice(0, Math.max(end, 0));
  const began = before.findLastIndex((text) => started(id).test(text));
  if (began < 0) return null;
  const isTold = began > 0 && told(id).test(lines[began - 1] ?? '');
  return isTold
    ? { way: 'handOver', lines: lines.slice(began - 1) }
    : { way: 'silence', lines: lines.slice(began) };
}

/** Returns the patterns of a successful election that needs `quorum` votes. */
export function electionLines(
  { id, term }: { readonly id: number; readonly term: number },
  quorum: number,
  way: Way,
): RegExp[] {
  const votes = (kind: string): RegExp =>
    line(`${id} [quorum:${quorum}] has received ${quorum} ${kind} votes and <n> vote rejections`);
  const preVotes = [line(`${id} became pre-candidate at term <n>`), votes('MsgPreVoteResp')];
  return [
    ...(way === 'silence' ? [started(id), ...preVotes] : [told(id), started(id)]),
    line(`${id} became candidate at term ${term}`),
    votes('MsgVoteResp'),
    won(id, term),
    line(`raft.node: ${id} elected leader ${id} at term ${term}`),
    line(`Raft leader changed: 0 -> ${id}`),
    line('Start accepting requests as Raft leader at block [<n>]'),
  ];
}

/**
 * Returns the patterns of rejoining a channel that has a leader. The pre-vote fails, so the term is
 * unchanged.
 */
export function returnLines(id: number, leaderId: number): RegExp[] {
  return [
    line(`${id} became follower at term <n>`),
    line(`${id} is starting a new election at term <n>`),
    line(`${id} became pre-candidate at term <n>`),
    line(`${id} became follower at term <n>`),
    line(`raft.node: ${id} elected leader ${leaderId} at term <n>`),
    line(`Raft leader changed: 0 -> ${leaderId}`),
  ];
}

/**
 * Returns the pattern of the leader's log line for a rejoining member's pre-vote. The leader
 * normally ignores the pre-vote because its lease has not expired. A killed member, however, can
 * request a term that already has a leader, and etcd's Raft rejects that request before it checks
 * the lease.
 */
export function rejectionLine(id: number, wentBy: 'stop' | 'kill'): RegExp {
  const ignored = line(
    `<n> <log> ignored MsgPreVote from ${id} <log> at term <n>: lease is not expired (remaining ticks: <n>)`,
  );
  const rejected = line(`<n> <log> rejected MsgPreVote from ${id} <log> at term <n>`);
  return wentBy === 'stop' ? ignored : new RegExp(`${ignored.source}|${rejected.source}`);
}

export const createdLine = (block: number): RegExp =>
  line(`Created block [${block}], there are 0 blocks in flight`);

export const writingLine = (block: number): RegExp =>
  line(`Writing block [${block}] (Raft index: <n>) to ledger`);
