/**
 * `cairn verify` verifies blocks from their bytes, without trusting any orderer. It checks
 * everything, lists all faults, and exits with code 5 if there are any.
 */
import {
  type ChannelClient,
  type InfoAnswer,
  surveyChannel,
  type VerifiedBlock,
} from '@cairn/client';
import type { LightClient } from '@cairn/client/verification';
import type { Connection } from '@cairn/cluster';
import { nameSchema } from '@cairn/settings';
import { formatCount, unavailable, usageError, verificationFailed } from '@cairn/toolkit';
import { CairnError, type Receipt } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../command.ts';
import { withConnection } from '../connection.ts';
import { connectionOptions, list, option, stateOption, text, wholeNumber } from '../options.ts';
import { judgeTables, schemaOption } from '../postgres.ts';
import { summarizeErrors, tick } from '../present.ts';
import { withProgress } from '../progress.ts';
import { verifyArchiveAt } from '../verify/archive.ts';
import {
  isStateError,
  readGenesis,
  readReceipt,
  stateIn,
  withStateFileName,
} from '../verify/given-file.ts';
import { blockOrNull, recoveryBelow } from '../verify/lost-block.ts';
import {
  auditMembers,
  type CertifiedBlock,
  type Finding,
  type MembersAudit,
  membersOfLedger,
} from '../verify/members.ts';
import { checkEmbeddedProof, verifyEvidenceFile, verifyProofFile } from '../verify/proof.ts';

