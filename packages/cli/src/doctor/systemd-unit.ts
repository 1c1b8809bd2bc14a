/**
 * Reads the environment that systemd sets for an orderer (`deploy/systemd/cairn@.service`). These
 * variables override the directories, ports and keys in its configuration file. systemd gives the
 * service a copy of each credential file; this module reads the original files.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { type Environment, readTextFile } from '@cairn/platform';

const TIMEOUT_MS = 5_000;

/** Adds the variables of the unit that runs an orderer with this file, if such a unit exists. */
export function ordererEnvironment(configFile: string, environment: Environment): Environment {
  const instance = basename(configFile).replace(/\.ya?ml$/, '');
  const unit = `cairn@${instance}.service`;
  const { status, stdout } = spawnSync('systemctl', ['cat', '--no-pager', '--', unit], {
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
    env: { ...environment },
  });
  if (status !== 0) return environment;
  const settings = settingsIn(stdout, instance);
  const start = settings('ExecStart').flatMap(wordsIn);
  return start.includes(resolve(configFile))
    ? { ...environment, ...variablesIn(settings) }
    : environment;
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
  return Object.fromEntries(
    [...given, ...settings('EnvironmentFile').flatMap(linesOf)].map(pairOf),
  );
}

/** Reads the assignments in an environment file. A leading "-" marks the file as optional. */
function linesOf(value: string): string[] {
  const path = value.replace(/^-/, '');
  if (!existsSync(path)) return [];
  const lines = readTextFile(path).replace(/\\\n/g, '').split('\n');
  return lines.map((line) => line.trim()).filter((line) => /^[A-Za-z_]\w*=/.test(line));
}

function pairOf(assignment: string): [string, string] {
  const at = assignment.indexOf('=');
  const value = assignment.slice(at + 1).trim();
  return [assignment.slice(0, at), value.replace(/^(["'])(.*)\1$/, '$2')];
}
