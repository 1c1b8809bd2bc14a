/** Adds an orderer to the local cluster or removes one. Both operations are idempotent. */

import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { discoverOrderers } from '@cairn/client/administration';
import {
  errnoOf,
  linkFile,
  makeDirectory,
  movePath,
  removeFile,
  writeFile,
} from '@cairn/platform/files';
import { describeFailure, rejected, usageError } from '@cairn/toolkit';
import {
  describeGaps,
  findStoredMemberships,
  type Inventory,
  takeInventory,
} from '../channels/inventory.ts';
import { roleOf } from '../channels/plan.ts';
import { findWithdrawnMemberships, requireChannelsOfOrderer } from '../channels/roles.ts';
import type { Connection } from '../connection.ts';
import { requireClusterFile, writeClusterFile } from '../directory/cluster-file.ts';
import { generateMissingKeys, generateSeed, publicKeyOf, signingKeyOf } from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import { buildOrdererEntry, dataDirectoryOf, writeOrdererFile } from '../directory/orderer-file.ts';
import { isBuiltInLogin, requireOwnPrefix } from '../directory/own-organization.ts';
import { type ClusterDirectory, consoleName, natsServerName } from '../directory/paths.ts';
import { chooseNextPorts } from '../directory/ports.ts';
import { prefixInEffect, resolveSubjectPrefix } from '../directory/prefix.ts';
import { runningProcess, stopProcess } from '../directory/processes.ts';
import { listUsers, writeNatsConfiguration } from '../directory/user-lists.ts';
import type { Observer } from '../observer.ts';
import { destroyOldKey, warnKeyKept, whyKeyIsNeeded } from './old-keys.ts';
import { startOrderer } from './start.ts';
import { reloadUsers, requireValidName, signalNatsReload } from './users.ts';

interface NewOrderer {
  readonly name: string;
  readonly prefix?: string | undefined;
  /** Set if the orderer's machine will generate its signing seed. */
  readonly hasRemoteSeed?: boolean;
}

/**
 * Adds an orderer and starts it if the cluster is running. The orderer serves no channel until it
 * is added as a member.
 */
export async function addOrderer(
  clusterDir: ClusterDirectory,
  { name, prefix: requested, hasRemoteSeed }: NewOrderer,
) {
  await withFileLock(clusterDir, async () => {
    const before = requireClusterFile(clusterDir);
    requireOrdererName(clusterDir, name);
    const prefix = resolveSubjectPrefix(clusterDir, before, requested);
    const present = before.orderers.find((each) => each.name === name);
    // Generate keys only for a new orderer. If an existing orderer has lost its key, report that
    // instead of replacing the key.
    if (hasRemoteSeed) generateSeed(clusterDir.loginSeed(name));
    else if (present === undefined) {
      generateMissingKeys(clusterDir, [name]);
      // The seed may move to the orderer's machine, and no genesis block has its key.
      writeFile(clusterDir.signingKey(name), `${signingKeyOf(clusterDir, name)}\n`);
    } else if (signingKeyOf(clusterDir, name) === null) publicKeyOf(clusterDir.signingSeed(name));
    const ports = await chooseNextPorts(before);
    writeOrdererFile(clusterDir, before, present ?? buildOrdererEntry(clusterDir, name, ports), {
      prefix,
    });
    // The entry's URL depends on whether the file has inherited HTTPS.
    const added = present === undefined ? [buildOrdererEntry(clusterDir, name, ports)] : [];
    const cluster = { ...before, orderers: [...before.orderers, ...added] };
    writeNatsConfiguration(clusterDir, cluster, prefix);
    writeClusterFile(clusterDir, cluster);
  });
  // Start the orderer only if the cluster's own NATS server is running.
  const isRunning = runningProcess(clusterDir, natsServerName) !== null;
  if (isRunning) {
    await reloadUsers(clusterDir, { name, seedFile: clusterDir.loginSeed(name) });
    await startOrderer(clusterDir, name);
  }
  const key = signingKeyOf(clusterDir, name);
  const configuration = clusterDir.ordererFile(name);
  return { name, key, configuration, usersFile: clusterDir.natsUsers, isRunning };
}

export function requireOrdererName(clusterDir: ClusterDirectory, name: string): void {
  requireValidName('orderer', name);
  // The orderer would share that process's log and pid file.
  if (name === consoleName || name === natsServerName) {
    throw usageError(`The name ${name} belongs to a process of the cluster. Choose another name.`);
  }
  requireOwnPrefix(clusterDir, name);
  if (isBuiltInLogin(clusterDir, name) || listUsers(clusterDir).some((user) => user.name === name))
    throw usageError(`The name ${name} belongs to a user. Choose another name.`);
}

/**
 * Stops an orderer on its machine, and destroys its key unless `whyNeeded` returns a reason. Returns
 * the location of its data, or null if the machine was left alone.
 */
export type RetireRemote = (
  whyNeeded: (key: string) => Promise<string | null>,
) => Promise<string | null>;

/**
 * Removes an orderer. Moves the data first, because only that step can fail, and updates
 * `cluster.json` last. `confirm` must throw unless the owner accepts the loss.
 */
