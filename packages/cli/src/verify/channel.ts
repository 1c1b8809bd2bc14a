/** `cairn verify -c`: audits all reachable members of a channel, and reports the result. */
import type { ChannelClient } from '@cairn/client';
import { type InfoAnswer, surveyChannel } from '@cairn/client/administration';
import { newestReply } from '@cairn/client/internal';
import type { LightClient } from '@cairn/client/verification';
import type { Connection } from '@cairn/cluster';
import { formatCount, formatNumber, unavailable } from '@cairn/toolkit';
import { CairnError, isForked } from '@cairn/transport';
import type { Result, Session } from '../framework/command.ts';
import {
  readGenesis,
  readMatchingGenesis,
  readStateFile,
  stateErrorIn,
  type TrustInput,
} from '../given-file.ts';
import { recoveryLines, tick } from '../terminal/present.ts';
import { withProgress } from '../terminal/progress.ts';
import { failureOf } from './faults.ts';
import {
  auditMembers,
  type CertifiedBlock,
  type Finding,
  type MembersAudit,
  membersOfLedger,
} from './members.ts';

/** The certified height, and the reason why it may be out of date. */
interface Certificate {
  /** Null if the orderers did not answer, so that the height is unknown. */
  readonly height: number | null;
  readonly problem: string | null;
  /** True if `problem` already tells the reader to pass a trusted state. */
  readonly asksForState?: boolean;
}

const isSilence = ({ retryable, code }: CairnError): boolean =>
  retryable && code !== 'NOT_CERTIFIED';

/** Describes a certificate that could not be read. Only a reply can show that there is none. */
function missingCertificate(error: CairnError): Certificate {
  if (isSilence(error)) return { height: null, problem: error.message };
  return { height: 0, problem: 'The certified blocks could not be fetched for comparison.' };
}

export function membersResult(
  channel: string,
  audit: MembersAudit,
  replies: readonly InfoAnswer[],
  { height: certifiedHeight, problem, asksForState }: Certificate,
): Result {
  const { members, verified, findings } = audit;
  const named = newestReply(replies)?.info.members.map(({ name }) => name) ?? [];
  const silent = named.filter((name) => !replies.some(({ orderer }) => orderer === name));
  const lost = members.filter(({ missingFrom }) => missingFrom !== undefined);
  const missing = [...silent, ...lost.map(({ name }) => name)];
  const height = Math.max(0, ...members.map((member) => member.height));
  const isCutShort = lost.length > 0 && verified < height;
  // An audit that ended early may not have reached the certified block.
  const certified =
    isCutShort || certifiedHeight === null ? null : Math.min(certifiedHeight, verified);
  // `finding` is the first finding or null. Scripts written for release 0.1 read it.
  const json = { channel, ...audit, finding: findings[0] ?? null, missing, certified };
  if (findings.length > 0) {
    return { json, failure: failureOf(findings, ({ member }) => `${channel} on ${member}`) };
  }
  if (isCutShort) {
    const message = `Verified ${formatNumber(verified)} of the ${formatCount(height, 'block')} of ${channel}, but no member that has the rest answers. Check "cairn status", and verify again.`;
    return { json, failure: unavailable('NOT_RUNNING', message) };
  }
  const lines = members.map(({ name, height, missingFrom }) => {
    if (missingFrom !== undefined) {
      return `- ${name} stopped answering: missing from block ${missingFrom} on`;
    }
    const behind = named.includes(name) ? `${verified - height} behind` : 'removed since';
    return `${tick} ${name}: ${formatCount(height, 'block')}${height < verified ? `, ${behind}` : ''}`;
  });
  const all = members.length + silent.length;
  const whole = missing.length === 0 ? `all ${all}` : `${all - missing.length} of ${all}`;
  const isShort = members.some(({ height, kept }) => height < verified || kept !== undefined);
  const holders = lost.length > 0 ? 'answering orderer' : 'orderer';
  const where = isShort ? `every ${holders} that has them` : whole;
  const text = [
    ...lines,
    ...silent.map((name) => `- ${name} did not answer`),
    `${tick} ${channel}: ${formatCount(verified, 'block')} verified from the bytes, the same on ${where}.`,
    ...recoveryLines(audit.recoveries),
  ];
  const archived = Math.min(...members.map(({ kept = 0 }) => kept));
  if (archived > 0) {
    text.push(
      `- The first ${formatCount(archived, 'block')} were pruned on all members, and were read once from the archive.`,
    );
  }
  if (certified === null) {
    text.push(`- It is unknown how many of them are certified, so verify again. ${problem}`);
  } else if (problem !== null) {
    text.push(`- ${certified} of them certified by a majority of the voters. ${problem}`);
  }
  // A state from before a recovery fails in several ways, depending on which blocks were lost.
  if (problem !== null && audit.recoveries?.length && !asksForState) {
    text.push(
      `- Blocks after a recovery need a trusted state from after it. If you have none, ask an administrator for the output of "cairn channel info -c ${channel} --state", and pass it with --state.`,
    );
  }
  return { json, text };
}

