/**
 * Audits a channel across all reachable members. The chain is verified from the genesis block, and
 * the members' copies of each block are compared byte by byte.
 *
 * Identical copies are verified once. A copy that differs is verified separately: it is a fork if
 * it is also valid, and damaged otherwise. After a finding, the audit continues with the copy that
 * most members have.
 */
import type { ChannelClient, InfoReply } from '@cairn/client';
import { type ChainState, TILE_WIDTH, toHex, verifyNext } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { CairnError } from '@cairn/transport';
import type { Fault } from './faults.ts';
import { SignatureLookahead } from './signature-lookahead.ts';

export interface MemberHeight {
  readonly name: string;
  readonly height: number;
  /** The first block that the member has not pruned. Omitted if it has all blocks. */
  readonly kept?: number;
}

export interface Finding extends Fault {
  readonly member: string;
}

export interface MembersAudit {
  readonly members: readonly MemberHeight[];
  /**
   * The number of blocks that are valid on at least one member and linked to all earlier blocks.
   */
  readonly verified: number;
  readonly channelId: string | null;
  /** Sorted by block number. */
  readonly findings: readonly Finding[];
}

/**
 * Selects the members whose channel id is `pinned`, or the most common channel id if `pinned` is
 * null, and sorts them by height, highest first. `others` reports the members that have a different
 * ledger with the same name, for example from an old backup.
 */
export function membersOfLedger(
  answers: readonly {
    readonly orderer: string;
    readonly info: Pick<InfoReply, 'channelId' | 'height' | 'kept'>;
  }[],
  pinned: string | null,
) {
  const ids = answers.map(({ info }) => info.channelId);
  const countOf = (wanted: string) => ids.filter((id) => id === wanted).length;
  const [most = ''] = ids.toSorted((left, right) => countOf(right) - countOf(left));
  const channelId = pinned ?? most;
  const members: MemberHeight[] = answers
    .filter(({ info }) => info.channelId === channelId)
    .map(({ orderer: name, info: { height, kept } }) => ({ name, height, ...(kept && { kept }) }))
    .sort((left, right) => right.height - left.height || left.name.localeCompare(right.name));
  const others: Finding[] = answers
    .filter(({ info }) => info.channelId !== channelId)
    .map(({ orderer, info }) => ({
      member: orderer,
      number: null,
      message: `it has a different ledger with this name, with the channel id ${info.channelId} instead of ${channelId}`,
    }));
  return { channelId, members, others };
}

/** One member's copy of a block: its bytes, or the reason why it could not be read. */
interface Copy {
  readonly member: string;
  readonly fetched: Uint8Array | string;
}

interface Row {
  readonly number: number;
  readonly copies: readonly Copy[];
}

const isBadBlock = (error: unknown): error is CairnError =>
  error instanceof CairnError && ['VERIFICATION_FAILED', 'DATA_DAMAGED'].includes(error.code);

async function fetchFrom(channel: ChannelClient, member: string, number: number): Promise<Copy> {
  try {
    return { member, fetched: (await channel.blockOf(member, number)).bytes };
  } catch (error) {
    if (isBadBlock(error)) return { member, fetched: error.message };
    throw error;
  }
}

/** The minimum number of blocks that are fetched together from each member. */
const ROWS_MIN = 16;

/**
 * Returns the members that have the block on disk. If all have pruned it, every member would read
 * the same archive, so only one member per archive file is returned.
 */
function holdersOf(members: readonly MemberHeight[], number: number): readonly MemberHeight[] {
  const all = members.filter(({ height }) => number < height);
  const onDisk = all.filter(({ kept = 0 }) => number >= kept);
  const file = Math.floor(number / TILE_WIDTH);
  return onDisk.length > 0 || all.length === 0 ? onDisk : [all[file % all.length]!];
}

/**
 * Fetches the copies of one or more consecutive blocks, starting at `from` and ending before
 * `height`. All of these blocks are requested from the members that hold the first one.
 */
async function fetchRows(
  channel: ChannelClient,
  members: readonly MemberHeight[],
  from: number,
  height: number,
): Promise<Row[]> {
  const holders = holdersOf(members, from);
  const boundaries = members.flatMap(({ height, kept = 0 }) => [height, kept]);
  const nextFile = (Math.floor(from / TILE_WIDTH) + 1) * TILE_WIDTH;
  const end = Math.min(height, nextFile, ...boundaries.filter((number) => number > from));
  const batches = await Promise.all(
    holders.map(({ name }) =>
      channel.batchOf(name, from, end - from).catch((error): Uint8Array[] => {
        if (isBadBlock(error)) return [];
        throw error;
      }),
    ),
  );
  // Batches are short if blocks are large or damaged, or if an orderer predates batches. The
  // remaining copies are then requested individually and concurrently.
  const shortest = Math.min(end - from, ...batches.map(({ length }) => length));
  const length = Math.min(end - from, Math.max(shortest, ROWS_MIN));
  const fetchRow = async (offset: number): Promise<Row> => {
    const number = from + offset;
    const copies = holders.map(({ name: member }, at) => {
      const fetched = batches[at]![offset];
      return fetched === undefined ? fetchFrom(channel, member, number) : { member, fetched };
    });
    return { number, copies: await Promise.all(copies) };
  };
  return await Promise.all(Array.from({ length }, (_, offset) => fetchRow(offset)));
}

