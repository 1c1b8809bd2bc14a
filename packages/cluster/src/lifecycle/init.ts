/**
 * Creates everything that a local cluster needs before it runs, for `cairn init`. Keys and the
 * operator's edits to orderer files are preserved. Only settings that the options control are
 * updated.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { exitCodes } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import {
  CommandError,
  clusterMismatch,
  isBlankFile,
  readTextOrFail,
  usageError,
  writeIfDifferent,
} from '@cairn/toolkit';
import {
  isFromFirstRelease,
  predatesRoutePassword,
  reconstructDefinition,
} from '../compat/old-directories.ts';
import { requireAccess } from '../directory/access.ts';
import {
  type ChannelFile,
  channelFilesIn,
  hasChannelFiles,
  readChannelFile,
  readChannelFiles,
} from '../directory/channel-file.ts';
import { type ClusterFile, readClusterFile, writeClusterFile } from '../directory/cluster-file.ts';
import { isEdited, isRemovedHere, knownChannels, readGenesisConfig } from '../directory/genesis.ts';
import {
  administratorsOf,
  ensureControlsKey,
  generateMissingKeys,
  generateSeed,
  generateSpareAdministrator,
  recordAdministrators,
  replacedKeyWarning,
} from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import { hasMachines } from '../directory/machines-file.ts';
import { buildOrdererEntry, writeOrdererFile } from '../directory/orderer-file.ts';
import { builtInLogin, organizationOf } from '../directory/own-organization.ts';
import {
  administratorName,
  type ClusterDirectory,
  clientName,
  consoleName,
} from '../directory/paths.ts';
import {
  avoidBusyDefaults,
  type ClusterPorts,
  choosePorts,
  type PortBases,
  requireFreePorts,
} from '../directory/ports.ts';
import { choosePrefix } from '../directory/prefix.ts';
import { hasDataFile } from '../directory/stored-data.ts';
import {
  ensureHttpUsers,
  generateRoutePassword,
  writeNatsConfiguration,
} from '../directory/user-lists.ts';

/** The requested cluster layout. An omitted option keeps the directory's current value. */
export interface ClusterSpec extends PortBases {
  readonly orderers?: number | undefined;
  readonly channelsDir?: string | undefined;
  readonly prefix?: string | undefined;
  readonly organization?: string | undefined;
  /** Lets a new cluster use free ports if the default ones are in use. */
  readonly avoidsBusyDefaults?: boolean;
}

export interface InitReport {
  readonly cluster: ClusterFile;
  readonly keysMade: number;
  /** Describes replaced default ports, and the keys and lists that an existing directory lacked. */
  readonly warnings: readonly string[];
  readonly channelsEdited: readonly string[];
  /**
   * The path of the spare administrator seed, to be moved to a safe place. Null if the cluster
   * already existed.
   */
  readonly spareAdministrator: string | null;
}

const ORDERERS_DEFAULT = 5;

/**
 * Creates or updates the cluster directory. With `startsOrderers`, throws before recording a busy port,
 * which the next `cairn up` would otherwise try again.
 */
export const prepareCluster = (
  clusterDir: ClusterDirectory,
  spec: ClusterSpec,
  { startsOrderers, hasRemoteSeeds }: Pick<InitOptions, 'startsOrderers' | 'hasRemoteSeeds'>,
): Promise<InitReport> =>
  withFileLock(clusterDir, async () => {
    if (startsOrderers && hasMachines(clusterDir)) {
      throw clusterMismatch(
        `${clusterDir.directory} describes a deployment on machines. Run "cairn deploy", or choose another --dir for a local cluster.`,
      );
    }
    const present = readClusterFile(clusterDir);
    const organization = chooseOrganization(clusterDir, spec);
    const byDefault = organization === null ? ORDERERS_DEFAULT : 1;
    const ordererCount = spec.orderers ?? present?.orderers.length ?? byDefault;
    const { bases, warnings } =
      spec.avoidsBusyDefaults && present === null
        ? await avoidBusyDefaults(spec, ordererCount)
        : { bases: spec, warnings: [] };
    const ports = await choosePorts(bases, ordererCount, present);
    if (startsOrderers) await requireFreePorts(ports);
    if (organization !== null) {
      writeIfDifferent(clusterDir.ownOrganization, `${JSON.stringify({ name: organization })}\n`);
    }
    const directory = channelsDirectory(clusterDir, spec);
    const options = { channelsDirectory: directory, ports, prefix: spec.prefix, startsOrderers };
    const report = initialise(clusterDir, { ...options, hasRemoteSeeds });
    return { ...report, warnings: [...warnings, ...report.warnings] };
  });