/**
 * Reports each orderer on which the channel has stopped, even if its blocks are valid. A full disk
 * is not reported, because it says nothing about the blocks.
 */
function findStoppedMembers(replies: readonly InfoAnswer[]): Finding[] {
  return replies.flatMap(({ orderer, info: { state, problem } }) =>
    state === 'stopped' && problem !== null && problem.code !== 'DISK_FULL'
      ? [{ member: orderer, number: null, message: `${problem.code}: ${problem.message}` }]
      : [],
  );
}

/** A forked copy is compared with the channel's blocks, but must not add to their number. */
function limitForkedCopies(replies: readonly InfoAnswer[]): readonly InfoAnswer[] {
  const heights = replies.filter(({ info }) => !isForked(info)).map(({ info }) => info.height);
  const heightMax = Math.max(0, ...heights);
  if (heightMax === 0) return replies;
  return replies.map(({ orderer, info }) => ({
    orderer,
    info: { ...info, height: Math.min(info.height, heightMax) },
  }));
}

export async function verifyMembers(
  session: Connection & Session,
  channel: string,
  input: TrustInput,
): Promise<Result> {
  const { client, cluster, timeoutMs, terminal, signal } = session;
  const orderers = cluster?.orderers.map(({ name }) => name) ?? [];
  const { answers } = await surveyChannel(session, channel, orderers);
  const pinned = input.genesis === undefined ? null : readGenesis(input.genesis).channelId;
  const state = readStateFile(input.state);
  if (answers.length === 0) {
    // Throws if no orderer has the channel. With a known id, the error is an outage.
    await client.channel(channel, { channelId: pinned ?? undefined, state }).info({ timeoutMs });
    throw unavailable('NOT_RUNNING', `No member of ${channel} answers; see "cairn status".`);
  }
  const { channelId, members, others } = membersOfLedger(limitForkedCopies(answers), pinned);
  const abandoned = answers.filter(({ info }) => isForked(info)).map(({ orderer }) => orderer);
  if (members.length === 0)
    readMatchingGenesis(input.genesis, channel, answers[0]?.info.channelId ?? '');
  const certified = client.channel(channel, { channelId, state });
  const height = members[0]?.height ?? 0;
  const anchor = await readAnchor(certified, height);
  const newest = 'light' in anchor ? anchor.newest : null;
  const unverified = client.channel(channel, { verify: false, channelId });
  const note = (message: string) => terminal.note(`  ${message}`);
  const audit = await withProgress(terminal, `verifying ${channel}`, height, (progress) =>
    auditMembers(unverified, members, progress, newest, { signal, note }, abandoned),
  );
  const findings = [...findStoppedMembers(answers), ...others, ...audit.findings];
  // Reuse the light client from before the audit, so that it detects if the orderers switched to a
  // different history during the audit.
  const certificate = 'light' in anchor ? await certificateOf(anchor.light) : anchor;
  return membersResult(channel, { ...audit, findings }, answers, certificate);
}

/** The newest certified block below `height`, with which the members are compared. */
interface Anchor {
  readonly light: LightClient;
  readonly newest: CertifiedBlock | null;
}

/** Returns the certificate to report instead, if the anchor cannot be read. */
async function readAnchor(channel: ChannelClient, height: number): Promise<Anchor | Certificate> {
  try {
    const light = await channel.light();
    const certificate = await certificateOf(light);
    if (certificate.height === null) return certificate;
    const size = Math.min(certificate.height, height);
    return { light, newest: size === 0 ? null : await certifiedBlock(channel, size - 1) };
  } catch (error) {
    if (!(error instanceof CairnError) || stateErrorIn(error) || error.code === 'FORKED')
      throw error;
    return missingCertificate(error);
  }
}

/**
 * Updates the light client and returns the certified height. `problem` is null only if a majority
 * of the voters signed a checkpoint recently. Without that check, an orderer could serve an
 * outdated configuration.
 */
export async function certificateOf(light: LightClient): Promise<Certificate> {
  try {
    await light.update();
    return { height: light.checkpoint?.size ?? 0, problem: null };
  } catch (error) {
    if (!(error instanceof CairnError) || error.code === 'FORKED') throw error;
    const height = light.checkpoint?.size ?? (isSilence(error) ? null : 0);
    return { height, problem: error.message, asksForState: error.code === 'PIN_NEEDED' };
  }
}

async function certifiedBlock(channel: ChannelClient, number: number): Promise<CertifiedBlock> {
  try {
    return { number, hash: (await channel.block(number, { certified: true })).hash };
  } catch (error) {
    if (!(error instanceof CairnError) || error.code !== 'VERIFICATION_FAILED') throw error;
    return { number, hash: null };
  }
}