export async function removeOrderer(
  name: string,
  connection: Connection,
  observer: Observer,
  confirm: (loss: string) => Promise<void>,
  retireRemote?: RetireRemote,
) {
  const { clusterDir } = connection;
  // Read before stopping the orderer, whose own replies rule out channels that have no leader.
  const inventory = await takeInventory(connection);
  const { states } = inventory;
  const [serving] = requireChannelsOfOrderer(name, states, clusterDir);
  if (serving !== undefined) {
    const { channel, config } = serving;
    if (roleOf(config, name) === undefined) {
      throw rejected(
        `${name} is leaving ${channel}, but keeps its vote until the new voters have joined and caught up. See "cairn status -c ${channel}" for the next step, then run this command again.`,
      );
    }
    const remedy = `Remove it from the channel with "cairn member remove ${name} -c ${channel}"`;
    throw rejected(`${name} is a member of ${channel}. ${remedy}, then run this command again.`);
  }
  const seed = clusterDir.signingSeed(name);
  const withdrawn =
    existsSync(seed) || retireRemote !== undefined
      ? await findWithdrawnMemberships(name, states, connection)
      : [];
  if (withdrawn.length > 0) {
    await confirm(
      `You have withdrawn from ${withdrawn.join(', ')}, where ${name} may still be a member. Its signing key will be destroyed permanently, so it can never resume, and its vote will be lost.`,
    );
  }
  const whyNeeded = (key: string) => whyKeyIsNeeded({ name, key }, inventory, connection);
  const remoteData = (await retireRemote?.(whyNeeded)) ?? null;
  const running = remoteData === null ? await discoverOrderers(connection, [name]) : [];
  if (runningProcess(clusterDir, name) === null && running.includes(name)) {
    throw rejected(
      `${name} is still running, but was not started from this cluster directory. Stop it first.`,
    );
  }
  await stopProcess(clusterDir, name);
  // An interrupted removal may already have destroyed or moved the seed.
  const hasSeed = existsSync(seed);
  const why = hasSeed ? await retireKey(name, inventory, connection) : null;
  const kept = await withFileLock(clusterDir, () => {
    const present = requireClusterFile(clusterDir);
    const kept = moveToRemoved(clusterDir, name);
    removeFile(clusterDir.signingKey(name));
    const orderers = present.orderers.filter((each) => each.name !== name);
    const cluster = { ...present, orderers };
    writeNatsConfiguration(clusterDir, cluster, prefixInEffect(clusterDir, present));
    signalNatsReload(clusterDir);
    writeClusterFile(clusterDir, cluster);
    return kept;
  });
  if (why !== null) warnKeyKept(observer, join(kept, basename(seed)), why);
  // The only seed of a remote orderer is on its machine, where the operator destroys it next.
  if (!hasSeed && remoteData === null && inventory.gaps.length > 0) {
    observer.onWarning(
      `Keep the signing key on the machine of ${name} for now, because ${describeGaps(inventory.gaps)}. If the key is already lost, no action is needed. See "Retire an orderer" in docs/operations/maintain.md.`,
    );
  }
  return { name, kept: remoteData ?? kept };
}

/** Destroys a stopped orderer's key. Returns null, or the reason why the key must be kept. */
async function retireKey(name: string, inventory: Inventory, connection: Connection) {
  const key = publicKeyOf(connection.clusterDir.signingSeed(name));
  try {
    const channels = await findStoredMemberships(name, connection);
    if (channels.length > 0) return `its data lists ${name} as a member of ${channels.join(', ')}`;
  } catch (error) {
    return `the data of ${name} is unreadable (${describeFailure(error).message})`;
  }
  return await destroyOldKey({ name, key }, inventory, connection);
}

/** Returns the first of `directory`, `directory-2`, and so on that contains none of the files. */
function findFreeDirectory(directory: string, files: readonly string[]): string {
  for (let count = 1; ; count++) {
    const destination = count === 1 ? directory : `${directory}-${count}`;
    if (files.some((file) => existsSync(join(destination, file)))) continue;
    makeDirectory(destination, 0o700);
    return destination;
  }
}

function moveToRemoved(clusterDir: ClusterDirectory, name: string): string {
  const data = dataDirectoryOf(clusterDir, name);
  const files = [
    clusterDir.loginSeed(name),
    clusterDir.signingSeed(name),
    clusterDir.ordererFile(name),
    clusterDir.log(name),
  ].filter((path) => existsSync(path));
  const hasData = existsSync(data);
  const names = [...files.map((path) => basename(path)), ...(hasData ? ['data'] : [])];
  const directory = findFreeDirectory(clusterDir.removedOrderer(name), names);
  if (hasData) moveData(data, join(directory, 'data'));
  for (const path of files) movePath(path, join(directory, basename(path)));
  return directory;
}

/**
 * Entries that are not moved with the data, because they belong to the file system or to an earlier
 * orderer.
 */
const UNMOVED_ENTRIES = /^(?:lost\+found|removed(?:-\d+)?)$/;

/**
 * Moves the data directory to `destination`. If the directory is on its own disk, its files move
 * into a `removed` subdirectory instead, and `destination` becomes a link to that. Either way, the
 * next orderer with this name starts without data.
 */
function moveData(data: string, destination: string): void {
  if (lstatSync(data).isDirectory() && tryRename(data, destination)) return;
  const files = readdirSync(data).filter((file) => !UNMOVED_ENTRIES.test(file));
  const inside = findFreeDirectory(join(data, 'removed'), files);
  for (const file of files) movePath(join(data, file), join(inside, file));
  linkFile(inside, destination, 'symbolic');
}

/**
 * Renames the directory. Returns false if it is a mount point or on a different disk than
 * `destination`.
 */
function tryRename(data: string, destination: string): boolean {
  try {
    movePath(data, destination);
    return true;
  } catch (error) {
    const code = errnoOf(error);
    if (code === 'EBUSY' || code === 'EXDEV') return false;
    throw error;
  }
}
