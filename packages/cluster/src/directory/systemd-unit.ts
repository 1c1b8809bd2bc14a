/**
 * Reads the environment and the sandbox of an orderer's unit (`deploy/systemd/cairn@.service`). The
 * variables override the directories, ports and keys in its configuration file. systemd gives the
 * service a copy of each credential file; this module reads the original files.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { type Environment, readTextFile } from '@cairn/platform';

const SYSTEMCTL_TIMEOUT_MS = 5_000;

export interface SystemdUnit {
  readonly name: string;
  readonly environment: Environment;
  /** Null if the unit has no user, or grants groups that the user does not normally have. */
  readonly user: string | null;
  /** The credentials and directories that systemd itself makes available to the service. */
  readonly providedPaths: readonly string[];
  readonly hiddenPaths: readonly string[];
  /** The other writable directories, or null if the file system is not read-only. */
  readonly writablePaths: readonly string[] | null;
}

/** Returns the unit that runs an orderer with this file, if such a unit exists. */
export function findSystemdUnit(configFile: string, shell: Environment): SystemdUnit | null {
  const instance = basename(configFile).replace(/\.ya?ml$/, '');
  const name = `cairn@${instance}.service`;
  const { status, stdout } = spawnSync('systemctl', ['cat', '--no-pager', '--', name], {
    encoding: 'utf8',
    timeout: SYSTEMCTL_TIMEOUT_MS,
    env: { PATH: process.env.PATH, ...shell },
  });
  if (status !== 0) return null;
  const settings = settingsIn(stdout, instance);
  const start = settings('ExecStart').flatMap(wordsIn);
  if (!start.includes(resolve(configFile))) return null;
  return { name, environment: variablesIn(settings), ...sandboxIn(settings) };
}

function sandboxIn(settings: Settings): Omit<SystemdUnit, 'name' | 'environment'> {
  const last = (key: string) => settings(key).at(-1);
  const isOn = (key: string) => /^(yes|true|on|1)$/.test(last(key) ?? '');
  const paths = (key: string, parent = '/') =>
    settings(key)
      .flatMap(wordsIn)
      .map((path) => resolve(parent, path.replace(/^[-+]+/, '')));
  const user = last('User') ?? null;
  const hasUsualGroups = last('Group') === user && last('SupplementaryGroups') === undefined;
  const temporary = isOn('PrivateTmp') ? ['/tmp', '/var/tmp'] : [];
  const homes = isOn('ProtectHome') ? ['/home', '/root', '/run/user'] : [];
  return {
    user: hasUsualGroups ? user : null,
    providedPaths: [
      ...settings('LoadCredential').flatMap((value) => value.split(':').slice(1)),
      ...paths('StateDirectory', '/var/lib'),
      ...paths('LogsDirectory', '/var/log'),
      ...paths('RuntimeDirectory', '/run'),
    ],
    hiddenPaths: [...paths('InaccessiblePaths'), ...homes],
    writablePaths:
      last('ProtectSystem') === 'strict' ? [...paths('ReadWritePaths'), ...temporary] : null,
  };
}

type Settings = (key: string) => readonly string[];

/** Returns a lookup for the values of a key, in order. An empty value resets the list. */
function settingsIn(text: string, instance: string): Settings {
  const lines = text.replace(/\\\n/g, ' ').split('\n');
  return (key) => {
    const values = lines
      .filter((line) => line.startsWith(`${key}=`))
      .map((line) => line.slice(key.length + 1).trim());
    return values
      .slice(values.lastIndexOf('') + 1)
      .map((value) => value.replaceAll('%i', instance));
  };
}

/** Splits at spaces outside of quotes, and removes the quotes. */
function wordsIn(text: string): string[] {
  const words = text.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? [];
  return words.map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2'));
}

function variablesIn(settings: Settings): Environment {
  const credentials = settings('LoadCredential').map((value) => value.split(':'));
  const sourceOf = (value: string): string =>
    credentials.reduce((text, [name, path = '']) => text.replace(`%d/${name}`, path), value);
  const given = settings('Environment').flatMap(wordsIn).map(sourceOf);
  return Object.fromEntries([
    ...given.map(parseAssignment),
    ...settings('EnvironmentFile').flatMap(readEnvironmentFile),
  ]);
}

/** Reads the assignments in an environment file. A leading "-" marks the file as optional. */
function readEnvironmentFile(value: string): [string, string][] {
  const path = value.replace(/^-/, '');
  return existsSync(path) ? parseEnvironmentFile(readTextFile(path)) : [];
}

export function parseEnvironmentFile(text: string): [name: string, value: string][] {
  const lines = text.replace(/\\\n/g, '').split('\n');
  return lines
    .map((line) => line.trim())
    .filter((line) => /^[A-Za-z_]\w*=/.test(line))
    .map((line) => {
      const [name, value] = parseAssignment(line);
      // A backslash is literal in single quotes, and escapes only four characters in double quotes.
      const quote = /^\w+=\s*(["']?)/.exec(line)![1];
      if (quote === "'") return [name, value];
      return [name, value.replace(quote === '"' ? /\\(["\\`$])/g : /\\(.)/g, '$1')];
    });
}

function parseAssignment(assignment: string): [string, string] {
  const at = assignment.indexOf('=');
  const value = assignment.slice(at + 1).trim();
  return [assignment.slice(0, at), value.replace(/^(["'])(.*)\1$/, '$2')];
}
