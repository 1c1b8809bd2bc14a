/** Adds, rotates and removes users. Their seeds and tokens are stored in the keys directory. */

import { createHash, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { HttpToken } from '@cairn/gateway/settings';
import { isName } from '@cairn/ledger';
import { FileError, movePath, removeFile, syncPath } from '@cairn/platform/files';
import {
  describeFailure,
  finishInPlaceWrite,
  isBlankFile,
  notFound,
  readSeedFile,
  rejected,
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
import { recordUsersFile } from '../directory/orderer-file.ts';
import { isBuiltInLogin, requireOwnPrefix } from '../directory/own-organization.ts';
import { type ClusterDirectory, clientName, natsServerName } from '../directory/paths.ts';
import { prefixInEffect, resolveSubjectPrefix } from '../directory/prefix.ts';
import { findProcess, runningProcess } from '../directory/processes.ts';
import {
  type ClientUser,
  deleteNatsEntry,
  hasExpired,
  hasNatsEntry,
  listUsers,
  readHttpAccess,
  readHttpTokens,
  readHttpUsers,
  readUsers,
  type Save,
  writeHttpAccess,
  writeHttpTokens,
  writeHttpUsers,
  writeNatsConfiguration,
  writeUsers,
} from '../directory/user-lists.ts';

export interface UserSpec {
  readonly name: string;
  /** Defaults to the cluster's prefix. */
  readonly prefix?: string | undefined;
  readonly access: UserAccess;
  /** For a REST API token. By default, a token never expires. */
  readonly lifetimeMs?: number | undefined;
}

/** Adds a NATS user. Updates the NATS configuration only if the directory contains a cluster. */
export function addUser(clusterDir: ClusterDirectory, spec: UserSpec) {
  const { name, access } = spec;
  requireValidName('user', name);
  return withFileLock(clusterDir, () => {
    const cluster = readClusterFile(clusterDir);
    requireOwnPrefix(clusterDir, name);
    requireUser(clusterDir, cluster, { name, kind: 'nats', access });
    const prefix = resolveSubjectPrefix(clusterDir, cluster, spec.prefix);
    const before = readUsers(clusterDir);
    const generated = generateMissingKeys(clusterDir, [name]);
    const isKnown = before.some((other) => other.name === name);
    const [seedFile, signingSeedFile] = [clusterDir.loginSeed(name), clusterDir.signingSeed(name)];
    const user = { name, nkey: publicKeyOf(seedFile), access: storedAccess(access) };
    const isNew = !before.some(({ nkey }) => nkey === user.nkey);
    const users = isNew ? [...before.filter((other) => other.name !== name), user] : before;
    if (isNew) writeUsers(clusterDir, users);
    if (cluster !== null) writeNatsConfiguration(clusterDir, cluster, prefix, users);
    const files = { seedFile, signingSeedFile, usersFile: clusterDir.natsUsers };
    const warnings = isKnown ? generated.map(replacedKeyWarning) : [];
    return { ...user, prefix, ...files, signingKey: publicKeyOf(signingSeedFile), isNew, warnings };
  });
}

const TOKEN_BYTES = 32;

/**
 * Adds a REST API user and generates a token. Orderers and gateways that read the user list accept
 * the token immediately.
 */
export function addHttpUser(clusterDir: ClusterDirectory, spec: Omit<UserSpec, 'prefix'>) {
  const { name, access, lifetimeMs } = spec;
  requireValidName('user', name);
  return withFileLock(clusterDir, () => {
    const cluster = readClusterFile(clusterDir);
    requireUser(clusterDir, cluster, { name, kind: 'http', access });
    // Before the first user was added, callers needed no token.
    const isFirst = !readHttpUsers(clusterDir).tokensRequired;
    // Later users leave the files alone, because some orderers may be anonymous on purpose.
    if (isFirst) for (const each of cluster?.orderers ?? []) recordUsersFile(clusterDir, each.name);
    const tokens = readHttpTokens(clusterDir).filter((token) => token.name === name);
    const present = tokens.at(-1);
    const tokenFile = clusterDir.token(name);
    const isNew = present === undefined || !existsSync(tokenFile) || isBlankFile(tokenFile);
    let current = present;
    if (isNew) {
      const { token, entry } = generateToken(name, storedAccess(access), lifetimeMs);
      writeSecret(tokenFile, `${token}\n`);
      writeHttpTokens(clusterDir, name, [entry]);
      current = entry;
    } else if (!satisfiesLifetime(present, lifetimeMs)) {
      throw rejected(
        `${name} already exists, and its token ${describeExpiry(present)}. To replace the token, run "cairn user rotate ${name} --expires DURATION".`,
      );
    } else if (isFirst) writeHttpTokens(clusterDir, name, tokens);
    const warnings = isNew && present !== undefined ? [replacedKeyWarning(tokenFile)] : [];
    const [usersFile, expiresAt] = [clusterDir.httpUsers, current?.expiresAt];
    return { name, access, tokenFile, usersFile, expiresAt, isNew, isFirst, warnings };
  });
}

/** Repeating a command keeps its token, but only if the token cannot outlive the request. */
function satisfiesLifetime(token: Pick<HttpToken, 'expiresAt'>, lifetimeMs?: number): boolean {
  if (token.expiresAt === undefined || !lifetimeMs) return !token.expiresAt && !lifetimeMs;
  return !hasExpired(token) && Date.parse(token.expiresAt) <= Date.now() + lifetimeMs;
}

/** Gives a REST API user a new token. Its earlier tokens stay valid for at most `overlapMs`. */
export function rotateToken(
  clusterDir: ClusterDirectory,
  { name, lifetimeMs, overlapMs }: Pick<UserSpec, 'name' | 'lifetimeMs'> & { overlapMs: number },
) {
  if (!existsSync(clusterDir.directory)) throw noSuchUser(clusterDir, name);
  return withFileLock(clusterDir, () => {
    const tokens = readHttpTokens(clusterDir).filter((token) => token.name === name);
    const present = tokens.at(-1);
    if (present === undefined) {
      if (!readUsers(clusterDir).some((user) => user.name === name)) {
        throw noSuchUser(clusterDir, name);
      }
      throw rejected(`${name} is a NATS user, and only REST API tokens can be rotated.`);
    }
    if (!readHttpUsers(clusterDir).tokensRequired) {
      throw rejected(
        `Cannot rotate a token: "tokensRequired" is false in ${clusterDir.httpUsers}.`,
      );
    }
    if (present.expiresAt !== undefined && lifetimeMs === undefined) {
      throw usageError(
        `The token of ${name} ${describeExpiry(present)}, so the new token needs a lifetime too. Add --expires, such as --expires 90d.`,
      );
    }
    const endMs = Date.now() + overlapMs;
    const rotated = tokens
      .map((old) => {
        const isSooner = old.expiresAt !== undefined && Date.parse(old.expiresAt) < endMs;
        return isSooner ? old : { ...old, expiresAt: new Date(endMs).toISOString() };
      })
      .filter((old) => !hasExpired(old));
    const { token, entry } = generateToken(name, storedAccess(present), lifetimeMs);
    // An application may read the token file at any time, so the token must be accepted first.
    writeHttpTokens(clusterDir, name, [...rotated, entry]);
    const tokenFile = clusterDir.token(name);
    writeSecret(tokenFile, `${token}\n`);
    const rotatedExpireAt = rotated.map((old) => old.expiresAt);
    return { name, tokenFile, expiresAt: entry.expiresAt, rotatedExpireAt };
  });
}

function generateToken(name: string, access: ClientUser['access'], lifetimeMs?: number) {
  const token = randomBytes(TOKEN_BYTES).toString('base64url');
  const tokenSha256 = createHash('sha256').update(token).digest('hex');
  const expiresAt = lifetimeMs ? new Date(Date.now() + lifetimeMs).toISOString() : undefined;
  return { token, entry: { name, tokenSha256, ...access, expiresAt } };
}

const storedAccess = ({ maySubmit, channels, readChannels }: UserAccess): ClientUser['access'] => ({
  maySubmit,
  channels: channels && [...channels],
  ...(readChannels && { readChannels: [...readChannels] }),
});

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
    const http = collectErrorOf(damage, () => readHttpUsers(clusterDir));
    const access = collectErrorOf(damage, () => readHttpAccess(clusterDir));
    const tokens = [...(http?.users ?? []), ...(access?.users ?? [])];
    const isOther = (user: { readonly name: string }) => user.name !== name;
    if (tokens.every(isOther)) return removeNatsUser(clusterDir, name, faults);
    collectErrorOf(failures, () => removeFile(clusterDir.token(name)));
    const save = createTolerantSave(failures);
    if (access?.users.every(isOther) === false) {
      writeHttpAccess(clusterDir, { ...access, users: access.users.filter(isOther) }, save);
    }
    // A missing users file must stay missing, because its default content opens the API.
    if (http && existsSync(clusterDir.httpUsers)) {
      writeHttpUsers(clusterDir, { ...http, users: http.users.filter(isOther) }, save);
    }
    // The damaged file may hold another token of this user, which its repair would bring back.
    if (damage.length > 0) failures.push(damage[0]);
    const isLast = !tokens.some(isOther) && access?.issuers.length === 0;
    return { kind: 'http' as const, isLast, seed: undefined, signingKey: undefined };
  };
  const finishWrite = (path: string) => collectErrorOf(failures, () => finishInPlaceWrite(path));
  const { seed, ...removed } = await withFileLock(clusterDir, remove, finishWrite);
  const warnings = damage.map((error) => describeFailure(error).message);
  const isCutOff = removed.kind === 'http' || natsServerOf(clusterDir) !== null;
  const canLogIn = isCutOff && seed !== undefined;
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
const createTolerantSave =
  (failures: unknown[]): Save =>
  (path, text, write) =>
    collectErrorOf(failures, () => writeShorterList(path, text, write));

/** Returns undefined if `work` fails, and adds its error to `errors`. */
function collectErrorOf<Result>(errors: unknown[], work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    errors.push(error);
    return undefined;
  }
}

