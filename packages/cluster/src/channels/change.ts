/**
 * Changes a channel's settings: signs the change locally, retries if a concurrent change wins, and
 * waits until all nodes have applied it. The orderers complete the change on their own, so the
 * command is safe to interrupt.
 */

import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient, Configuration, ConfigureOptions } from '@cairn/client';
import {
  type Approval,
  approversOf,
  approveSettings,
  asHash,
  type ChannelConfig,
  type ChannelSettings,
  decodeSeed,
  encodeKey,
  fromHex,
  isApprovalOf,
  LedgerError,
  nodeOf,
  orThrow,
  parseConfig,
  type Signer,
  sameSettings,
  settingsOf,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { writeOutput } from '@cairn/platform/files';
import { readSeedFile } from '@cairn/settings';
import { nullOnCairnError, until } from '@cairn/toolkit';
import { CairnError, cairnError, type Receipt } from '@cairn/transport';
import { organizationOf } from '../directory/own-organization.ts';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';
import type { Observer } from '../observer.ts';
import { type ChangeFile, formatChangeFile } from './change-file.ts';

/** Advice appended to an error that lists missing signatures. */
export const howToSign = 'Pass the seed files with --sign-with FILE,FILE';

export interface ChangeInput {
  /** Null if the command does not support writing its change to a file. */
  readonly out?: string | null | undefined;
  readonly signWith?: string | undefined;
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

export interface SentChange {
  readonly before: Configuration;
  readonly settings: ChannelSettings;
  /** Null for a dry run, or if there was nothing to change. */
  readonly receipt: Receipt | null;
  /** True if the settings were already in effect. This is not an error, so scripts can be rerun. */
  readonly isUnchanged: boolean;
  /** True for a dry run that passed every check up to the signatures, which it omitted. */
  readonly isUnsigned?: boolean;
  /** The file that was requested but not written, because there is nothing to change. */
  readonly unwritten?: string;
  /** The file that the change was written to, and the approvals in it. */
  readonly saved?: { readonly file: string; readonly approvals: readonly Approval[] };
}

/** Like `ChannelClient.configure`, but succeeds if the settings are already in effect. */
export async function configureIfChanged(
  channel: ChannelClient,
  settings: ChannelSettings,
  options: ConfigureOptions,
  clusterDir: ClusterDirectory,
): Promise<Pick<SentChange, 'receipt' | 'isUnchanged' | 'isUnsigned'>> {
  // Approvals do not cover `dryRun`, so another organization's server could apply them for real.
  const isUnsigned = options.dryRun === true && organizationOf(clusterDir) !== null;
  try {
    const sent = isUnsigned ? { ...options, approvals: [] } : options;
    const receipt = await channel.configure(settings, sent);
    // A removed channel may no longer serve the block, so the caller confirms a removal with each
    // member instead.
    if (receipt !== null && settings.removed !== true) {
      await verifyChangeReceipt(channel, settings, receipt);
    }
    return { receipt, isUnchanged: false };
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    if (isUnsigned && error.code === 'NOT_APPROVED')
      return { receipt: null, isUnchanged: false, isUnsigned };
    if (error.code !== 'NO_CHANGE') throw error;
    return { receipt: null, isUnchanged: true };
  }
}

/** Returns null only if an up-to-date orderer confirms that the block does not exist. */
export const blockOrNull = (channel: ChannelClient, number: number) =>
  channel.block(number).catch(nullOnCairnError('BLOCK_NOT_FOUND'));

/** Longer than an orderer takes to receive a committed block. */
const BLOCK_WAIT_MS = 5_000;

/**
 * Verifies the receipt against the signed block. Anything with an orderer's NATS login could forge
 * a reply, but only a member can sign the block.
 */
async function verifyChangeReceipt(
  channel: ChannelClient,
  settings: ChannelSettings,
  { id, block: number, blockHash }: Receipt,
): Promise<void> {
  const block = await until(BLOCK_WAIT_MS, () => blockOrNull(channel, number));
  if (block?.kind === 'config' && block.hash === blockHash) {
    const found = parseConfig(block.transactions[0]!.payload);
    if (!(found instanceof LedgerError) && sameSettings(found.config, settings)) return;
  }
  const message = `An orderer reported that the change is in block ${number} of ${channel.name}, but it is not. Run "cairn channel info -c ${channel.name}" to see the current settings.`;
  throw cairnError('FALSE_RECEIPT', { channel: channel.name, id, message });
}

/**
 * The maximum number of attempts. When commands conflict, only one change succeeds per attempt, so
 * this is also the number of commands that can run at the same time.
 */
const ATTEMPTS_MAX = 100;

export async function sendChange(
  channel: ChannelClient,
  change: (settings: ChannelSettings) => ChannelSettings,
  input: ChangeInput,
  clusterDir: ClusterDirectory,
): Promise<SentChange> {
  const { out, dryRun, force } = input;
  for (let attempt = 1; ; attempt++) {
    const before = await channel.configuration();
    const { settledBy } = before;
    const settings = change(settingsOf(before.config));
    const place = { channelId: channel.channelId!, settledBy };
    const signers = loadApprovers(input, clusterDir, before, settings);
    const approvals = signApprovals(signers, place, settings);
    // Forcing a stuck membership change resends the current settings, and needs signatures too.
    if (typeof out === 'string' && (force || !sameSettings(before.config, settings))) {
      writeOutput(out, formatChangeFile({ ...place, approvals, settings }));
      const saved = { file: out, approvals };
      return { before, settings, receipt: null, isUnchanged: false, saved };
    }
    try {
      const options = { settledBy, approvals, dryRun, force };
      const sent = await configureIfChanged(channel, settings, options, clusterDir);
      return { before, settings, ...sent, ...(typeof out === 'string' && { unwritten: out }) };
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      if (error.code === 'NOT_APPROVED') {
        const other = '--out change.yaml to write the change to a file for others to sign';
        const alone = out === null ? howToSign : `${howToSign}, or use ${other}`;
        // Organizations do not share their seeds.
        const isShared = out !== null && organizationOf(clusterDir) !== null;
        const message = `${error.message} ${isShared ? `Use ${other}` : alone}.`;
        throw cairnError('NOT_APPROVED', { channel: channel.name, message });
      }
      if (error.code !== 'CONFIG_STALE' || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

export function loadSigners(
  { signWith }: Pick<ChangeInput, 'signWith'>,
  clusterDir: ClusterDirectory,
): Signer[] {
  const own = clusterDir.signingSeed(administratorName);
  const paths = signWith?.split(',').map((path) => path.trim()) ?? (existsSync(own) ? [own] : []);
  return paths.map((path) => nodeCrypto.createSigner(orThrow(decodeSeed(readSeedFile(path)))));
}

export const keyOf = (signer: Signer): string => encodeKey(signer.publicKey);

export function loadApprovers(
  input: Pick<ChangeInput, 'signWith'>,
  clusterDir: ClusterDirectory,
  { config }: Pick<Configuration, 'config'>,
  settings: ChannelSettings,
): Signer[] {
  const keys = approversOf(config, settings);
  return loadSigners(input, clusterDir).filter((signer) => keys.includes(keyOf(signer)));
}

type ChangePlace = Pick<ChangeFile, 'channelId' | 'settledBy'>;

const hashesOf = ({ channelId, settledBy }: ChangePlace) => ({
  channelId: asHash(fromHex(channelId)),
  settledBy: asHash(fromHex(settledBy)),
});

/** Signs a change and returns the approvals in the order that a block requires. */
export const signApprovals = (
  signers: readonly Signer[],
  place: ChangePlace,
  settings: ChannelSettings,
): Approval[] =>
  signers
    .map((signer) => approveSettings(nodeCrypto, signer, hashesOf(place), settings))
    .sort(byKey);

export const findOutdatedApprovals = ({ approvals, settings, ...place }: ChangeFile): Approval[] =>
  approvals.filter((each) => !isApprovalOf(nodeCrypto, hashesOf(place), settings, each));

export const byKey = (left: Approval, right: Approval): number => (left.key < right.key ? -1 : 1);

/** Combines two lists of approvals. `added` wins if both have the same key. */
export function mergeApprovals(given: readonly Approval[], added: readonly Approval[]): Approval[] {
  return [...new Map([...given, ...added].map((each) => [each.key, each])).values()].sort(byKey);
}

const POLL_MS = 250;
/** Nodes usually apply a change within a second or two, so a wait this long is reported. */
const SLOW_NOTICE_MS = 20_000;

/**
 * Waits until the Raft configuration matches the settings: every member has joined with its role,
 * and removed members have left. `names` limits the wait to those orderers.
 */
export async function waitForMembership(
  channel: ChannelClient,
  observer: Observer,
  block: number,
  names?: readonly string[],
): Promise<void> {
  const { signal } = observer;
  const explain = (error: unknown): never => {
    if (!(error instanceof CairnError)) throw error;
    const message = `The change to ${channel.name} is in block ${block}, but it is unknown whether all members have applied it: ${error.message}`;
    throw cairnError(error.code, { channel: channel.name, message }, error);
  };
  let last = '';
  let noticeAtMs = performance.now() + SLOW_NOTICE_MS;
  for (;;) {
    const { config, block: newest } = await channel.configuration({ signal }).catch(explain);
    const waiting = pendingMembershipSteps(config, names);
    // The responding orderer may not have applied the change yet.
    if (waiting.length + config.outgoing.length === 0 && newest >= block) return;
    const progress = waiting.join('; ');
    if (progress !== last && progress !== '') observer.onProgress(`${channel.name}: ${progress}`);
    last = progress;
    if (performance.now() > noticeAtMs) {
      const why = `run "cairn status -c ${channel.name}" for details`;
      observer.onProgress(`${channel.name}: this is taking longer than usual; ${why}`);
      noticeAtMs = Number.POSITIVE_INFINITY;
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}

/** Describes what each orderer is still waiting for. Covers all orderers unless `given` is set. */
export function pendingMembershipSteps(config: ChannelConfig, given?: readonly string[]): string[] {
  const { members, nodes } = config;
  const known = new Set<string>([...members, ...nodes].map(({ name }) => name));
  const names = given?.filter((name) => known.has(name)) ?? [...known];
  return names.flatMap((name) => {
    const role = members.find((member) => member.name === name)?.role;
    const node = nodeOf(config, name);
    if (role === undefined) return [`${name} is leaving`];
    if (node === undefined) return [`waiting for ${name}`];
    if (node.votes === (role === 'voter')) return [];
    return [node.votes ? `${name} is giving up its vote` : `${name} is catching up`];
  });
}
