/**
 * Loads an orderer's configuration from its YAML file, `CAIRN_*` variables and defaults (see
 * `config-schema.ts`).
 *
 * The result is complete and validated: required files exist, and no other user can read a seed.
 * Relative paths are resolved against the configuration file's directory, so that the directory can
 * be moved. Each error names the file and the key, and has exit code 2.
 */
import { constants } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { defaultUsersFileIn } from '@cairn/gateway/settings';
import { type Environment, readTextFile, TextError, variableIn } from '@cairn/platform';
import { accessErrorOf, FileError, resolveLinks } from '@cairn/platform/files';
import {
  parseYaml,
  parseYamlFile,
  readCredsFile,
  readSeedFile,
  type SettingOverrides,
  SettingsError,
} from '@cairn/toolkit';
import type { NatsCredentials } from '@cairn/transport';
import {
  type OrdererConfig,
  ordererFileSchema,
  ordererSettings,
  type Setting,
} from './config-schema.ts';

export * from './config-schema.ts';

type PlainObject = Record<string, unknown>;

function isPlainObject(value: unknown): value is PlainObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function readText(path: string): string {
  try {
    return readTextFile(path);
  } catch (error) {
    if (error instanceof TextError) throw new SettingsError('CONFIG_INVALID', error.message);
    if (error instanceof FileError) throw new SettingsError('CONFIG_NOT_FOUND', error.message);
    const reason =
      (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'does not exist' : 'cannot be read';
    throw new SettingsError('CONFIG_NOT_FOUND', `The configuration file ${path} ${reason}.`);
  }
}

const invalid = (message: string) => new SettingsError('CONFIG_INVALID', message);

function requireMap(path: string, value: unknown): PlainObject {
  if (!isPlainObject(value)) throw invalid(`${path} contains no settings: it must be a YAML map.`);
  return value;
}

function readVariable(kind: Setting['kind'], text: string): unknown {
  if (kind === 'list') return text.split(',').map((part) => part.trim());
  if (kind === 'boolean' && /^(true|false)$/.test(text)) return text === 'true';
  return kind === 'number' && /^-?\d+$/.test(text) ? Number(text) : text;
}

/**
 * Returns a copy with `value` set at `path`. If the file has something other than a map along that
 * path, the copy is unchanged, so that validation reports the mistake in the file.
 */
function withValue(target: PlainObject, path: readonly string[], value: unknown): PlainObject {
  const [key = '', ...rest] = path;
  if (rest.length === 0) return { ...target, [key]: value };
  const inner = target[key] ?? {};
  return isPlainObject(inner) ? { ...target, [key]: withValue(inner, rest, value) } : target;
}

function withEnvironment(file: PlainObject, environment: Environment): PlainObject {
  return ordererSettings.reduce((merged, { path, variable, kind }) => {
    const text = variableIn(environment, variable);
    if (kind === 'number' && text?.startsWith('tcp://')) {
      const message = `${variable} must be a number, but is ${text}. Kubernetes sets this variable for a Service with a matching name. Set "enableServiceLinks: false" on the pod.`;
      throw new SettingsError('CONFIG_INVALID', message);
    }
    return text === undefined ? merged : withValue(merged, path, readVariable(kind, text));
  }, file);
}

/** Returns the orderer's NATS credentials. Files are validated as in `readSeedFile`. */
export function natsLoginOf({ nats, keys }: OrdererConfig): NatsCredentials {
  if (nats.credentialsFile !== undefined) {
    return { kind: 'credsFile', credsFile: readCredsFile(nats.credentialsFile) };
  }
  return keys.loginSeedFile === undefined
    ? { kind: 'none' }
    : { kind: 'nkeySeed', nkeySeed: readSeedFile(keys.loginSeedFile) };
}

function requireFile(source: string, key: string, path: string | undefined): void {
  if (path === undefined || accessErrorOf(path, constants.R_OK) === null) return;
  const message = `${source}: "${key}" refers to ${path}, which cannot be read.`;
  throw new SettingsError('CONFIG_NOT_FOUND', message);
}

function withAbsolutePaths(file: OrdererConfig, folder: string): OrdererConfig {
  const { file: logFile, ...log } = file.log;
  // `-` means standard output, so that a variable can override the file that `cairn init` sets.
  const given: PlainObject = logFile === '-' ? { ...file, log } : file;
  const config = ordererSettings.reduce((changed, { path, kind }) => {
    const value = kind === 'path' ? valueAt(changed, path) : undefined;
    if (value === '-' && path.join('.') === 'http.accessLog.file') return changed;
    return typeof value === 'string' ? withValue(changed, path, resolve(folder, value)) : changed;
  }, given) as OrdererConfig;
  const channels = file.channels.map((each) => ({
    ...each,
    genesis: resolve(folder, each.genesis),
  }));
  // Credentials replace the login seed, which `cairn init` lists in every file.
  const { loginSeedFile: _, ...signing } = config.keys;
  const keys = config.nats.credentialsFile === undefined ? config.keys : signing;
  return { ...config, keys, channels };
}

/**
 * A cluster directory keeps its configuration files in `orderers`. Its tokens apply to those
 * orderers however they are started.
 */
function withDirectoryTokens(config: OrdererConfig, path: string): OrdererConfig {
  if (config.http.usersFile !== undefined) return config;
  // The file or its directory can be a symbolic link, into or out of the cluster directory.
  const folder = dirname(resolve(path));
  const targetOf = (link: string) => resolveLinks(link, { isInput: true });
  const usersFile = [folder, targetOf(folder), dirname(targetOf(path))]
    .filter((each) => basename(each) === 'orderers')
    .map((each) => defaultUsersFileIn(dirname(each)))
    .find((each) => each !== null);
  return usersFile === undefined ? config : { ...config, http: { ...config.http, usersFile } };
}

/** The value of `http.usersFile` in the generated files of a cluster that requires tokens. */
const GENERATED_USERS_FILE = '../http-users.json';

function checkFiles(source: string, { nats, keys, channels }: OrdererConfig): void {
  readSeedFile(keys.signingSeedFile);
  requireFile(source, 'nats.credentialsFile', nats.credentialsFile);
  if (keys.loginSeedFile !== undefined) readSeedFile(keys.loginSeedFile);
  for (const { name, genesis } of channels) {
    requireFile(source, `channels: ${name}: genesis`, genesis);
  }
}

/** Returns the files and directories that a loaded configuration refers to. */
export function pathSettingsOf(config: OrdererConfig): { key: string; path: string }[] {
  const paths = ordererSettings.flatMap(({ path: keys, kind }) => {
    const path = kind === 'path' ? valueAt(config, keys) : undefined;
    return typeof path === 'string' && path !== '-' ? [{ key: keys.join('.'), path }] : [];
  });
  return [...paths, ...config.channels.map(({ genesis }) => ({ key: 'channels', path: genesis }))];
}

export interface SettingInUse {
  /** The dotted path in the file, such as `http.port`. */
  readonly key: string;
  readonly value: unknown;
  readonly from: 'default' | 'file' | 'environment';
  readonly variable: string;
}

function valueAt(value: unknown, [key, ...rest]: readonly string[]): unknown {
  return key === undefined ? value : valueAt(isPlainObject(value) ? value[key] : undefined, rest);
}

/** Returns every setting with the source of its value. Throws like `loadOrdererConfig`. */
export function settingsInUse(path: string, environment: Environment): readonly SettingInUse[] {
  const config = loadOrdererConfig(path, environment);
  const file = requireMap(path, parseYaml(path, readText(path), invalid));
  return ordererSettings.map((setting) => {
    const { variable } = setting;
    const source = valueAt(file, setting.path) === undefined ? 'default' : 'file';
    const from = variableIn(environment, variable) === undefined ? source : 'environment';
    return { key: setting.path.join('.'), value: valueAt(config, setting.path), from, variable };
  });
}

const environmentOverrides = (file: string, environment: Environment): SettingOverrides => ({
  apply: (value) => withEnvironment(requireMap(file, value), environment),
  locationOf: (at) => {
    const isThere = ({ path }: Setting): boolean => path.every((key, depth) => at[depth] === key);
    const given = ordererSettings.find(
      (setting) => isThere(setting) && variableIn(environment, setting.variable) !== undefined,
    );
    return given?.variable;
  },
});

/** Validates the settings without reading the files that they name. Throws a `SettingsError`. */
export function parseOrdererFile(path: string, environment: Environment): OrdererConfig {
  const overrides = environmentOverrides(path, environment);
  return parseYamlFile(path, readText(path), ordererFileSchema, invalid, overrides);
}

/** Loads the file at `path` and applies the environment's overrides. Throws a `SettingsError`. */
export function loadOrdererConfig(path: string, environment: Environment): OrdererConfig {
  const parsed = parseOrdererFile(path, environment);
  const config = withAbsolutePaths(parsed, dirname(resolve(path)));
  checkFiles(path, config);
  // Only a path that the operator chose can be mistyped. The loss of the cluster's own file closes
  // the REST API, and must not prevent ordering.
  if (parsed.http.usersFile !== GENERATED_USERS_FILE) {
    requireFile(path, 'http.usersFile', config.http.usersFile);
  }
  return withDirectoryTokens(config, path);
}