function removeNatsUser(clusterDir: ClusterDirectory, name: string, { damage, failures }: Faults) {
  requireOwnDirectory(clusterDir);
  const save = createTolerantSave(failures);
  const users = collectErrorOf(damage, () => readUsers(clusterDir)) ?? [];
  const others = users.filter((user) => user.name !== name);
  const isListed = others.length < users.length;
  const cluster = collectErrorOf(damage, () => readClusterFile(clusterDir));
  const regenerate = (): boolean => {
    const prefix = prefixInEffect(clusterDir, cluster!);
    writeNatsConfiguration(clusterDir, cluster!, prefix, others, save);
    return failures.length === 0;
  };
  const isBuiltIn =
    collectErrorOf(damage, () => isBuiltInLogin(clusterDir, name)) ||
    existsSync(clusterDir.ordererFile(name));
  const isRevoked =
    (isListed && cluster && collectErrorOf(damage, regenerate)) ||
    (!isBuiltIn && deleteNatsEntry(clusterDir, name, save));
  if (!isListed && !isRevoked) {
    // An earlier attempt may have removed the user, but failed to sync the change.
    const { httpUsers, httpAccess, natsUsers } = clusterDir;
    for (const path of [clusterDir.users, httpUsers, httpAccess, natsUsers]) {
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
    existsSync(path) ? collectErrorOf(damage, () => read(path)) : undefined;
  const [seedFile, signingSeed] = [clusterDir.loginSeed(name), clusterDir.signingSeed(name)];
  const seed = readIfPresent(seedFile, readSeedFile);
  const signingKey = readIfPresent(signingSeed, publicKeyOf);
  const kept = clusterDir.removedSigningSeed(signingKey ?? `${name}-${Date.now()}`);
  if (existsSync(signingSeed)) collectErrorOf(failures, () => movePath(signingSeed, kept));
  collectErrorOf(failures, () => removeFile(seedFile));
  if (isListed) writeUsers(clusterDir, others, save);
  // The seed is used to test the login, which needs the server's address from the cluster file.
  return { kind: 'nats' as const, isLast: false, seed: cluster ? seed : undefined, signingKey };
}

const noSuchUser = ({ directory }: ClusterDirectory, name: string) =>
  notFound(`There is no user "${name}" in ${directory}. Run "cairn user list" to see the users.`);

export function describeAccess({ maySubmit, channels, readChannels }: UserAccess): string {
  const verb = maySubmit ? 'submit and read' : 'read';
  const further = readChannels ? `, and only read ${readChannels.join(', ')}` : '';
  return `${verb} ${channels === null ? 'all channels' : channels.join(', ')}${further}`;
}

export function describeExpiry(token: Pick<HttpToken, 'expiresAt'>): string {
  if (token.expiresAt === undefined) return 'never expires';
  return `${hasExpired(token) ? 'expired' : 'expires'} at ${token.expiresAt}`;
}

/** Matches the names that `cairn init` gives to orderers in a cluster of any size. */
const ORDERER_NAME = /^orderer[0-9]+$/;

/** Call this before locking, so that an invalid name does not leave a new directory behind. */
export function requireValidName(kind: 'user' | 'orderer', name: string): void {
  if (isName(name)) return;
  const rule = 'use a-z, 0-9 and -, begin with a letter, and avoid reserved words';
  throw usageError(`${JSON.stringify(name)} is not a valid ${kind} name: ${rule}.`);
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
  if (isBuiltInLogin(clusterDir, name) || isOrderer) {
    const role = name.endsWith(clientName) ? 'client' : 'administrator';
    const whose = isOrderer ? 'an orderer' : `the cluster's built-in ${role}`;
    throw usageError(`The name ${name} belongs to ${whose}. Choose another name.`);
  }
  const present = listUsers(clusterDir).find((user) => user.name === name);
  if (present === undefined) return;
  if (present.kind === kind && describeAccess(present.access) === describeAccess(access)) return;
  const where = present.kind === 'nats' ? 'NATS' : 'the REST API';
  throw rejected(
    `${name} already exists as a user of ${where} and may ${describeAccess(present.access)}. Choose another name, or run "cairn user remove ${name}" first.`,
  );
}

/**
 * Finds the NATS server even if its pid file is missing. The server must reload its configuration,
 * or a removed user would keep access.
 */
export const natsServerOf = (clusterDir: ClusterDirectory) =>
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

const RELOAD_TIMEOUT_MS = 30_000;

interface Login {
  readonly name: string;
  readonly seed: string;
  readonly isWanted: boolean;
}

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
