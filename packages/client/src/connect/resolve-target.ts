/**
 * Resolves the NATS servers and the login, for both the library and the CLI. Each setting comes
 * from the first source that provides it:
 *
 *   context       option, CAIRN_CONTEXT, NATS_CONTEXT
 *   servers       option, CAIRN_NATS_URL, NATS_URL, context, cluster directory,
 *                 nats://127.0.0.1:4222
 *   credentials   option, CAIRN_CREDS, NATS_CREDS, CAIRN_NKEY, NATS_NKEY, context, server URL,
 *                 cluster directory
 *   certificates  option, CAIRN_NATS_TLS_*, NATS_CA, NATS_CERT and NATS_KEY, context,
 *                 cluster directory
 *   user          option, CAIRN_USER, the name of the seed file
 *
 * For its own servers, whether local or on machines, the cluster directory provides the seed of
 * `user` or of the default client. For other servers, it provides only the seed of `user`, if it has one.
 */

import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isName } from '@cairn/ledger';
import { trimmed, variableIn } from '@cairn/platform';
import {
  cairnError,
  inboxPrefixOf,
  type NatsCredentials,
  type NatsTls,
  withoutSecrets,
} from '@cairn/transport';
import type { ConnectOptions, Credentials } from '../options.ts';
import {
  type Environment,
  type LocalCluster,
  localClusterDirectory,
  readDeployment,
  readLocalCluster,
} from './local-cluster.ts';
import { invalid, type Login, loginAsText, loginInFile, loginInText } from './login.ts';
import { type NatsContext, readNatsContext, tlsWith } from './nats-context.ts';

export const SERVER_DEFAULT = 'nats://127.0.0.1:4222';

/** The environment variables for each option, in order of precedence. */
export const targetVariables = {
  servers: ['CAIRN_NATS_URL', 'NATS_URL'],
  creds: ['CAIRN_CREDS', 'NATS_CREDS'],
  nkey: ['CAIRN_NKEY', 'NATS_NKEY'],
  context: ['CAIRN_CONTEXT', 'NATS_CONTEXT'],
  user: ['CAIRN_USER'],
  caFile: ['CAIRN_NATS_TLS_CA_FILE', 'NATS_CA'],
  certFile: ['CAIRN_NATS_TLS_CERT_FILE', 'NATS_CERT'],
  keyFile: ['CAIRN_NATS_TLS_KEY_FILE', 'NATS_KEY'],
} as const;

/** A `servers` string may contain several addresses, separated by commas. */
export interface TargetOptions
  extends Pick<
    ConnectOptions,
    'servers' | 'credentials' | 'context' | 'user' | 'inboxPrefix' | 'tls'
  > {
  /** The cluster directory of the local cluster. Defaults to `localClusterDirectory`. */
  readonly directory?: string | undefined;
}

export interface ServerTarget {
  readonly servers: readonly string[];
  readonly credentials: NatsCredentials;
  /** The user token for request subjects, or null if the user is unknown. */
  readonly user: string | null;
  readonly inboxPrefix: string | undefined;
  readonly tls: NatsTls | undefined;
  /** The local cluster, if `servers` refers to it. */
  readonly cluster: LocalCluster | null;
  /** The option, variable, context or cluster that specified the servers. Null for the default. */
  readonly addressFrom: string | null;
  /** The file or context that provided the login. Null if it was passed inline or is absent. */
  readonly loginFrom: string | null;
}

export interface OptionNames {
  readonly servers: string;
  readonly credentials: string;
  readonly user: string;
}