/** Returns the directory's organization. The names of existing keys and logins cannot change. */
function chooseOrganization(clusterDir: ClusterDirectory, spec: ClusterSpec): string | null {
  const present = organizationOf(clusterDir);
  const { organization = present } = spec;
  const isUsed = present !== null || existsSync(clusterDir.keysDirectory);
  if (isUsed && organization !== present) {
    throw clusterMismatch(
      `${clusterDir.directory} belongs to ${present ?? 'a cluster with one owner'}, so it cannot be used for ${organization}. Choose another --dir.`,
    );
  }
  if (organization === null || spec.channelsDir === undefined) return organization;
  throw usageError(
    '--channels-dir is not for organizations, which create channels with "cairn channel create --out" and "cairn channel join".',
  );
}

/**
 * Returns the directory of channel definitions. A new cluster uses `./channels` if that contains
 * definitions, and otherwise its own directory. An existing cluster keeps its choice regardless of
 * the working directory.
 */
export function channelsDirectory(
  clusterDir: ClusterDirectory,
  { channelsDir }: ClusterSpec,
): string {
  if (channelsDir !== undefined) return resolve(channelsDir);
  const usual = readClusterFile(clusterDir)?.channelsDirectory ?? resolve('channels');
  return hasChannelFiles(usual) ? usual : clusterDir.channelsDirectory;
}

/** Reads a directory of definitions, except those that a removed channel left behind. */
export const currentDefinitions = (
  clusterDir: ClusterDirectory,
  directory: string,
): ChannelFile[] =>
  readChannelFiles(directory).filter(({ channel }) => !isRemovedHere(clusterDir, channel));

/** Throws if the next `cairn up` would reject a channel definition. */
export function checkDefinitions(clusterDir: ClusterDirectory, { orderers }: ClusterFile): void {
  const directory = channelsDirectory(clusterDir, {});
  if (organizationOf(clusterDir) !== null || !hasChannelFiles(directory)) return;
  const names = orderers.map(({ name }) => name);
  for (const file of currentDefinitions(clusterDir, directory)) isEdited(clusterDir, file, names);
}

export interface InitOptions {
  readonly channelsDirectory: string;
  readonly ports: ClusterPorts;
  readonly prefix?: string | undefined;
  /** Set if the orderers are about to run from this directory, as with `cairn up`. */
  readonly startsOrderers?: boolean | undefined;
  /** Set if each orderer's machine will generate its signing seed. */
  readonly hasRemoteSeeds?: boolean | undefined;
}

