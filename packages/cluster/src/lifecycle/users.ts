/** Adds and removes users. Their seeds and tokens lie with the other keys. */
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, renameSync, rmSync } from 'node:fs';
import { isName } from '@cairn/ledger';
import { readSeedFile } from '@cairn/orderer/settings';
import { notFound, refused, unavailable, until, usageError, writeSecret } from '@cairn/toolkit';
import { CairnError, connectNatsBus, type UserAccess } from '@cairn/transport';
import {
  type ClusterFile,
  readClusterFile,
  requireClusterFile,
} from '../directory/cluster-file.ts';
import { makeKeys, publicKeyOf } from '../directory/keys.ts';
import { changeFiles } from '../directory/lock.ts';
import { clientName, type Home, natsServerName } from '../directory/paths.ts';
import { runningProcess } from '../directory/processes.ts';
import {
  listUsers,
  readHttpUsers,
  readUsers,
  writeHttpUsers,
  writeNatsConfiguration,
  writeUsers,
} from '../directory/user-lists.ts';

export interface UserWish {
  readonly name: string;
  readonly prefix: string;
  readonly access: UserAccess;
}

/** The NATS configuration is changed only if this home has a cluster. */
export function addUser(home: Home, { name, prefix, access }: UserWish) {
  requireUserName(name);
  return changeFiles(home, () => {
    const cluster = readClusterFile(home);
    requireUser(home, cluster, { name, kind: 'nats', access });
    const before = readUsers(home);
    makeKeys(home, [name]);
    const [seedFile, signingSeedFile] = [home.loginSeed(name), home.signingSeed(name)];
    const { maySubmit, channels } = access;
    const user = {
      name,
      nkey: publicKeyOf(seedFile),
      access: { maySubmit, channels: channels && [...channels] },
    };
    const isNew = !before.some(({ nkey }) => nkey === user.nkey);
    const users = isNew ? [...before.filter((other) => other.name !== name), user] : before;
    if (isNew) writeUsers(home, users);
    if (cluster !== null) writeNatsConfiguration(home, cluster, prefix, users);
    const signingKey = publicKeyOf(signingSeedFile);
    return { ...user, seedFile, signingSeedFile, usersFile: home.natsUsers, signingKey, isNew };
  });
}

const TOKEN_BYTES = 32;

/** Makes the user's token. Orderers and gateways that have the file accept it at once. */
export function addHttpUser(home: Home, { name, access }: Omit<UserWish, 'prefix'>) {
  requireUserName(name);
  return changeFiles(home, () => {
    requireUser(home, readClusterFile(home), { name, kind: 'http', access });
    const { tokensRequired, users } = readHttpUsers(home);
    const present = users.find((user) => user.name === name);
    const tokenFile = home.token(name);
    const isNew = present === undefined || !existsSync(tokenFile);
    if (isNew) {
      const token = randomBytes(TOKEN_BYTES).toString('base64url');
      writeSecret(tokenFile, `${token}\n`);
      const tokenSha256 = createHash('sha256').update(token).digest('hex');
      const { maySubmit, channels } = access;
      const others = users.filter((user) => user.name !== name);
      const added = { name, tokenSha256, maySubmit, channels: channels && [...channels] };
      writeHttpUsers(home, { tokensRequired: true, users: [...others, added] });
    }
    // Until now callers needed no token.
    const isFirst = !tokensRequired;
    return { name, access, tokenFile, usersFile: home.httpUsers, isNew, isFirst };
  });
}

/**
 * The signing seed is set aside, because a channel may take nothing but its signature. The list is changed last, so that an
 * interrupted removal can be repeated.
 */
export async function removeUser(home: Home, { name, prefix }: Omit<UserWish, 'access'>) {
  if (!existsSync(home.directory)) throw noSuchUser(home, name);
  const { seed, ...removed } = await changeFiles(home, () => {
    const { tokensRequired, users } = readHttpUsers(home);
    const others = users.filter((user) => user.name !== name);
    if (others.length === users.length) return removeNatsUser(home, name, prefix);
    rmSync(home.token(name), { force: true });
    writeHttpUsers(home, { tokensRequired, users: others });
    return { kind: 'http' as const, seed: null, signingKey: undefined };
  });
  if (removed.kind === 'http') return { ...removed, isCutOff: true };
  const isRunning = runningProcess(home, natsServerName) !== null;
  if (isRunning && seed !== null) await untilServerAgrees(home, { name, seed, isWanted: false });
  return { ...removed, isCutOff: isRunning };
}