/** Throws `CREDENTIALS_INVALID` for a bad file and `MALFORMED_REQUEST` for an invalid address. */
export function findTarget(
  options: TargetOptions,
  environment: Environment,
  optionNames: OptionNames,
): ServerTarget {
  const find = createSettingFinder(environment);
  const contextName = find('context', options.context);
  const context = contextName && readNatsContext(contextName.text, environment);
  const contextFrom = `the context ${contextName?.text}`;
  const folder = options.directory ?? localClusterDirectory(environment);
  const local = readLocalCluster(folder);
  const deployment = local && readDeployment(local);

  const address =
    find('servers', options.servers?.toString()) ??
    resolvedSettingOf(context?.servers() ?? null, contextFrom) ??
    resolvedSettingOf(deployment?.servers.join(',') || null, `the machines in ${folder}`) ??
    resolvedSettingOf(local?.nats ?? null, `the local cluster in ${folder}`);
  if (address === null && options.directory === undefined)
    rejectMissingClusterDirectory(environment);
  const servers = (address?.text ?? SERVER_DEFAULT).split(',').map(cleanPastedAddress);
  const wrong = servers.find((server) => !isServerAddress(server));
  if (wrong !== undefined) {
    const shown = JSON.stringify(withoutSecrets(wrong));
    const message = `${shown} is not the address of a NATS server, such as ${SERVER_DEFAULT}.`;
    throw cairnError('MALFORMED_REQUEST', { message });
  }
  const isLocal = local !== null && servers.every((server) => isSameServer(server, local.nats));
  const isDeployed = servers.every((server) =>
    deployment?.servers.some((own) => isSameServer(server, own)),
  );
  const deployedTls = isDeployed ? { caFile: deployment?.caFile } : undefined;

  const user = find('user', options.user)?.text ?? null;
  const login =
    loginIn(options.credentials, find, optionNames) ??
    loginOf(context, contextFrom) ??
    (local === null || servers.some(hasLogin)
      ? null
      : loginInClusterDirectory(local, user, isLocal || isDeployed));
  const name = user ?? login?.user ?? null;
  return {
    servers,
    credentials: login?.credentials ?? { kind: 'none' },
    user: name !== null && isName(name) ? name : null,
    inboxPrefix:
      options.inboxPrefix ??
      context?.inboxPrefix ??
      (name === null ? undefined : inboxPrefixOf(name)),
    tls: mergeTls([options.tls, tlsIn(find), context?.tls, deployedTls]),
    cluster: isLocal ? local : null,
    addressFrom: address === null ? null : (address.from ?? optionNames.servers),
    loginFrom: login?.from ?? null,
  };
}

/**
 * Returns whether `cairn up` is the way to start the cluster that the options select. The directory
 * of a deployment on other machines comes from `cairn init` too, but holds no orderer's data, and
 * `cairn up` would start a second set of orderers with the same keys.
 */
export function isLocalCluster(options: TargetOptions, environment: Environment): boolean {
  const find = createSettingFinder(environment);
  const servers = find('servers', options.servers?.toString())?.text.split(',');
  const hasAddress = servers !== undefined || find('context', options.context) !== null;
  try {
    const local = readLocalCluster(options.directory ?? localClusterDirectory(environment));
    if (local === null) return !hasAddress;
    if (readDeployment(local) !== null) return false;
    const files = readdirSync(local.folder);
    if (files.includes('data') || files.includes('logs'))
      return servers?.every((server) => isSameServer(server, local.nats)) ?? !hasAddress;
    // Nothing has run here, so a genesis block shows that the cluster runs on other machines.
    const channels = files.includes('channels') ? readdirSync(join(local.folder, 'channels')) : [];
    return !hasAddress && !channels.some((file) => file.endsWith('.genesis'));
  } catch {
    // The result only selects advice, so an unreadable directory must not fail the caller.
    return false;
  }
}

/** Takes each setting from the first source that has it. A certificate stays with its own key. */
function mergeTls(sources: readonly (NatsTls | undefined)[]): NatsTls | undefined {
  const given = sources.filter((source) => source !== undefined);
  if (given.length < 2) return given[0];
  const { caFile } = given.find((source) => source.caFile !== undefined) ?? {};
  const { certFile, keyFile } = given.find((source) => source.certFile ?? source.keyFile) ?? {};
  const { handshakeFirst } = given.find((source) => source.handshakeFirst !== undefined) ?? {};
  return { caFile, certFile, keyFile, handshakeFirst };
}

interface ResolvedSetting {
  readonly text: string;
  /** The variable, context or cluster that provided the value, or null for an option. */
  readonly from: string | null;
}

const resolvedSettingOf = (text: string | null, from: string): ResolvedSetting | null =>
  text === null ? null : { text, from };

/** Throws if CAIRN_DIR is set, because the default address would reach a different cluster. */
function rejectMissingClusterDirectory(environment: Environment): void {
  const folder = variableIn(environment, 'CAIRN_DIR');
  if (folder === undefined) return;
  const message = `There is no cluster in ${folder}, the directory set in CAIRN_DIR. Run "cairn up" to create a local cluster there, or set CAIRN_NATS_URL or \`servers\` to use another server.`;
  throw cairnError('NO_NATS', { message });
}

