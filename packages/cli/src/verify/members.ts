/**
 * Audits a channel across all reachable members. The chain is verified from the genesis block, and
 * the members' copies of each block are compared byte by byte.
 *
 * Identical copies are verified once. A copy that differs is verified separately: it is a fork if
 * it is also valid, and damaged otherwise. After a finding, the audit continues with the copy that
 * most members have. Members that have stopped after a fork do not count, even if they are the majority.
 */
import type { ChannelClient, InfoReply } from '@cairn/client';
import { type ChainState, type Recovery, recoveryIn, toHex, verifyNext } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Fault } from './faults.ts';
import { CopyReader, type MemberHeight, type RetryOptions, type Row } from './member-copies.ts';
import { SignatureLookahead } from './signature-lookahead.ts';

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
  /** Omitted if the channel was never recovered. */
  readonly recoveries?: readonly Recovery[];
  /** Sorted by block number. */
  readonly findings: readonly Finding[];
}

interface LedgerMembers {
  readonly channelId: string;
  /** Sorted by height, highest first. */
  readonly members: readonly MemberHeight[];
  /**
   * Findings for members that have a different ledger with the same name, for example from an old
   * backup.
   */
  readonly others: readonly Finding[];
}

/**
 * Selects the members whose channel id is `pinned`, or the most common channel id if `pinned` is
 * null.
 */
export function membersOfLedger(
  replies: readonly {
    readonly orderer: string;
    readonly info: Pick<InfoReply, 'channelId' | 'height' | 'kept'>;
  }[],
  pinned: string | null,
): LedgerMembers {
  const ids = replies.map(({ info }) => info.channelId);
  const countOf = (wanted: string) => ids.filter((id) => id === wanted).length;
  const [most = ''] = ids.toSorted((left, right) => countOf(right) - countOf(left));
  const channelId = pinned ?? most;
  const members: MemberHeight[] = replies
    .filter(({ info }) => info.channelId === channelId)
    .map(({ orderer: name, info: { height, kept } }) => ({ name, height, ...(kept && { kept }) }))
    .sort((left, right) => right.height - left.height || left.name.localeCompare(right.name));
  const others: Finding[] = replies
    .filter(({ info }) => info.channelId !== channelId)
    .map(({ orderer, info }) => ({
      member: orderer,
      number: null,
      message: `it has a different ledger with this name, with the channel id ${info.channelId} instead of ${channelId}`,
    }));
  return { channelId, members, others };
}

const firstCopyIn = ({ copies }: Row): Uint8Array | undefined =>
  copies.map(({ fetched }) => fetched).find((fetched) => typeof fetched !== 'string');

interface Comparison {
  /** The chain state after the block, or null if no valid copy extends the chain. */
  readonly state: ChainState | null;
  readonly findings: readonly Finding[];
  /** The members whose copy extends the chain. */
  readonly holders: readonly string[];
  /** The members that have a valid block from a different history. */
  readonly forked: readonly string[];
  readonly recovery: Recovery | null;
}

/** Verifies every copy of one block against the chain before it, and compares the copies. */
export function compareCopies(
  state: ChainState | null,
  row: Row,
  crypto = nodeCrypto,
  abandoned: readonly string[] = [],
): Comparison {
  const { number, copies } = row;
  const findings = unreadableIn(row);
  const versions: { bytes: Uint8Array; state: ChainState; members: string[] }[] = [];
  for (const { member, fetched: bytes } of copies) {
    if (typeof bytes === 'string') continue;
    const same = versions.find((version) => Buffer.compare(bytes, version.bytes) === 0);
    const result = same === undefined ? verifyNext(crypto, state, bytes) : null;
    if (result === null) same?.members.push(member);
    else if (result.ok) versions.push({ bytes, state: result.state, members: [member] });
    else findings.push({ member, number, message: `${result.message} (${result.reason})` });
  }
  if (copies.length === 0) {
    findings.push({ member: 'every member', number, message: 'no member has it' });
  }
  const votesOf = ({ members }: (typeof versions)[number]): number =>
    members.filter((member) => !abandoned.includes(member)).length;
  const [chosen, ...others] = versions.sort((one, other) => votesOf(other) - votesOf(one));
  const holders = chosen?.members ?? [];
  const forked = others.flatMap(({ members }) => members);
  const message = `it is a fork: it differs from that of ${holders.join(', ')}, and both are validly signed`;
  for (const member of forked) findings.push({ member, number, message });
  const recovery = chosen?.state.config.number === number ? recoveryIn(chosen.bytes) : null;
  return { state: chosen?.state ?? null, findings, holders, forked, recovery };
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
  patience: RetryOptions = {},
  abandoned: readonly string[] = [],
): Promise<MembersAudit> {
  const reader = new CopyReader(channel, members, patience);
  const findings: Finding[] = [];
  const recoveries: Recovery[] = [];
  const forked = new Set<string>();
  let state: ChainState | null = null;
  let verified = 0;
  const lookahead = new SignatureLookahead();
  try {
    for await (const rows of lookahead.readAhead(reader.rows(), firstCopyIn)) {
      for (const { number, copies } of rows) {
        const row = { number, copies: copies.filter(({ member }) => !forked.has(member)) };
        progress(number + 1, reader.height);
        // The chain cannot be verified past a block that has no valid copy.
        if (verified < number) {
          findings.push(...unreadableIn(row));
          continue;
        }
        const compared = compareCopies(state, row, lookahead.crypto, abandoned);
        findings.push(...compared.findings);
        for (const member of compared.forked) forked.add(member);
        state = compared.state;
        if (state === null) continue;
        verified = number + 1;
        if (compared.recovery !== null) recoveries.push(compared.recovery);
        if (number !== certified?.number || toHex(state.hash) === certified.hash) continue;
        const message = 'it differs from the block that a majority of the voters certified';
        findings.push(...compared.holders.map((member) => ({ member, number, message })));
      }
    }
  } finally {
    await lookahead.close();
  }
  return {
    members: reader.members,
    verified,
    channelId: channel.channelId,
    ...(recoveries.length > 0 && { recoveries }),
    findings,
  };
}