function removeNatsUser(home: Home, name: string, prefix: string) {
  const users = readUsers(home);
  const others = users.filter((user) => user.name !== name);
  if (others.length === users.length) throw noSuchUser(home, name);
  const cluster = readClusterFile(home);
  if (cluster !== null) writeNatsConfiguration(home, cluster, prefix, others);
  tellServer(home);
  const seedFile = home.loginSeed(name);
  const seed = existsSync(seedFile) ? readSeedFile(seedFile) : null;
  const signingSeed = home.signingSeed(name);
  const signingKey = existsSync(signingSeed) ? publicKeyOf(signingSeed) : undefined;
  if (signingKey !== undefined) renameSync(signingSeed, home.removedSigningSeed(signingKey));
  rmSync(seedFile, { force: true });
  writeUsers(home, others);
  return { kind: 'nats' as const, seed, signingKey };
}

const noSuchUser = ({ directory }: Home, name: string) =>
  notFound(`There is no user "${name}" in ${directory}; "cairn user list" lists the users.`);

export function accessText({ maySubmit, channels }: UserAccess): string {
  const verb = maySubmit ? 'submit and read' : 'read';
  return `${verb} ${channels === null ? 'all channels' : channels.join(', ')}`;
}

export const nameRule = 'use a-z, 0-9 and -, begin with a letter, and avoid reserved words';

/** Names that `cairn init` gives to orderers, now or in a larger cluster. */
const ORDERER_NAME = /^orderer[0-9]+$/;

/** Before anything is locked: a mistake must leave no directory behind. */
function requireUserName(name: string): void {
  if (!isName(name)) {
    throw usageError(`${JSON.stringify(name)} is not a valid user name: ${nameRule}.`);
  }
}

/** Throws if the name belongs to another one. */
function requireUser(
  home: Home,
  cluster: ClusterFile | null,
  { name, kind, access }: Omit<UserWish, 'prefix'> & { readonly kind: 'nats' | 'http' },
): void {
  const isOrderer =
    ORDERER_NAME.test(name) || cluster?.orderers.some((orderer) => orderer.name === name);
  if (name === clientName || isOrderer) {
    const whose = isOrderer ? 'an orderer' : "the cluster's own client";
    throw usageError(`The name ${name} belongs to ${whose}: choose another one.`);
  }
  const present = listUsers(home).find((user) => user.name === name);
  if (present === undefined) return;
  if (present.kind === kind && accessText(present.access) === accessText(access)) return;
  const where = present.kind === 'nats' ? 'NATS' : 'the REST API';
  throw refused(
    `${name} exists as a user of ${where}, and may ${accessText(present.access)}: choose another name, or "cairn user remove ${name}" first.`,
  );
}

/** Makes the NATS server of this home read its users again. False if none runs. */
export function tellServer(home: Home): boolean {
  const server = runningProcess(home, natsServerName);
  if (server !== null) process.kill(server.pid, 'SIGHUP');
  return server !== null;
}

/** Returns true once the running NATS server accepts the user, and false if no server runs. */
export async function reloadUsers(
  home: Home,
  { name, seedFile }: { readonly name: string; readonly seedFile: string },
): Promise<boolean> {
  if (!tellServer(home)) return false;
  await untilServerAgrees(home, { name, seed: readSeedFile(seedFile), isWanted: true });
  return true;
}

interface Login {
  readonly name: string;
  readonly seed: string;
  readonly isWanted: boolean;
}

const RELOAD_TIMEOUT_MS = 30_000;

async function untilServerAgrees(home: Home, { name, seed, isWanted }: Login): Promise<void> {
  const { nats } = requireClusterFile(home);
  const agrees = async () => ((await mayLogIn(nats, seed)) === isWanted ? true : null);
  if (await until(RELOAD_TIMEOUT_MS, agrees, { everyMs: 50 })) return;
  const fault = isWanted ? 'does not know' : 'still knows';
  const log = home.log(natsServerName);
  throw unavailable('START_FAILED', `The NATS server ${fault} ${name}; see ${log}.`);
}

/** Null: the server is too busy to answer. */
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
