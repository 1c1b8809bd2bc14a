/**
 * `cairn init`: everything a local cluster needs before it runs. Keys and the operator's changes to
 * orderer files are kept; only what the options decide is updated.
 */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import {
  CommandError,
  mismatch,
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
import { listAdministrators, makeKeys, makeSpareAdministrator } from '../directory/keys.ts';
import { changeFiles } from '../directory/lock.ts';
import { entryOf, writeOrdererFile } from '../directory/orderer-file.ts';
import { administratorName, clientName, type Home } from '../directory/paths.ts';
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
export const prepare = (
  home: Home,
  wish: ClusterWish,
  { mustBeFree }: { readonly mustBeFree: boolean },
): Promise<InitReport> =>
  changeFiles(home, async () => {
    const present = readClusterFile(home);
    const ordererCount = wish.orderers ?? present?.orderers.length ?? ORDERERS_DEFAULT;
    const ports = await choosePorts(wish, ordererCount, present);
    if (mustBeFree) await requireFreePorts(ports);
    return initialise(home, { channelsDirectory: channelsDirectory(home, wish), ports });
  });

/**
 * For a new cluster `./channels` if it holds definitions, otherwise the directory in the home.
 * Later the same directory, wherever the command is run.
 */
export function channelsDirectory(home: Home, { channelsDir }: ClusterWish): string {
  if (channelsDir !== undefined) return resolve(channelsDir);
  const usual = readClusterFile(home)?.channelsDirectory ?? resolve('channels');
  return holdsChannelFiles(usual) ? usual : home.channelsDirectory;
}

export interface InitOptions {
  readonly channelsDirectory: string;
  readonly ports: ClusterPorts;
}

export function initialise(home: Home, options: InitOptions): InitReport {
  const { ports, channelsDirectory } = options;
  if (existsSync(home.directory)) requireAccess(home.directory);
  const present = readClusterFile(home);
  const count = ports.orderers.length;
  if (present !== null && present.orderers.length !== count) {
    throw new CommandError(
      'CLUSTER_MISMATCH',
      exitCodes.usage,
      `${home.directory} was made for ${present.orderers.length} orderers, not ${count}; leave --orderers out or choose another --dir.`,
    );
  }
  const names =
    present?.orderers.map(({ name }) => name) ?? ports.orderers.map((_, i) => `orderer${i + 1}`);
  if (channelsDirectory === home.channelsDirectory) defineFirstChannel(home);
  const files = readChannelFiles(channelsDirectory).filter(
    ({ channel }) => !isRemovedHere(home, channel),
  );
  requireKeysOfMembers(home, names);
  const isNew = present === null && knownChannels(home).length === 0;
  const spareAdministrator = isNew ? makeSpareAdministrator(home) : null;
  const keysMade = makeKeys(home, [...names, clientName, administratorName]);
  listAdministrators(home);
  const edited = files.filter((file) => isEdited(home, file, names));
  copyDefinitions(home, channelsDirectory);
  const channels = new Set([...knownChannels(home), ...files.map(({ channel }) => channel)]);
  const cluster = {
    nats: `nats://127.0.0.1:${ports.nats}`,
    console: `http://127.0.0.1:${ports.console}`,
    creds: home.loginSeed(clientName),
    orderers: names.map((name, i) => entryOf(home, name, ports.orderers[i]!)),
    channels: [...channels].sort(),
    // A cluster that began without definitions gets later ones from `./channels` of the directory where it was made.
    channelsDirectory:
      channelsDirectory === home.channelsDirectory
        ? (present?.channelsDirectory ?? resolve('channels'))
        : channelsDirectory,
  };
  writeNatsConfiguration(home, cluster, defaultSubjectPrefix);
  ensureHttpUsers(home);
  for (const orderer of cluster.orderers) writeOrdererFile(home, cluster, orderer);
  writeClusterFile(home, cluster);
  const channelsEdited = edited.map(({ channel }) => channel);
  return { cluster, keysMade, channelsEdited, spareAdministrator };
}

/**
 * A new key cannot replace the one that data belongs to. Other members run on machines of their
 * own, which have their seeds: their public keys are noted, so that none is made here.
 */
function requireKeysOfMembers(home: Home, names: readonly string[]): void {
  const keyless = names.filter(
    (name) => !existsSync(home.signingSeed(name)) && !existsSync(home.signingKey(name)),
  );
  const lost = keyless.find((name) => existsSync(join(home.data(name), 'data.mdb')));
  if (lost !== undefined) {
    throw mismatch(
      `${home.signingSeed(lost)} is missing, and ${home.data(lost)} belongs to that key; restore it, or choose another --dir for a new cluster.`,
    );
  }
  for (const channel of keyless.length === 0 ? [] : knownChannels(home)) {
    const { members } = readGenesisConfig(home.genesis(channel));
    for (const { name, key } of members.filter((member) => keyless.includes(member.name))) {
      writeFileAtomically(home.signingKey(name), `${key}\n`);
    }
  }
}

/** Completes the directory, so that the channels can be created from a copy on another machine. */
function copyDefinitions(home: Home, directory: string): void {
  for (const path of channelFilesIn(directory)) {
    const { channel } = readChannelFile(path);
    writeIfDifferent(home.definition(channel), readTextOrFail(path));
  }
}

const firstChannel = 'mychannel';

function defineFirstChannel(home: Home): void {
  if (holdsChannelFiles(home.channelsDirectory)) return;
  const known = knownChannels(home);
  for (const channel of known) {
    const text = definitionText(readGenesisConfig(home.genesis(channel)));
    writeFileAtomically(home.definition(channel), text);
  }
  if (known.length > 0) return;
  writeFileAtomically(home.definition(firstChannel), `channel: ${firstChannel}\n`);
}