export function initialise(clusterDir: ClusterDirectory, options: InitOptions): InitReport {
  const { ports, channelsDirectory } = options;
  if (existsSync(clusterDir.directory)) requireAccess(clusterDir.directory);
  const present = readClusterFile(clusterDir);
  const count = ports.orderers.length;
  if (present !== null && present.orderers.length !== count) {
    const message = `${clusterDir.directory} was created with ${present.orderers.length} orderers, not ${count}. Omit --orderers or choose another --dir.`;
    throw new CommandError('CLUSTER_MISMATCH', exitCodes.usage, message);
  }
  const organization = organizationOf(clusterDir);
  const hasOneOwner = organization === null;
  const stem = hasOneOwner ? 'orderer' : `${organization}-`;
  const names =
    present?.orderers.map(({ name }) => name) ?? ports.orderers.map((_, i) => `${stem}${i + 1}`);
  const isOwnDirectory = channelsDirectory === clusterDir.channelsDirectory;
  if (hasOneOwner && isOwnDirectory) defineFirstChannel(clusterDir);
  const files = hasOneOwner ? currentDefinitions(clusterDir, channelsDirectory) : [];
  requireKeysOfMembers(clusterDir, names);
  const isNew = present === null && knownChannels(clusterDir).length === 0;
  const spareAdministrator = isNew && hasOneOwner ? generateSpareAdministrator(clusterDir) : null;
  const isFirstRelease = isFromFirstRelease(present);
  // An organization exports its keys before it has any machines.
  const hasRemoteSeeds = hasOneOwner && options.hasRemoteSeeds === true;
  const { generated, warnings } = ensureKeys(clusterDir, names, hasRemoteSeeds);
  if (options.startsOrderers && !hasOneOwner)
    generated.push(...replaceLostSeeds(clusterDir, names));
  const keys = generated.filter((path) => path !== clusterDir.natsRoutePassword);
  const replaced = predatesRoutePassword(clusterDir) ? keys : generated;
  if (!isNew && !isFirstRelease) warnings.push(...replaced.map(replacedKeyWarning));
  recordAdministrators(clusterDir);
  if (administratorsOf(clusterDir) === undefined) {
    warnings.push(
      `${clusterDir.spareAdministrator} is missing, so new channels get no administrators, and the administrator's NATS login alone can change them. Restore the file, or list "policies.admins" in each channel's definition.`,
    );
  }
  // A new channel's definition can be resolved only once the machines have reported their keys.
  const edited = files
    .filter(({ channel }) => !hasRemoteSeeds || existsSync(clusterDir.genesis(channel)))
    .filter((file) => isEdited(clusterDir, file, names));
  if (hasOneOwner) copyDefinitions(clusterDir, channelsDirectory);
  const channels = new Set([...knownChannels(clusterDir), ...files.map(({ channel }) => channel)]);
  const cluster = {
    nats: `nats://127.0.0.1:${ports.nats}`,
    console: `http://127.0.0.1:${ports.console}`,
    creds: clusterDir.loginSeed(builtInLogin(clusterDir, clientName)),
    orderers: names.map((name, i) => buildOrdererEntry(clusterDir, name, ports.orderers[i]!)),
    channels: [...channels].sort(),
    // A cluster created without definitions looks for later ones in `./channels`, relative to the
    // working directory at the time of creation.
    channelsDirectory: isOwnDirectory
      ? (present?.channelsDirectory ?? resolve('channels'))
      : channelsDirectory,
  };
  const prefix = choosePrefix(clusterDir, cluster, options.prefix, warnings);
  writeNatsConfiguration(clusterDir, cluster, prefix);
  warnings.push(...ensureHttpUsers(clusterDir, present !== null && !isFirstRelease));
  for (const orderer of cluster.orderers) {
    writeOrdererFile(clusterDir, cluster, orderer, { prefix, isFirstRelease });
  }
  writeClusterFile(clusterDir, cluster);
  const channelsEdited = edited.map(({ channel }) => channel);
  return { cluster, keysMade: keys.length, warnings, channelsEdited, spareAdministrator };
}

/**
 * Generates the missing keys, except signing keys that a channel may list: those of configured
 * orderers, and the administrator's. Such a seed is lost or kept elsewhere, and no channel would
 * accept a new key in its place.
 */