/** Yields the copies of all blocks in order, and fetches the next rows in the meantime. */
async function* readRows(
  channel: ChannelClient,
  members: readonly MemberHeight[],
  height: number,
): AsyncGenerator<Row[], void, undefined> {
  const fetch = (from: number) =>
    from < height ? fetchRows(channel, members, from, height) : null;
  for (let next = fetch(0); next !== null; ) {
    const rows: Row[] = await next;
    next = fetch(rows.at(-1)!.number + 1);
    // A failure is handled in the next iteration, and must not count as unhandled until then.
    next?.catch(() => {});
    yield rows;
  }
}

const firstCopyIn = ({ copies }: Row): Uint8Array | undefined =>
  copies.map(({ fetched }) => fetched).find((fetched) => typeof fetched !== 'string');

/**
 * Verifies every copy of one block against the chain before it, and compares the copies. The
 * returned `state` is null if no valid copy extends the chain. `holders` have the copy that extends
 * it, and `forked` members have a valid block from a different history.
 */
export function compareCopies(state: ChainState | null, row: Row, crypto = nodeCrypto) {
  const { number, copies } = row;
  const findings = unreadableIn(row);
  const versions: { bytes: Uint8Array; state: ChainState; members: string[] }[] = [];
  for (const { member, fetched: bytes } of copies) {
    if (typeof bytes === 'string') continue;
    const same = versions.find((version) => Buffer.compare(bytes, version.bytes) === 0);
    const verdict = same === undefined ? verifyNext(crypto, state, bytes) : null;
    if (verdict === null) same?.members.push(member);
    else if (verdict.ok) versions.push({ bytes, state: verdict.state, members: [member] });
    else findings.push({ member, number, message: `${verdict.message} (${verdict.reason})` });
  }
  if (copies.length === 0) {
    findings.push({ member: 'every member', number, message: 'no member has it' });
  }
  const [chosen, ...others] = versions.sort(
    (one, other) => other.members.length - one.members.length,
  );
  const holders = chosen?.members ?? [];
  const forked = others.flatMap(({ members }) => members);
  const message = `it is a fork: it differs from that of ${holders.join(', ')}, and both are validly signed`;
  for (const member of forked) findings.push({ member, number, message });
  return { state: chosen?.state ?? null, findings, holders, forked };
}

const unreadableIn = ({ number, copies }: Row): Finding[] =>
  copies.flatMap(({ member, fetched }) =>
    typeof fetched === 'string' ? [{ member, number, message: fetched }] : [],
  );

/** A block that a majority of the voters has certified. */
export interface CertifiedBlock {
  readonly number: number;
  /** Null if no orderer has the certified block. */
  readonly hash: string | null;
}

/**
 * `channel` must be opened with `verify: false`, because the audit needs to see invalid blocks. The
 * chain must also contain the `certified` block, which a majority has signed, because a single
 * orderer could forge a chain whose block signatures are all valid.
 */
export async function auditMembers(
  channel: ChannelClient,
  members: readonly MemberHeight[],
  progress: (verified: number, height: number) => void,
  certified: CertifiedBlock | null = null,
): Promise<MembersAudit> {
  const height = Math.max(0, ...members.map((member) => member.height));
  const findings: Finding[] = [];
  const forked = new Set<string>();
  let state: ChainState | null = null;
  let verified = 0;
  const lookahead = new SignatureLookahead();
  for await (const rows of lookahead.readAhead(readRows(channel, members, height), firstCopyIn)) {
    for (const { number, copies } of rows) {
      const row = { number, copies: copies.filter(({ member }) => !forked.has(member)) };
      progress(number + 1, height);
      // The chain cannot be verified past a block that has no valid copy.
      if (verified < number) {
        findings.push(...unreadableIn(row));
        continue;
      }
      const compared = compareCopies(state, row, lookahead.crypto);
      findings.push(...compared.findings);
      for (const member of compared.forked) forked.add(member);
      state = compared.state;
      if (state === null) continue;
      verified = number + 1;
      if (number !== certified?.number || toHex(state.hash) === certified.hash) continue;
      const message = 'it differs from the block that a majority of the voters certified';
      findings.push(...compared.holders.map((member) => ({ member, number, message })));
    }
  }
  return { members, verified, channelId: channel.channelId, findings };
}
