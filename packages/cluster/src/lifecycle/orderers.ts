/** Adds an orderer to the cluster of this home, or removes one. Both can be repeated. */

import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { discoverOrderers } from '@cairn/client';
import { isName } from '@cairn/ledger';
import { refused, usageError } from '@cairn/toolkit';
import { describeAllChannels } from '../channels/administration.ts';
import type { Connection } from '../connection.ts';
import { requireClusterFile, writeClusterFile } from '../directory/cluster-file.ts';
import { generateMissingKeys, publicKeyOf, signingKeyOf } from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import { dataDirectoryOf, entryOf, writeOrdererFile } from '../directory/orderer-file.ts';
import {
  administratorName,
  type ClusterDirectory,
  clientName,
  natsServerName,
} from '../directory/paths.ts';
import { portsBeside } from '../directory/ports.ts';
import { runningProcess, stopProcess } from '../directory/processes.ts';
import { listUsers, writeNatsConfiguration } from '../directory/user-lists.ts';
import type { Observer } from '../observer.ts';
import { destroyOldKey, noteKept } from './old-keys.ts';
import { startOrderer } from './start.ts';
import { nameRule, reloadUsers, tellServer } from './users.ts';

/** Starts it if the cluster runs. It has no channel until it is made a member of one. */
export async function addOrderer(
  clusterDir: ClusterDirectory,
  { name, prefix }: { readonly name: string; readonly prefix: string },
) {
  await withFileLock(clusterDir, async () => {
    const before = requireClusterFile(clusterDir);
    requireOrdererName(clusterDir, name);
    generateMissingKeys(clusterDir, [name]);
    const present = before.orderers.find((each) => each.name === name);
    const entry = present ?? entryOf(clusterDir, name, await portsBeside(before));
    const orderers = [...before.orderers, ...(present === undefined ? [entry] : [])];
    const cluster = { ...before, orderers };
    writeOrdererFile(clusterDir, cluster, entry, prefix);
    writeNatsConfiguration(clusterDir, cluster, prefix);
    writeClusterFile(clusterDir, cluster);
  });
  // Without the NATS server of this home, the orderer is not started.
  const isRunning = runningProcess(clusterDir, natsServerName) !== null;
  if (isRunning) {
    await reloadUsers(clusterDir, { name, seedFile: clusterDir.loginSeed(name) });
    await startOrderer(clusterDir, name);
  }
  const key = signingKeyOf(clusterDir, name)!;
  return {
    name,
    key,
    configuration: clusterDir.ordererFile(name),
    usersFile: clusterDir.natsUsers,
    isRunning,
  };
}

function requireOrdererName(clusterDir: ClusterDirectory, name: string): void {
  if (!isName(name)) {
    throw usageError(`${JSON.stringify(name)} is not a valid name of an orderer: ${nameRule}.`);
  }
  const others = [administratorName, clientName, ...listUsers(clusterDir).map((user) => user.name)];
  if (others.includes(name))
    throw usageError(`The name ${name} belongs to a user: choose another.`);
}

/** The data is moved first, because only that can fail, and `cluster.json` is changed last. */
export async function removeOrderer(name: string, connection: Connection, observer: Observer) {
  const { clusterDir, client, subjects } = connection;
  for (const { channel } of await describeAllChannels(connection)) {
    const { config } = await client.channel(channel).configuration();
    if (![...config.members, ...config.nodes].some((each) => each.name === name)) continue;
    const remedy = `"cairn member remove ${name} -c ${channel}" removes it there`;
    throw refused(`${name} is a member of ${channel}: ${remedy}. Then repeat this command.`);
  }
  const running = await discoverOrderers(connection);
  if (runningProcess(clusterDir, name) === null && running.includes(name)) {
    throw refused(`${name} still runs, though not as a process of this cluster: stop it first.`);
  }
  await stopProcess(clusterDir, name);
  const seed = clusterDir.signingSeed(name);
  // An interrupted removal has destroyed it, or set it aside.
  const why = existsSync(seed) ? await destroyOldKey(publicKeyOf(seed), connection) : null;
  const kept = await withFileLock(clusterDir, () => {
    const present = requireClusterFile(clusterDir);
    const kept = setFilesAside(clusterDir, name);
    rmSync(clusterDir.signingKey(name), { force: true });
    const orderers = present.orderers.filter((each) => each.name !== name);
    writeNatsConfiguration(clusterDir, { ...present, orderers }, subjects.prefix);
    tellServer(clusterDir);
    writeClusterFile(clusterDir, { ...present, orderers });
    return kept;
  });
  if (why !== null) noteKept(observer, join(kept, basename(seed)), why);
  return { name, kept };
}

/** The first directory of this name, or with a number behind it, that has none of these files. */
function placeFor(directory: string, files: readonly string[]): string {
  for (let count = 1; ; count++) {
    const place = count === 1 ? directory : `${directory}-${count}`;
    if (files.some((file) => existsSync(join(place, file)))) continue;
    mkdirSync(place, { recursive: true, mode: 0o700 });
    return place;
  }
}

function setFilesAside(clusterDir: ClusterDirectory, name: string): string {
  const data = dataDirectoryOf(clusterDir, name);
  const files = [
    clusterDir.loginSeed(name),
    clusterDir.signingSeed(name),
    clusterDir.ordererFile(name),
    clusterDir.log(name),
  ].filter((path) => existsSync(path));
  const hasData = existsSync(data);
  const names = [...files.map((path) => basename(path)), ...(hasData ? ['data'] : [])];
  const directory = placeFor(clusterDir.removedOrderer(name), names);
  if (hasData) moveData(data, join(directory, 'data'));
  for (const path of files) renameSync(path, join(directory, basename(path)));
  return directory;
}

/** Not moved with the data: they belong to the file system, or to an earlier orderer. */
const staying = /^(?:lost\+found|removed(?:-\d+)?)$/;

/**
 * A data directory on a disk of its own stays there: its files move to `removed` inside it, and
 * `place` leads to them. So the next orderer of this name finds an empty directory.
 */
function moveData(data: string, place: string): void {
  if (lstatSync(data).isDirectory() && isMoved(data, place)) return;
  const files = readdirSync(data).filter((file) => !staying.test(file));
  const inside = placeFor(join(data, 'removed'), files);
  for (const file of files) renameSync(join(data, file), join(inside, file));
  symlinkSync(inside, place);
}

/** False if the directory is a mount, or lies on another disk than `place`. */
function isMoved(data: string, place: string): boolean {
  try {
    renameSync(data, place);
    return true;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (code === 'EBUSY' || code === 'EXDEV') return false;
    throw error;
  }
}
