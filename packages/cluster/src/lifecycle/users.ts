/** Adds and removes users. Their seeds and tokens are stored in the keys directory. */

import { createHash, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { isName } from '@cairn/ledger';
import { FileError, movePath, removeFile, syncPath } from '@cairn/platform/files';
import { readSeedFile } from '@cairn/settings';
import {
  describeFailure,
  finishInPlaceWrite,
  isBlankFile,
  notFound,
  refused,
  unavailable,
  until,
  usageError,
  writeSecret,
  writeShorterList,
} from '@cairn/toolkit';
import { CairnError, connectNatsBus, type UserAccess } from '@cairn/transport';
import {
  type ClusterFile,
  readClusterFile,
  requireClusterFile,
  requireOwnDirectory,
} from '../directory/cluster-file.ts';
import {
  generateMissingKeys,
  publicKeyOf,
  readKeyFile,
  replacedKeyWarning,
} from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import {
  administratorName,
  type ClusterDirectory,
  clientName,
  natsServerName,
} from '../directory/paths.ts';
import { prefixInEffect, requirePrefix } from '../directory/prefix.ts';
import { findProcess, runningProcess } from '../directory/processes.ts';
import {
  deleteNatsEntry,
  hasNatsEntry,
  listUsers,
  readHttpUsers,
  readUsers,
  type Save,
  writeHttpUsers,
  writeNatsConfiguration,
  writeUsers,
} from '../directory/user-lists.ts';

export interface UserSpec {
  readonly name: string;
  /** Defaults to the cluster's prefix. */
  readonly prefix?: string | undefined;
  readonly access: UserAccess;
}

/** Adds a NATS user. Updates the NATS configuration only if the directory contains a cluster. */
export function addUser(clusterDir: ClusterDirectory, spec: UserSpec) {
  const { name, access } = spec;
  requireUserName(name);
  return withFileLock(clusterDir, () => {
    const cluster = readClusterFile(clusterDir);
    requireUser(clusterDir, cluster, { name, kind: 'nats', access });
    const prefix = requirePrefix(clusterDir, cluster, spec.prefix);
    const before = readUsers(clusterDir);
    const generated = generateMissingKeys(clusterDir, [name]);
    const isKnown = before.some((other) => other.name === name);
    const [seedFile, signingSeedFile] = [clusterDir.loginSeed(name), clusterDir.signingSeed(name)];
    const { maySubmit, channels } = access;
    const user = {
      name,
      nkey: publicKeyOf(seedFile),
      access: { maySubmit, channels: channels && [...channels] },
    };
    const isNew = !before.some(({ nkey }) => nkey === user.nkey);
    const users = isNew ? [...before.filter((other) => other.name !== name), user] : before;
    if (isNew) writeUsers(clusterDir, users);
    if (cluster !== null) writeNatsConfiguration(clusterDir, cluster, prefix, users);
    const signingKey = publicKeyOf(signingSeedFile);
    return {
      ...user,
      prefix,
      seedFile,
      signingSeedFile,
      usersFile: clusterDir.natsUsers,
      signingKey,
      isNew,
      warnings: isKnown ? generated.map(replacedKeyWarning) : [],
    };
  });
}

const TOKEN_BYTES = 32;

/**
 * Adds a REST API user and generates a token. Orderers and gateways that read the user list accept
 * the token immediately.
 */
export function addHttpUser(
  clusterDir: ClusterDirectory,
  { name, access }: Omit<UserSpec, 'prefix'>,
) {
  requireUserName(name);
  return withFileLock(clusterDir, () => {
    requireUser(clusterDir, readClusterFile(clusterDir), { name, kind: 'http', access });
    const { tokensRequired, users } = readHttpUsers(clusterDir);
    const present = users.find((user) => user.name === name);
    const tokenFile = clusterDir.token(name);
    const isNew = present === undefined || !existsSync(tokenFile) || isBlankFile(tokenFile);
    if (isNew) {
      const token = randomBytes(TOKEN_BYTES).toString('base64url');
      writeSecret(tokenFile, `${token}\n`);
      const tokenSha256 = createHash('sha256').update(token).digest('hex');
      const { maySubmit, channels } = access;
      const others = users.filter((user) => user.name !== name);
      const added = { name, tokenSha256, maySubmit, channels: channels && [...channels] };
      writeHttpUsers(clusterDir, { tokensRequired: true, users: [...others, added] });
    }
    // Before the first user was added, callers needed no token.
    const isFirst = !tokensRequired;
    const warnings = isNew && present !== undefined ? [replacedKeyWarning(tokenFile)] : [];
    return { name, access, tokenFile, usersFile: clusterDir.httpUsers, isNew, isFirst, warnings };
  });
}

/**
 * Removes a user. The signing seed is kept under another name, because it may be a channel's only
 * writer. The user list is updated last, so that an interrupted removal can be rerun.
 *
 * A problem with one file must not leave the user with access. A damaged file is therefore only
 * reported in `warnings`, and a failed write is thrown only after all other steps have been tried.
 */
export async function removeUser(clusterDir: ClusterDirectory, name: string) {
  if (!existsSync(clusterDir.directory)) throw noSuchUser(clusterDir, name);
  const faults: Faults = { damage: [], failures: [] };
  const { damage, failures } = faults;
  const remove = () => {
    const http = tolerate(damage, () => readHttpUsers(clusterDir));
    if (!http?.users.some((user) => user.name === name)) {
      return removeNatsUser(clusterDir, name, faults);
    }
    tolerate(failures, () => removeFile(clusterDir.token(name)));
    const users = http.users.filter((user) => user.name !== name);
    writeHttpUsers(clusterDir, { ...http, users }, saveDespite(failures));
    const isLast = users.length === 0;
    return {
      kind: 'http' as const,
      isLast,
      seed: undefined,
      nats: undefined,
      signingKey: undefined,
    };
  };
  const finishWrite = (path: string) => tolerate(failures, () => finishInPlaceWrite(path));
  const { seed, nats, ...removed } = await withFileLock(clusterDir, remove, finishWrite);
  const warnings = damage.map((error) => describeFailure(error).message);
  const isCutOff = removed.kind === 'http' || natsServerOf(clusterDir) !== null;
  const canLogIn = isCutOff && seed !== undefined && nats !== undefined;
  if (canLogIn && (failures.length === 0 || !hasNatsEntry(clusterDir, name))) {
    await waitForReload(clusterDir, { name, seed, isWanted: false });
  }
  if (failures.length === 0) return { ...removed, warnings, isCutOff };
  const message = `${describeFailure(failures[0]).message} The removal is incomplete, so ${name} may keep or regain access. Fix the cause, and run the command again.`;
  throw new FileError(message, { cause: failures[0] });
}

interface Faults {
  /** Errors from reading files. */
  readonly damage: unknown[];
  /** Errors from changing files. */
  readonly failures: unknown[];
}

/**
 * Returns a `Save` that collects errors in `failures` instead of throwing them. It rewrites a list
 * even if the list is unchanged, because an earlier attempt may have failed to sync it.
 */
const saveDespite =
  (failures: unknown[]): Save =>
  (path, text, write) =>
    tolerate(failures, () => writeShorterList(path, text, write));

/** Returns undefined if `work` fails, and adds its error to `errors`. */
function tolerate<Result>(errors: unknown[], work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    errors.push(error);
    return undefined;
  }
}