function ensureKeys(
  clusterDir: ClusterDirectory,
  orderers: readonly string[],
  hasRemoteSeeds: boolean,
) {
  const { administrators, spareAdministrator, controlsKey } = clusterDir;
  const login = clusterDir.loginSeed(builtInLogin(clusterDir, administratorName));
  const seed = clusterDir.signingSeed(administratorName);
  const isListed = existsSync(administrators) && !isBlankFile(administrators);
  const isInUse = existsSync(spareAdministrator) && knownChannels(clusterDir).length > 0;
  const isAbsent = !existsSync(seed) && (isListed || isInUse);
  const needsOnlyLogin = (name: string) =>
    hasRemoteSeeds || existsSync(clusterDir.ordererFile(name));
  const logins = orderers.filter(needsOnlyLogin).map(clusterDir.loginSeed);
  const others = [
    ...orderers.filter((name) => !needsOnlyLogin(name)),
    builtInLogin(clusterDir, clientName),
  ];
  const generated = [
    ...logins.filter((path) => generateSeed(path)),
    ...generateMissingKeys(clusterDir, others),
    ...(isAbsent ? [login] : [login, seed]).filter((path) => generateSeed(path)),
    ...(generateRoutePassword(clusterDir) ? [clusterDir.natsRoutePassword] : []),
  ];
  // A key that exists is validated now, so that `cairn up` fails before it starts anything.
  if (existsSync(controlsKey) || existsSync(clusterDir.log(consoleName))) {
    if (!existsSync(controlsKey)) generated.push(controlsKey);
    ensureControlsKey(clusterDir);
  }
  const warning = `The administrator's key ${seed} is missing. To change a channel, restore the file, or pass that key or the spare key with --sign-with.`;
  return { generated, warnings: isAbsent ? [warning] : [] };
}

/**
 * To replace an orderer that has lost both its seed and its data, an organization needs its own
 * servers to be running. An orderer cannot start without a seed, so it gets a new one. Returns the
 * paths of the new seeds.
 */
function replaceLostSeeds(clusterDir: ClusterDirectory, orderers: readonly string[]): string[] {
  const withoutData = orderers.filter((name) => !hasDataFile(clusterDir.data(name)));
  return withoutData.map(clusterDir.signingSeed).filter((path) => generateSeed(path));
}

/**
 * Throws if an orderer has data but no signing key, because a new key cannot be used with that
 * data. Other members without a seed run on their own machines. Their original public keys are
 * recorded for new channels, whose creation checks them against the running orderers.
 */
function requireKeysOfMembers(clusterDir: ClusterDirectory, names: readonly string[]): void {
  const keyless = names.filter(
    (name) => !existsSync(clusterDir.signingSeed(name)) && !existsSync(clusterDir.signingKey(name)),
  );
  const lost = keyless.find((name) => hasDataFile(clusterDir.data(name)));
  if (lost !== undefined) {
    throw clusterMismatch(
      `${clusterDir.signingSeed(lost)} is missing, but the data in ${clusterDir.data(lost)} belongs to that key. Restore the key, or choose another --dir for a new cluster.`,
    );
  }
  for (const channel of keyless.length === 0 ? [] : knownChannels(clusterDir)) {
    const { members } = readGenesisConfig(clusterDir.genesis(channel));
    for (const { name, key } of members.filter((member) => keyless.includes(member.name))) {
      writeFile(clusterDir.signingKey(name), `${key}\n`);
    }
  }
}

/**
 * Copies the definitions into the cluster directory, so that a copy of it on another machine can
 * create the channels.
 */
function copyDefinitions(clusterDir: ClusterDirectory, directory: string): void {
  for (const path of channelFilesIn(directory)) {
    const { channel } = readChannelFile(path);
    writeIfDifferent(clusterDir.definition(channel), readTextOrFail(path));
  }
}

const firstChannel = 'mychannel';

function defineFirstChannel(clusterDir: ClusterDirectory): void {
  if (hasChannelFiles(clusterDir.channelsDirectory)) return;
  const known = knownChannels(clusterDir);
  for (const name of known) {
    const config = readGenesisConfig(clusterDir.genesis(name));
    writeFile(clusterDir.definition(name), reconstructDefinition(config));
  }
  if (known.length > 0) return;
  writeFile(clusterDir.definition(firstChannel), `channel: ${firstChannel}\n`);
}