const schema = z.object({
  channel: option(
    nameSchema.optional(),
    'Verify and compare all reachable members of this channel',
    { alias: 'c' },
  ),
  data: text('Verify the data directory of a stopped orderer'),
  receipt: text('Verify the receipt in this file; - reads standard input'),
  proof: text('Verify the transaction proof in this file offline; requires --genesis'),
  evidence: text('Verify the evidence in this file that orderers signed contradictory statements'),
  archive: text(
    'Verify the archive at this directory or URL, without the cluster; requires --genesis',
  ),
  postgres: text(
    'Verify the "cairn postgres" mirror at this database URL, without the cluster; requires --genesis',
  ),
  schema: schemaOption,
  genesis: text('Trust the genesis block in this file'),
  signatures: option(
    wholeNumber(1).optional(),
    'Require signatures from this many voters on --proof; default: a majority',
  ),
  witnesses: option(
    list.optional(),
    'Require signatures from these witnesses on --proof (comma-separated keys)',
  ),
  state: stateOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** Reads the --genesis file, if given. Throws if it belongs to a different channel. */
function genesisFor(input: Pick<Input, 'genesis'>, channel: string, channelId: string) {
  if (input.genesis === undefined) return undefined;
  const genesis = readGenesis(input.genesis);
  if (genesis.channelId === channelId) return genesis;
  throw verificationFailed(
    `${input.genesis} is block 0 of ${genesis.channel} with channel id ${genesis.channelId}, but ${channel} has the channel id ${channelId}.`,
  );
}

interface Fault {
  readonly number: number | null;
  readonly message: string;
}

/**
 * Combines faults into one error. `whereOf` describes the location of a fault, such as a member or
 * directory.
 */
function failureOf<F extends Fault>(faults: readonly F[], whereOf: (fault: F) => string) {
  const sentences = faults.map((fault) => {
    const { number, message } = fault;
    const block = number === null ? '' : `Block ${number} of `;
    return `${block}${whereOf(fault)} is bad: ${message.replace(/\.$/, '')}.`;
  });
  return verificationFailed(summarizeErrors(sentences));
}

/** The certified height, and the reason why it may be out of date. */
interface Certificate {
  readonly height: number;
  readonly problem: string | null;
}

function membersResult(
  channel: string,
  audit: MembersAudit,
  answers: readonly InfoAnswer[],
  { height: certifiedHeight, problem }: Certificate,
): Result {
  const { members, verified, findings } = audit;
  // Take the member list from the orderer with the most blocks.
  const [newest] = answers.toSorted((one, other) => other.info.height - one.info.height);
  const named = newest?.info.members.map(({ name }) => name) ?? [];
  const missing = named.filter((name) => !answers.some(({ orderer }) => orderer === name));
  const certified = Math.min(certifiedHeight, verified);
  // `finding` is the first finding or null. Scripts written for release 0.1 read it.
  const json = { channel, ...audit, finding: findings[0] ?? null, missing, certified };
  if (findings.length > 0) {
    return { json, failure: failureOf(findings, ({ member }) => `${channel} on ${member}`) };
  }
  const lines = members.map(({ name, height }) => {
    const behind = named.includes(name) ? `${verified - height} behind` : 'removed since';
    return `${tick} ${name}: ${formatCount(height, 'block')}${height < verified ? `, ${behind}` : ''}`;
  });
  const all = members.length + missing.length;
  const whole = missing.length === 0 ? `all ${all}` : `${members.length} of ${all}`;
  const isShort = members.some(({ height, kept }) => height < verified || kept !== undefined);
  const where = isShort ? 'every orderer that has them' : whole;
  const text = [
    ...lines,
    ...missing.map((name) => `- ${name} did not answer`),
    `${tick} ${channel}: ${formatCount(verified, 'block')} verified from the bytes, the same on ${where}.`,
  ];
  const archived = Math.min(...members.map(({ kept = 0 }) => kept));
  if (archived > 0) {
    text.push(
      `- The first ${formatCount(archived, 'block')} were pruned on all members, and were read once from the archive.`,
    );
  }
  if (problem !== null) {
    text.push(`- ${certified} of them certified by a majority of the voters. ${problem}`);
  }
  return { json, text };
}

/**
 * Reports each orderer on which the channel has stopped, even if its blocks are valid. A full disk
 * is not reported, because it says nothing about the blocks.
 */
function stoppedOn(answers: readonly InfoAnswer[]): Finding[] {
  return answers.flatMap(({ orderer, info: { state, problem } }) =>
    state === 'stopped' && problem !== null && problem.code !== 'DISK_FULL'
      ? [{ member: orderer, number: null, message: `${problem.code}: ${problem.message}` }]
      : [],
  );
}

export async function verifyMembers(
  connection: Connection,
  input: Pick<Input, 'channel' | 'genesis' | 'state'>,
  { terminal }: Session,
): Promise<Result> {
  const { channel = '' } = input;
  const { client, cluster, timeoutMs } = connection;
  const orderers = cluster?.orderers.map(({ name }) => name) ?? [];
  const { answers } = await surveyChannel(connection, channel, orderers);
  if (answers.length === 0) {
    // Throws if no orderer has the channel.
    await client.channel(channel).info({ timeoutMs });
    throw unavailable('NOT_RUNNING', `No member of ${channel} answers; see "cairn status".`);
  }
  const pinned = input.genesis === undefined ? null : readGenesis(input.genesis).channelId;
  const { channelId, members, others } = membersOfLedger(answers, pinned);
  if (members.length === 0) genesisFor(input, channel, answers[0]?.info.channelId ?? '');
  const certified = client.channel(channel, { channelId, state: stateIn(input.state) });
  const light = await certified.light().catch((error: unknown) => {
    if (isStateError(error)) throw withStateFileName(error, input.state);
    return null;
  });
  const height = members[0]?.height ?? 0;
  const certifiedHeight = Math.min((await certificateOf(light)).height, height);
  const newest =
    certifiedHeight === 0 ? null : await certifiedBlock(certified, certifiedHeight - 1);
  const unverified = client.channel(channel, { verify: false, channelId });
  const audit = await withProgress(terminal, `verifying ${channel}`, height, (progress) =>
    auditMembers(unverified, members, progress, newest),
  );
  const findings = [...stoppedOn(answers), ...others, ...audit.findings];
  // Reusing the light client detects a different history that was presented during the audit.
  return membersResult(channel, { ...audit, findings }, answers, await certificateOf(light));
}

/**
 * Updates the light client. An orderer could serve an outdated configuration, so `problem` is null
 * only if a majority signed recently.
 */
export async function certificateOf(light: LightClient | null): Promise<Certificate> {
  let problem: string | null = null;
  try {
    await light?.update();
  } catch (error) {
    if (!(error instanceof CairnError) || error.code === 'FORKED') throw error;
    problem = error.message;
  }
  return { height: light?.checkpoint?.size ?? 0, problem };
}

async function certifiedBlock(
  channel: ChannelClient,
  number: number,
): Promise<CertifiedBlock | null> {
  try {
    return { number, hash: (await channel.block(number, { certified: true })).hash };
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    return error.code === 'VERIFICATION_FAILED' ? { number, hash: null } : null;
  }
}

async function verifyData(directory: string, { terminal }: Session): Promise<Result> {
  // Import lazily, so that other commands do not pay for loading LMDB.
  const { auditData } = await import('../verify/data.ts');
  let noteAtMs = performance.now() + 10_000;
  const { channels, findings } = await withProgress(terminal, 'verifying', 0, (progress) =>
    auditData(directory, progress, (done, total) => {
      if (performance.now() < noteAtMs) return;
      noteAtMs = performance.now() + 10_000;
      terminal.note(`  checking pages: ${Math.floor((100 * done) / total)}%`);
    }),
  );
  const json = { directory, channels, findings };
  if (findings.length > 0) {
    const whereOf = ({ channel }: { readonly channel: string | null }): string =>
      channel === null ? directory : `${channel} in ${directory}`;
    return { json, failure: failureOf(findings, whereOf) };
  }
  if (channels.length === 0) {
    return { json, failure: verificationFailed(`${directory} holds no channel to verify.`) };
  }
  const text = channels.map(({ channel, height, elsewhere }) => {
    const verified = `${tick} ${channel}: ${formatCount(height - elsewhere, 'block')} verified from the bytes on disk`;
    if (elsewhere === 0) return verified;
    return `${verified}, ${elsewhere} older ones by their hashes: their bytes are in an archive`;
  });
  return { json, text };
}

/** Returns the first way in which the receipt contradicts the block, or null. */
function receiptFault(receipt: Receipt, block: VerifiedBlock): string | null {
  if (block.hash !== receipt.blockHash) {
    return `block ${block.number} has the hash ${block.hash}, not ${receipt.blockHash}`;
  }
  if ((receipt.timestampMs ?? block.timestampMs) !== block.timestampMs) {
    return `the time of block ${block.number} is ${block.timestampMs}, not ${receipt.timestampMs}`;
  }
  const transaction = block.transactions[receipt.index];
  if (transaction === undefined) {
    return `block ${block.number} has only ${block.transactionCount} transactions`;
  }
  return transaction.id === receipt.id
    ? null
    : `the transaction at that place is ${transaction.id}`;
}

/** Reads the files before connecting, so that an invalid file is reported without a connection. */
async function verifyReceipt(path: string, input: Input, session: Session): Promise<Result> {
  const receipt = await readReceipt(path);
  const { id, channel, channelId, block: number, index } = receipt;
  const genesis = genesisFor(input, channel, channelId)?.bytes;
  const { fault, recovery } = await withConnection(input, session, async ({ client }) => {
    const reader = client.channel(channel, { channelId, ...(genesis && { genesis }) });
    const block = await blockOrNull(reader, number);
    if (block?.hash !== receipt.blockHash) {
      const recovery = await recoveryBelow(reader, number);
      if (recovery !== null) return { fault: null, recovery };
    }
    const found = block === null ? `there is no block ${number} yet` : receiptFault(receipt, block);
    if (found !== null || receipt.proof === undefined) return { fault: found, recovery: null };
    const first = genesis ?? (await reader.block(0)).bytes;
    return { fault: checkEmbeddedProof(receipt, first), recovery: null };
  });
  if (recovery !== null) {
    const message = `Block ${number} of the receipt of ${id} is lost: after a recovery, ${channel} continued from block ${recovery} and discarded the blocks from that number on. The receipt may have been valid until then. To order the transaction again, submit it with the same id: if it is in another block, it is not ordered twice.`;
    return { json: { receipt, valid: false, recovery }, failure: verificationFailed(message) };
  }
  const json = { receipt, valid: fault === null };
  return fault === null
    ? { json, text: `${tick} ${id} is transaction ${index} of block ${number} of ${channel}.` }
    : { json, failure: verificationFailed(`The receipt of ${id} is false: ${fault}.`) };
}

/** Rejects options that would be ignored, because the user would assume that they were verified. */
function rejectUnusedOptions(input: Input): void {
  const { channel, data, receipt, proof, evidence, archive, postgres } = input;
  const { state, signatures, witnesses } = input;
  const all = [channel, data, receipt, proof, evidence, archive, postgres];
  if (all.filter((each) => each !== undefined).length > 1) {
    throw usageError(
      'Specify only one of -c, --data, --receipt, --proof, --evidence, --archive and --postgres.',
    );
  }
  if (proof === undefined && (signatures ?? witnesses) !== undefined) {
    throw usageError('--signatures and --witnesses require --proof.');
  }
  if (state !== undefined && (channel ?? proof ?? evidence ?? archive ?? postgres) === undefined) {
    throw usageError('--state requires -c, --proof, --evidence, --archive or --postgres.');
  }
}

export const verifyCommand = defineCommand({
  name: 'verify',
  summary: 'Verify chains, data, receipts, proofs and genesis files',
  examples: [
    ['cairn verify -c mychannel', 'all members, compared byte by byte'],
    ['cairn verify --data .cairn/data/orderer3', 'a stopped orderer'],
    ['cairn verify --receipt receipt.json', 'check that a receipt is true'],
    [
      'cairn verify --proof payment-17.tlog-proof --genesis mychannel.genesis',
      'check offline that a transaction is in the channel',
    ],
    [
      'cairn verify --archive /archive --genesis mychannel.genesis',
      'an archive written by "cairn archive", by path or URL',
    ],
    [
      'cairn verify --postgres postgres://shop@127.0.0.1/shop --genesis mychannel.genesis',
      'the tables written by "cairn postgres"',
    ],
  ],
  schema,
  run: async (input, session) => {
    const { channel, data, receipt, proof, evidence, archive, postgres, genesis } = input;
    rejectUnusedOptions(input);
    if (proof !== undefined) return verifyProofFile(proof, input);
    if (evidence !== undefined) return verifyEvidenceFile(evidence, input);
    if (archive !== undefined) return await verifyArchiveAt(archive, input, session);
    if (postgres !== undefined) return await judgeTables(postgres, input, session);
    if (data !== undefined) return await verifyData(data, session);
    if (receipt !== undefined) return await verifyReceipt(receipt, input, session);
    const given = genesis === undefined ? null : readGenesis(genesis);
    if (channel !== undefined) {
      stateIn(input.state);
      return await withConnection(input, session, (connection) =>
        verifyMembers(connection, input, session),
      );
    }
    if (given !== null) {
      const { channel: name, channelId } = given;
      const text = `${tick} block 0 of ${name}, channel id ${channelId}`;
      return { json: { channel: name, channelId }, text };
    }
    throw usageError(
      'Choose what to verify: -c, --data, --receipt, --proof, --evidence, --archive, --postgres or --genesis.',
    );
  },
});
