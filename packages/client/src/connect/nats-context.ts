/**
 * Reads contexts of the `nats` CLI (`~/.config/nats/context/<name>.json`, ADR-21), so that an
 * application needs no further settings on a machine where that tool is configured.
 */

import { spawnSync } from 'node:child_process';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { parseEditedJson } from '@cairn/platform/edited-json';
import type { NatsCredentials, NatsTls } from '@cairn/transport';
import type { Environment } from './local-cluster.ts';
import {
  invalid,
  type Login,
  loginAsText,
  loginInFile,
  loginInText,
  readLoginFile,
} from './login.ts';

/** The supported fields. Unset fields are often written as "". */
const textFields = [
  'url',
  'token',
  'user',
  'password',
  'inbox_prefix',
  'nsc',
  'user_jwt',
  'user_seed',
];
const pathFields = ['creds', 'nkey', 'cert', 'key', 'ca'];

type Fields = Readonly<Partial<Record<string, string>>>;

/** The address and login are resolved lazily, because that may require running another program. */
export interface NatsContext {
  /** Returns null if the context does not specify a server. */
  servers(): string | null;
  login(): Login | null;
  readonly inboxPrefix: string | undefined;
  readonly tls: NatsTls | undefined;
}

/** Reads a context. This function and the context's methods throw `CREDENTIALS_INVALID`. */
export function readNatsContext(name: string, environment: Environment): NatsContext {
  const { HOME = homedir(), XDG_CONFIG_HOME = join(HOME, '.config') } = environment;
  const path = join(XDG_CONFIG_HOME, 'nats', 'context', `${name}.json`);
  const text = readLoginFile(path);
  try {
    const content = Object(parseEditedJson(text)) as Record<string, unknown>;
    const given = [...textFields, ...pathFields].flatMap((field) => {
      const value = content[field];
      if (value === undefined || value === null || value === '') return [];
      if (typeof value !== 'string') throw new TypeError(field);
      return [[field, pathFields.includes(field) ? value.replace(/^~(?=\/)/, HOME) : value]];
    });
    const isTlsFirst = content.tls_first === true || undefined;
    return contextWith(Object.fromEntries(given) as Fields, isTlsFirst, path, environment);
  } catch (error) {
    const fault = error instanceof SyntaxError ? `: it ${error.message}` : '';
    throw invalid(`${path} is not a context of the nats tool${fault}.`);
  }
}

function contextWith(
  fields: Fields,
  handshakeFirst: true | undefined,
  path: string,
  environment: Environment,
): NatsContext {
  const { ca, cert, key } = fields;
  let known: NscProfile | null = null;
  const store = fields.creds?.startsWith('nsc://') ? fields.creds : fields.nsc;
  const profile = (): NscProfile | null => {
    if (store !== undefined) known ??= readNscProfile(store, environment);
    return known;
  };
  return {
    servers: () => {
      if (fields.url !== undefined || store === undefined) return fields.url ?? null;
      const servers = profile()?.servers ?? '';
      if (servers !== '') return servers;
      throw invalid(`${path} has no "url", and ${store} does not specify a server.`);
    },
    login: () => loginOf(fields, profile, environment),
    inboxPrefix: fields.inbox_prefix,
    tls: tlsWith({ caFile: ca, certFile: cert, keyFile: key, handshakeFirst }),
  };
}

function loginOf(
  fields: Fields,
  profile: () => NscProfile | null,
  environment: Environment,
): Login | null {
  const { creds, nkey, nsc, token, user, password = '', user_jwt: jwt, user_seed: seed } = fields;
  const secret = (text: string): string => secretAt(text, environment) ?? text;
  if (creds?.startsWith('nsc://') || (creds === undefined && nsc !== undefined)) {
    return loginAt(profile()?.credsFile ?? '', environment);
  }
  if (creds !== undefined) return loginAt(creds, environment);
  if (jwt !== undefined) {
    const seedText = seed === undefined ? seedTextAt(nkey, environment) : secret(seed);
    return loginAsText(jwtLogin(secret(jwt), seedText));
  }
  if (nkey !== undefined) return loginAt(nkey, environment);
  if (token !== undefined) return loginAsText({ kind: 'token', token: secret(token) });
  if (user === undefined) return null;
  return loginAsText({ kind: 'password', user, password: secret(password) });
}

