/**
 * `cairn init`: everything a local cluster needs before it runs. Keys and the operator's changes to
 * orderer files are kept; only what the options decide is updated.
 */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import {
  CommandError,
  clusterMismatch,
  readTextOrFail,
  writeFileAtomically,
  writeIfDifferent,
} from '@cairn/toolkit';
import { defaultSubjectPrefix, exitCodes } from '@cairn/transport';
import { requireAccess } from '../directory/access.ts';
import {
  channelFilesIn,
  holdsChannelFiles,
  readChannelFile,
  readChannelFiles,
} from '../directory/channel-file.ts';
import { type ClusterFile, readClusterFile, writeClusterFile } from '../directory/cluster-file.ts';
import { definitionText } from '../directory/first-release.ts';
import { isEdited, isRemovedHere, knownChannels, readGenesisConfig } from '../directory/genesis.ts';
import {
  generateMissingKeys,
  listAdministrators,
  makeSpareAdministrator,
} from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import { entryOf, writeOrdererFile } from '../directory/orderer-file.ts';
import { administratorName, type ClusterDirectory, clientName } from '../directory/paths.ts';
import {
  type ClusterPorts,
  choosePorts,
  type PortBases,
  requireFreePorts,
} from '../directory/ports.ts';
import { ensureHttpUsers, writeNatsConfiguration } from '../directory/user-lists.ts';

/** What the command line says of a cluster. Without a value, what its directory has is kept. */
export interface ClusterWish extends PortBases {
  readonly orderers?: number | undefined;
  readonly channelsDir?: string | undefined;
}

export interface InitReport {
  readonly cluster: ClusterFile;
  readonly keysMade: number;
  readonly channelsEdited: readonly string[];
  /** The seed of a second administrator, which belongs elsewhere; null if the cluster existed. */
  readonly spareAdministrator: string | null;
}

const ORDERERS_DEFAULT = 5;

/** `mustBeFree`: throws before a taken port is recorded, which the next `up` would want again. */
export const prepareCluster = (
  clusterDir: ClusterDirectory,
  wish: ClusterWish,
  { mustBeFree }: { readonly mustBeFree: boolean },
): Promise<InitReport> =>
  withFileLock(clusterDir, async () => {
    const present = readClusterFile(clusterDir);
    const ordererCount = wish.orderers ?? present?.orderers.length ?? ORDERERS_DEFAULT;
    const ports = await choosePorts(wish, ordererCount, present);
    if (mustBeFree) await requireFreePorts(ports);
    return initialise(clusterDir, {
      channelsDirectory: channelsDirectory(clusterDir, wish),
      ports,
    });
  });

/**
 * For a new cluster `./channels` if it holds definitions, otherwise the directory in the home.
 * Later the same directory, wherever the command is run.
 */
export function channelsDirectory(
  clusterDir: ClusterDirectory,
  { channelsDir }: ClusterWish,
): string {
  if (channelsDir !== undefined) return resolve(channelsDir);
  const usual = readClusterFile(clusterDir)?.channelsDirectory ?? resolve('channels');
  return holdsChannelFiles(usual) ? usual : clusterDir.channelsDirectory;
}

export interface InitOptions {
  readonly channelsDirectory: string;
  readonly ports: ClusterPorts;
}

