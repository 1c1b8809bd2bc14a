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
import { everyChannel } from '../channels/administration.ts';
import type { Connection } from '../connection.ts';
import { requireClusterFile, writeClusterFile } from '../directory/cluster-file.ts';
import { makeKeys, publicKeyOf, signingKeyOf } from '../directory/keys.ts';
import { changeFiles } from '../directory/lock.ts';
import { dataDirectoryOf, entryOf, writeOrdererFile } from '../directory/orderer-file.ts';
import { administratorName, clientName, type Home, natsServerName } from '../directory/paths.ts';
import { portsBeside } from '../directory/ports.ts';
import { endProcess, runningProcess } from '../directory/processes.ts';
import { listUsers, writeNatsConfiguration } from '../directory/user-lists.ts';
import type { Observer } from '../observer.ts';
import { destroyOldKey, noteKept } from './old-keys.ts';
import { startOrderer } from './start.ts';
import { nameRule, reloadUsers, tellServer } from './users.ts';

/** Starts it if the cluster runs. It has no channel until it is made a member of one. */
export async function addOrderer(
  home: Home,
  { name, prefix }: { readonly name: string; readonly prefix: string },
) {
  await changeFiles(home, async () => {
    const before = requireClusterFile(home);
    requireOrdererName(home, name);
    makeKeys(home, [name]);
    const present = before.orderers.find((each) => each.name === name);
    const entry = present ?? entryOf(home, name, await portsBeside(before));
    const orderers = [...before.orderers, ...(present === undefined ? [entry] : [])];
    const cluster = { ...before, orderers };
    writeOrdererFile(home, cluster, entry, prefix);
    writeNatsConfiguration(home, cluster, prefix);
    writeClusterFile(home, cluster);
  });
  // Without the NATS server of this home, the orderer is not started.
  const isRunning = runningProcess(home, natsServerName) !== null;
  if (isRunning) {
    await reloadUsers(home, { name, seedFile: home.loginSeed(name) });
    await startOrderer(home, name);
  }
  const key = signingKeyOf(home, name)!;
  return { name, key, configuration: home.ordererFile(name), usersFile: home.natsUsers, isRunning };
}

function requireOrdererName(home: Home, name: string): void {
  if (!isName(name)) {
    throw usageError(`${JSON.stringify(name)} is not a valid name of an orderer: ${nameRule}.`);
  }
  const others = [administratorName, clientName, ...listUsers(home).map((user) => user.name)];
  if (others.includes(name))
    throw usageError(`The name ${name} belongs to a user: choose another.`);
}

/** The data is moved first, because only that can fail, and `cluster.json` is changed last. */
export async function removeOrderer(name: string, connection: Connection, observer: Observer) {
  const { home, client, subjects } = connection;
  for (const { channel } of await everyChannel(connection)) {
    const { config } = await client.channel(channel).configuration();
    if (![...config.members, ...config.nodes].some((each) => each.name === name)) continue;
    const remedy = `"cairn member remove ${name} -c ${channel}" removes it there`;
    throw refused(`${name} is a member of ${channel}: ${remedy}. Then repeat this command.`);
  }
  const running = await discoverOrderers(connection);
  if (runningProcess(home, name) === null && running.includes(name)) {
    throw refused(`${name} still runs, though not as a process of this cluster: stop it first.`);
  }
  await endProcess(home, name);
  const seed = home.signingSeed(name);
  // An interrupted removal has destroyed it, or set it aside.
  const why = existsSync(seed) ? await destroyOldKey(publicKeyOf(seed), connection) : null;
  const kept = await changeFiles(home, () => {
    const present = requireClusterFile(home);
    const kept = setFilesAside(home, name);
    rmSync(home.signingKey(name), { force: true });
    const orderers = present.orderers.filter((each) => each.name !== name);
    writeNatsConfiguration(home, { ...present, orderers }, subjects.prefix);
    tellServer(home);
    writeClusterFile(home, { ...present, orderers });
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

function setFilesAside(home: Home, name: string): string {
  const data = dataDirectoryOf(home, name);
  const files = [
    home.loginSeed(name),
    home.signingSeed(name),
    home.ordererFile(name),
    home.log(name),
  ].filter((path) => existsSync(path));
  const hasData = existsSync(data);
  const names = [...files.map((path) => basename(path)), ...(hasData ? ['data'] : [])];
  const directory = placeFor(home.removedOrderer(name), names);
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