function removeNatsUser(clusterDir: ClusterDirectory, name: string, { damage, failures }: Faults) {
  requireOwnDirectory(clusterDir);
  const save = saveDespite(failures);
  const users = tolerate(damage, () => readUsers(clusterDir)) ?? [];
  const others = users.filter((user) => user.name !== name);
  const isListed = others.length < users.length;
  const cluster = tolerate(damage, () => readClusterFile(clusterDir));
  const regenerate = (): boolean => {
    writeNatsConfiguration(
      clusterDir,
      cluster!,
      prefixInEffect(clusterDir, cluster!),
      others,
      save,
    );
    return failures.length === 0;
  };
  const isBuiltIn =
    [clientName, administratorName].includes(name) || existsSync(clusterDir.ordererFile(name));
  const isRevoked =
    (isListed && cluster && tolerate(damage, regenerate)) ||
    (!isBuiltIn && deleteNatsEntry(clusterDir, name, save));
  if (!isListed && !isRevoked) {
    // An earlier attempt may have removed the user, but failed to sync the change.
    for (const path of [clusterDir.users, clusterDir.httpUsers, clusterDir.natsUsers]) {
      if (existsSync(path)) for (const each of [path, dirname(path)]) syncPath(each);
    }
    throw damage[0] ?? noSuchUser(clusterDir, name);
  }
  // Throw if the configuration is empty, because a server that reloaded it would accept every
  // client.
  if (natsServerOf(clusterDir) !== null) {
    readKeyFile(clusterDir.natsConfiguration, 'Run "cairn down", and remove the user again.');
  }
  signalNatsReload(clusterDir);
  const readIfPresent = (path: string, read: (path: string) => string) =>
    existsSync(path) ? tolerate(damage, () => read(path)) : undefined;
  const [seedFile, signingSeed] = [clusterDir.loginSeed(name), clusterDir.signingSeed(name)];
  const seed = readIfPresent(seedFile, readSeedFile);
  const signingKey = readIfPresent(signingSeed, publicKeyOf);
  const kept = clusterDir.removedSigningSeed(signingKey ?? `${name}-${Date.now()}`);
  if (existsSync(signingSeed)) tolerate(failures, () => movePath(signingSeed, kept));
  tolerate(failures, () => removeFile(seedFile));
  if (isListed) writeUsers(clusterDir, others, save);
  return { kind: 'nats' as const, isLast: false, seed, nats: cluster?.nats, signingKey };
}