/** Reads a login from a file path or a secret reference, such as `env://NAME`. */
function loginAt(reference: string, environment: Environment): Login {
  const text = secretAt(reference, environment);
  if (text === null) return loginInFile(reference.replace(/^file:\/\//, ''));
  const credentials = loginInText(text);
  if (credentials !== null) return loginAsText(credentials);
  throw invalid(`${reference.slice(0, 20)} contains neither a seed (SU...) nor a .creds file.`);
}

function seedTextAt(reference: string | undefined, environment: Environment): string | null {
  if (reference === undefined) return null;
  return secretAt(reference, environment) ?? readLoginFile(reference.replace(/^file:\/\//, ''));
}

/** Without a seed, the JWT must be a bearer token, which requires no signature. */
function jwtLogin(jwt: string, seedText: string | null): NatsCredentials {
  if (seedText === null) return { kind: 'jwt', jwt: jwt.trim() };
  const block = (what: string, text: string): string =>
    `-----BEGIN ${what}-----\n${text.trim()}\n------END ${what}------\n`;
  const login = loginInText(block('NATS USER JWT', jwt) + block('USER NKEY SEED', seedText));
  if (login !== null) return login;
  throw invalid('The seed for "user_jwt" in the context is not a NATS user seed (SU...).');
}

/** Returns the TLS settings, or undefined if none are set. */
export const tlsWith = (files: NatsTls): NatsTls | undefined =>
  (files.caFile ?? files.certFile ?? files.handshakeFirst) ? files : undefined;

export interface NscProfile {
  /** A comma-separated list, which may be empty. */
  readonly servers: string;
  readonly credsFile: string;
}

const PROGRAM_TIMEOUT_MS = 60_000;

/** Runs a program and returns its stdout, which may hold secrets and is kept out of errors. */
function runProgram(program: string, words: readonly string[], environment: Environment): string {
  const options = { env: environment, encoding: 'utf8', timeout: PROGRAM_TIMEOUT_MS } as const;
  const { status, stdout, stderr, error } = spawnSync(program, words, options);
  if (status === 0) return stdout;
  const isMissing = (error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
  const reason = isMissing
    ? `there is no program ${program} in PATH`
    : `"${program} ${words.join(' ')}" failed: ${stderr?.trim() || error?.message || status}`;
  throw invalid(`The login of this context cannot be read: ${reason}.`);
}

/** The JSON that `nsc generate profile` prints. */
interface NscOutput {
  readonly user_creds?: unknown;
  readonly operator?: { readonly service?: unknown } | null;
}

/** Resolves an `nsc://operator/account/user` reference. Throws `CREDENTIALS_INVALID`. */
export function readNscProfile(reference: string, environment: Environment): NscProfile {
  const url = reference.startsWith('nsc://') ? reference : `nsc://${reference}`;
  const output = runProgram('nsc', ['generate', 'profile', url], environment);
  try {
    const { user_creds: credsFile, operator }: NscOutput = Object(parseEditedJson(output));
    if (typeof credsFile !== 'string' || credsFile === '') throw new TypeError('user_creds');
    return { credsFile, servers: [operator?.service ?? []].flat().join(',') };
  } catch {
    throw invalid(
      `nsc returned no .creds file for ${url}. Specify a user, as in nsc://operator/account/user.`,
    );
  }
}

/** Resolves a secret reference, or returns null for other input. Throws `CREDENTIALS_INVALID`. */
export function secretAt(reference: string, environment: Environment): string | null {
  const [, scheme, rest = ''] = /^(env:\/\/|op:\/\/|data:;base64,)(.*)$/s.exec(reference) ?? [];
  if (scheme === undefined) return null;
  if (scheme === 'op://') return runProgram('op', ['read', reference], environment);
  if (scheme !== 'env://') return Buffer.from(rest, 'base64').toString('utf8');
  const text = environment[rest];
  if (text !== undefined && text !== '') return text;
  throw invalid(`The variable ${rest}, which the context refers to, is not set.`);
}