type SettingFinder = (
  option: keyof typeof targetVariables,
  given?: string,
) => ResolvedSetting | null;

/**
 * The CLI copies environment variables into options, so an option that equals its variable is
 * attributed to the variable.
 */
const createSettingFinder =
  (environment: Environment): SettingFinder =>
  (option, given) => {
    const name = targetVariables[option].find(
      (each) => variableIn(environment, each) !== undefined,
    );
    const value = name && variableIn(environment, name);
    const text = given ?? value;
    if (text === undefined) return null;
    return { text, from: text === value && name !== undefined ? name : null };
  };

function loginOf(context: NatsContext | null, from: string): Login | null {
  const login = context?.login() ?? null;
  return login && { ...login, from };
}

function loginIn(
  given: Credentials | undefined,
  find: SettingFinder,
  names: OptionNames,
): Login | null {
  if (typeof given === 'object') {
    const text = 'nkeySeed' in given ? given.nkeySeed : given.credsFile;
    return loginAsText(loginInText(text) ?? { kind: 'none' });
  }
  const path = given ?? find('creds')?.text ?? find('nkey')?.text;
  if (path === undefined) return null;
  if (!isName(path) || existsSync(path)) return loginInFile(path);
  throw invalid(
    `There is no file ${path}. To log in as a user of the local cluster, use ${names.user}.`,
  );
}

/**
 * Reads a login from the cluster directory, which stores every user's seed next to the default
 * client's seed. For another cluster's server, a seed is used only if the user was named explicitly,
 * because that server could misuse a login that was not meant for it.
 */
function loginInClusterDirectory(
  { folder, seedFile }: LocalCluster,
  user: string | null,
  isOwnServer: boolean,
): Login | null {
  if (user === null) return isOwnServer ? loginInFile(seedFile) : null;
  const path = join(dirname(seedFile), `${user}.nk`);
  if (existsSync(path)) return loginInFile(path);
  if (!isOwnServer) return null;
  throw invalid(`There is no user "${user}" in ${folder}. Add it with "cairn user add ${user}".`);
}

const tlsIn = (find: SettingFinder): NatsTls | undefined =>
  tlsWith({
    caFile: find('caFile')?.text,
    certFile: find('certFile')?.text,
    keyFile: find('keyFile')?.text,
  });

const DEFAULT_PORT = '4222';
/** Host names that reach a server on 127.0.0.1. */
const LOOPBACK = /^(localhost|127\.0\.0\.1|0\.0\.0\.0)$/;

/** Returns the normalized host and port, or null if the address is invalid. */
function hostAndPortOf(address: string): string | null {
  const bare = withoutSecrets(address.trim()).replace(/^(nats|tls):\/\//i, '');
  if (/[\s/](?!$)/.test(bare)) return null;
  try {
    // Parse as HTTP, so that forms such as 127.1 and LOCALHOST are normalized.
    const { hostname } = new URL(`http://${bare}`);
    const port = /:(\d+)\/?$/.exec(bare)?.[1] ?? DEFAULT_PORT;
    return `${LOOPBACK.test(hostname) ? 'localhost' : hostname}:${Number(port)}`;
  } catch {
    return null;
  }
}

/**
 * Strips characters that are often pasted along with an address: surrounding spaces, quotes and
 * brackets, and a sentence's final period. A period after a host name is kept, because it may be
 * part of the name.
 */
export function cleanPastedAddress(text: string): string {
  const [, address = '', end = ''] = /^["'`<(]*(.*?)(["'`>),;.]*)$/s.exec(trimmed(text)) ?? [];
  return end.startsWith('.') && /[a-z]$/i.test(address) ? `${address}.` : address;
}

export const isServerAddress = (text: string): boolean => hostAndPortOf(text) !== null;

export const isSameServer = (left: string, right: string): boolean =>
  isServerAddress(left) && hostAndPortOf(left) === hostAndPortOf(right);

/** Whether the address contains a login, as in `nats://user:password@host`. */
export const hasLogin = (address: string): boolean => address.includes('@');