const noSuchUser = ({ directory }: ClusterDirectory, name: string) =>
  notFound(`There is no user "${name}" in ${directory}. Run "cairn user list" to see the users.`);

export function describeAccess({ maySubmit, channels }: UserAccess): string {
  const verb = maySubmit ? 'submit and read' : 'read';
  return `${verb} ${channels === null ? 'all channels' : channels.join(', ')}`;
}

export const nameRule = 'use a-z, 0-9 and -, begin with a letter, and avoid reserved words';

/** Matches the names that `cairn init` gives to orderers in a cluster of any size. */
const ORDERER_NAME = /^orderer[0-9]+$/;

/** Call this before locking, so that an invalid name does not leave a new directory behind. */
function requireUserName(name: string): void {
  if (!isName(name)) {
    throw usageError(`${JSON.stringify(name)} is not a valid user name: ${nameRule}.`);
  }
}

/**
 * Throws if the name belongs to an orderer, the built-in client, or a user with different access.
 */
function requireUser(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile | null,
  { name, kind, access }: Omit<UserSpec, 'prefix'> & { readonly kind: 'nats' | 'http' },
): void {
  const isOrderer =
    ORDERER_NAME.test(name) || cluster?.orderers.some((orderer) => orderer.name === name);
  if (name === clientName || isOrderer) {
    const whose = isOrderer ? 'an orderer' : "the cluster's built-in client";
    throw usageError(`The name ${name} belongs to ${whose}. Choose another name.`);
  }
  const present = listUsers(clusterDir).find((user) => user.name === name);
  if (present === undefined) return;
  if (present.kind === kind && describeAccess(present.access) === describeAccess(access)) return;
  const where = present.kind === 'nats' ? 'NATS' : 'the REST API';
  throw refused(
    `${name} already exists as a user of ${where} and may ${describeAccess(present.access)}. Choose another name, or run "cairn user remove ${name}" first.`,
  );
}

/**
 * Finds the NATS server even if its pid file is missing. The server must reload its configuration,
 * or a removed user would keep access.
 */
const natsServerOf = (clusterDir: ClusterDirectory) =>
  runningProcess(clusterDir, natsServerName) ?? findProcess(clusterDir, natsServerName);

/** Tells the cluster's NATS server to reload its users. Returns false if it is not running. */
export function signalNatsReload(clusterDir: ClusterDirectory): boolean {
  const server = natsServerOf(clusterDir);
  if (server !== null) process.kill(server.pid, 'SIGHUP');
  return server !== null;
}

/** Returns true once the NATS server accepts the user, or false if no server is running. */
export async function reloadUsers(
  clusterDir: ClusterDirectory,
  { name, seedFile }: { readonly name: string; readonly seedFile: string },
): Promise<boolean> {
  if (!signalNatsReload(clusterDir)) return false;
  await waitForReload(clusterDir, { name, seed: readSeedFile(seedFile), isWanted: true });
  return true;
}

interface Login {
  readonly name: string;
  readonly seed: string;
  readonly isWanted: boolean;
}

const RELOAD_TIMEOUT_MS = 30_000;

async function waitForReload(
  clusterDir: ClusterDirectory,
  { name, seed, isWanted }: Login,
): Promise<void> {
  const { nats } = requireClusterFile(clusterDir);
  const agrees = async () => ((await mayLogIn(nats, seed)) === isWanted ? true : null);
  if (await until(RELOAD_TIMEOUT_MS, agrees, { everyMs: 50 })) return;
  const fault = isWanted ? 'does not accept' : 'still accepts';
  const log = clusterDir.log(natsServerName);
  throw unavailable('START_FAILED', `The NATS server ${fault} the user ${name}. See ${log}.`);
}

/** Returns whether the server accepts the login, or null if it is too busy to respond. */
async function mayLogIn(server: string, nkeySeed: string): Promise<boolean | null> {
  const credentials = { kind: 'nkeySeed', nkeySeed } as const;
  try {
    const bus = await connectNatsBus({ servers: [server], credentials, name: 'cairn' });
    await bus.close();
    return true;
  } catch (error) {
    if (error instanceof CairnError && error.code === 'NOT_AUTHENTICATED') return false;
    if (error instanceof CairnError && error.code === 'NO_NATS') return null;
    throw error;
  }
}
