/**
 * A change of a channel's settings: signed on this machine, sent again if another change came
 * first, and followed to the last node. The orderers adapt by themselves, so the command can be
 * interrupted.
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
  type Hash,
  isApprovalOf,
  LedgerError,
  nodeOf,
  orThrow,
  parseConfig,
  type Signer,
  sameSettings,
  settingsOf,
  utf8,
} from '@cairn/ledger';
import { readSeedFile } from '@cairn/orderer/settings';
import { nodeCrypto } from '@cairn/platform';
import { until, writeOutputFile } from '@cairn/toolkit';
import { CairnError, cairnError, type Receipt } from '@cairn/transport';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';
import type { Observer } from '../observer.ts';
import { formatChangeFile } from './change-file.ts';

/** The end of a refusal that has named the missing signatures. */
export const howToSign = 'Name the files with their seeds: --sign-with FILE,FILE';

export interface ChangeInput {
  /** Null: the command cannot write its change to a file. */
  readonly out?: string | null | undefined;
  readonly signWith?: string | undefined;
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

export interface SentChange {
  readonly before: Configuration;
  readonly settings: ChannelSettings;
  /** Null for a dry run, and if there was nothing to change. */
  readonly receipt: Receipt | null;
  /** Whether the settings were in force already: no failure, because scripts repeat their steps. */
  readonly isUnchanged: boolean;
  readonly keptIn?: string;
}

/** As `ChannelClient.configure`, but settings that are already in force are no failure. */
export async function configureIfChanged(
  channel: ChannelClient,
  settings: ChannelSettings,
  options: ConfigureOptions,
): Promise<Pick<SentChange, 'receipt' | 'isUnchanged'>> {
  try {
    const receipt = await channel.configure(settings, options);
    // Its removal ends the channel, and the command asks every member about it.
    if (receipt !== null && settings.removed !== true) {
      await requireInForce(channel, settings, receipt);
    }
    return { receipt, isUnchanged: false };
  } catch (error) {
    if (!(error instanceof CairnError) || error.code !== 'NO_CHANGE') throw error;
    return { receipt: null, isUnchanged: true };
  }
}

/** Longer than an orderer takes to receive a committed block. */
const IN_FORCE_WITHIN_MS = 5_000;

/**
 * Another program with the login of an orderer can answer, but only a member can sign the block.
 */
async function requireInForce(
  channel: ChannelClient,
  settings: ChannelSettings,
  { id, block: number, blockHash }: Receipt,
): Promise<void> {
  const block = await until(IN_FORCE_WITHIN_MS, () =>
    channel.block(number).catch((error: unknown) => {
      if (error instanceof CairnError && error.code === 'BLOCK_NOT_FOUND') return null;
      throw error;
    }),
  );
  if (block?.kind === 'config' && block.hash === blockHash) {
    const found = parseConfig(block.transactions[0]!.payload);
    if (!(found instanceof LedgerError) && sameSettings(found.config, settings)) return;
  }
  throw cairnError('FALSE_RECEIPT', {
    channel: channel.name,
    id,
    message: `An orderer answers that the change is in block ${number} of ${channel.name}, which is not so: "cairn channel info -c ${channel.name}" shows the settings in force.`,
  });
}

/** As many as there may be commands at once: each time, the change of one is accepted. */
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
    const approvals = signApprovals(
      loadApprovers(input, clusterDir, before, settings),
      place,
      settings,
    );
    if (typeof out === 'string' && !sameSettings(before.config, settings)) {
      writeOutputFile(out, utf8(formatChangeFile({ ...place, approvals, settings })));
      return { before, settings, receipt: null, isUnchanged: false, keptIn: out };
    }
    try {
      const options = { settledBy, approvals, dryRun, force };
      return { before, settings, ...(await configureIfChanged(channel, settings, options)) };
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      if (error.code === 'NOT_APPROVED') {
        const other = ', or have others sign it: --out change.yaml writes it to a file';
        const message = `${error.message} ${howToSign}${out === null ? '' : other}.`;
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

interface ChangePlace {
  readonly channelId: string;
  readonly settledBy: string;
}

const hashOf = (hex: string): Hash => asHash(fromHex(hex));
const hashesOf = ({ channelId, settledBy }: ChangePlace) => ({
  channelId: hashOf(channelId),
  settledBy: hashOf(settledBy),
});

/** In the order in which a block holds them. */
export const signApprovals = (
  signers: readonly Signer[],
  place: ChangePlace,
  settings: ChannelSettings,
): Approval[] =>
  signers
    .map((signer) => approveSettings(nodeCrypto, signer, hashesOf(place), settings))
    .sort(byKey);

export const findOutdatedApprovals = (
  approvals: readonly Approval[],
  place: ChangePlace,
  settings: ChannelSettings,
): Approval[] =>
  approvals.filter((each) => !isApprovalOf(nodeCrypto, hashesOf(place), settings, each));

export const byKey = (left: Approval, right: Approval): number => (left.key < right.key ? -1 : 1);

const POLL_MS = 250;
/** Usually a change is followed within a second or two. */
const LONG_MS = 20_000;

/** Returns once every member has its node and vote, and others have left. `names`: only these. */
export async function waitForMembership(
  channel: ChannelClient,
  observer: Observer,
  block: number,
  names?: readonly string[],
): Promise<void> {
  const { signal } = observer;
  let last = '';
  let tellAtMs = performance.now() + LONG_MS;
  for (;;) {
    const { config, block: newest } = await channel
      .configuration({ signal })
      .catch((error: unknown) => {
        if (!(error instanceof CairnError)) throw error;
        const message = `The change of ${channel.name} is in block ${block}, but whether all follow it is not known: ${error.message}`;
        throw cairnError(error.code, { channel: channel.name, message }, error);
      });
    const waiting = pendingMembershipSteps(config, names);
    // The orderer that answers may not have applied the change yet.
    if (waiting.length + config.outgoing.length === 0 && newest >= block) return;
    const said = waiting.join('; ');
    if (said !== last && said !== '') observer.onProgress(`${channel.name}: ${said}`);
    last = said;
    if (performance.now() > tellAtMs) {
      const why = `"cairn status -c ${channel.name}" says why`;
      observer.onProgress(`${channel.name}: this takes long: ${why}`);
      tellAtMs = Number.POSITIVE_INFINITY;
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}

/** What these orderers lack, or who of them has not left yet, a few words for each. By default all. */
export function pendingMembershipSteps(config: ChannelConfig, given?: readonly string[]): string[] {
  const { members, nodes } = config;
  const known = new Set<string>([...members, ...nodes].map(({ name }) => name));
  const names = given?.filter((name) => known.has(name)) ?? [...known];
  return names.flatMap((name) => {
    const role = members.find((member) => member.name === name)?.role;
    const node = nodeOf(config, name);
    if (role === undefined) return [`${name} leaves`];
    if (node === undefined) return [`waiting for ${name}`];
    if (node.votes === (role === 'voter')) return [];
    return [node.votes ? `${name} gives up its vote` : `${name} receives the blocks`];
  });
}