export function initialise(clusterDir: ClusterDirectory, options: InitOptions): InitReport {
  const { ports, channelsDirectory } = options;
  if (existsSync(clusterDir.directory)) requireAccess(clusterDir.directory);
  const present = readClusterFile(clusterDir);
  const count = ports.orderers.length;
  if (present !== null && present.orderers.length !== count) {
    throw new CommandError(
      'CLUSTER_MISMATCH',
      exitCodes.usage,
      `${clusterDir.directory} was made for ${present.orderers.length} orderers, not ${count}; leave --orderers out or choose another --dir.`,
    );
  }
  const names =
    present?.orderers.map(({ name }) => name) ?? ports.orderers.map((_, i) => `orderer${i + 1}`);
  if (channelsDirectory === clusterDir.channelsDirectory) defineFirstChannel(clusterDir);
  const files = readChannelFiles(channelsDirectory).filter(
    ({ channel }) => !isRemovedHere(clusterDir, channel),
  );
  requireKeysOfMembers(clusterDir, names);
  const isNew = present === null && knownChannels(clusterDir).length === 0;
  const spareAdministrator = isNew ? makeSpareAdministrator(clusterDir) : null;
  const keysMade = generateMissingKeys(clusterDir, [...names, clientName, administratorName]);
  listAdministrators(clusterDir);
  const edited = files.filter((file) => isEdited(clusterDir, file, names));
  copyDefinitions(clusterDir, channelsDirectory);
  const channels = new Set([...knownChannels(clusterDir), ...files.map(({ channel }) => channel)]);
  const cluster = {
    nats: `nats://127.0.0.1:${ports.nats}`,
    console: `http://127.0.0.1:${ports.console}`,
    creds: clusterDir.loginSeed(clientName),
    orderers: names.map((name, i) => entryOf(clusterDir, name, ports.orderers[i]!)),
    channels: [...channels].sort(),
    // A cluster that began without definitions gets later ones from `./channels` of the directory where it was made.
    channelsDirectory:
      channelsDirectory === clusterDir.channelsDirectory
        ? (present?.channelsDirectory ?? resolve('channels'))
        : channelsDirectory,
  };
  writeNatsConfiguration(clusterDir, cluster, defaultSubjectPrefix);
  ensureHttpUsers(clusterDir);
  for (const orderer of cluster.orderers) writeOrdererFile(clusterDir, cluster, orderer);
  writeClusterFile(clusterDir, cluster);
  const channelsEdited = edited.map(({ channel }) => channel);
  return { cluster, keysMade, channelsEdited, spareAdministrator };
}

/**
 * A new key cannot replace the one that data belongs to. Other members run on machines of their
 * own, which have their seeds: their public keys are noted, so that none is made here.
 */
function requireKeysOfMembers(clusterDir: ClusterDirectory, names: readonly string[]): void {
  const keyless = names.filter(
    (name) => !existsSync(clusterDir.signingSeed(name)) && !existsSync(clusterDir.signingKey(name)),
  );
  const lost = keyless.find((name) => existsSync(join(clusterDir.data(name), 'data.mdb')));
  if (lost !== undefined) {
    throw clusterMismatch(
      `${clusterDir.signingSeed(lost)} is missing, and ${clusterDir.data(lost)} belongs to that key; restore it, or choose another --dir for a new cluster.`,
    );
  }
  for (const channel of keyless.length === 0 ? [] : knownChannels(clusterDir)) {
    const { members } = readGenesisConfig(clusterDir.genesis(channel));
    for (const { name, key } of members.filter((member) => keyless.includes(member.name))) {
      writeFileAtomically(clusterDir.signingKey(name), `${key}\n`);
    }
  }
}

/** Completes the directory, so that the channels can be created from a copy on another machine. */
function copyDefinitions(clusterDir: ClusterDirectory, directory: string): void {
  for (const path of channelFilesIn(directory)) {
    const { channel } = readChannelFile(path);
    writeIfDifferent(clusterDir.definition(channel), readTextOrFail(path));
  }
}

const firstChannel = 'mychannel';

function defineFirstChannel(clusterDir: ClusterDirectory): void {
  if (holdsChannelFiles(clusterDir.channelsDirectory)) return;
  const known = knownChannels(clusterDir);
  for (const channel of known) {
    const text = definitionText(readGenesisConfig(clusterDir.genesis(channel)));
    writeFileAtomically(clusterDir.definition(channel), text);
  }
  if (known.length > 0) return;
  writeFileAtomically(clusterDir.definition(firstChannel), `channel: ${firstChannel}\n`);
}
