/** Reads and edits the environment files of the units: `cairn.env`, and one file for each orderer. */
import { existsSync } from 'node:fs';
import { ordererSettings, parseOrdererFile } from '@cairn/daemon/config';
import { editDistance, nearestOf } from '@cairn/platform/nearest';
import {
  clusterMismatch,
  readTextOrFail,
  SettingsError,
  writeIfDifferent,
  writeSecret,
} from '@cairn/toolkit';
import type { ClusterDirectory } from '../directory/paths.ts';
import { parseEnvironmentFile } from '../directory/systemd-unit.ts';

export type Variables = Readonly<Record<string, string>>;

/** Returns null for a missing file. Rejects a line that systemd would silently ignore. */
export function readEnvironmentText(path: string): string | null {
  if (!existsSync(path)) return null;
  const text = readTextOrFail(path).replace(/\r\n?/g, '\n');
  const lines = text.split('\n');
  const at = lines.findIndex(
    (line, index) =>
      !/^\s*(?:[#;]|$|[A-Za-z_]\w*=)/.test(line) && !lines[index - 1]?.endsWith('\\'),
  );
  if (at === -1) return text.replace(/\n*$/, '\n');
  throw clusterMismatch(
    `Line ${at + 1} of ${path} must have the form NAME=VALUE, without "export".`,
  );
}

export const variablesIn = (text: string | null): Variables =>
  Object.fromEntries(parseEnvironmentFile(text ?? ''));

export const sharedVariables = (clusterDir: ClusterDirectory): Variables =>
  variablesIn(readEnvironmentText(clusterDir.sharedEnvironment));

/** Returns the variables that the two files give an orderer. */
export const variablesOf = (clusterDir: ClusterDirectory, name: string): Variables => ({
  ...sharedVariables(clusterDir),
  ...variablesIn(readEnvironmentText(clusterDir.ordererEnvironment(name))),
});

const KNOWN_NAMES = ordererSettings.map(({ variable }) => variable);
/** A name this close to a setting is a typo in the prefix, such as `CARIN_KEEP`. */
const PREFIX_EDITS_MAX = 2;

const isUnknown = (name: string): boolean =>
  !KNOWN_NAMES.includes(name) &&
  (/^CAIRN_/i.test(name) || KNOWN_NAMES.some((it) => editDistance(name, it) <= PREFIX_EDITS_MAX));

/** Matches the quoted start of a value. Later quotes have no special meaning to systemd. */
const QUOTED = /^\s*(?:"(?:[^"\\]|\\.)*"|'[^']*')/;

/** The messages omit the value, because it can be a password. */
function findValueFault(value: string): string | null {
  const rest = value.replace(QUOTED, ' ');
  if (/^\s*["']/.test(value) && rest === value) return 'has no closing quote. Add one.';
  if (!/\s#/.test(rest.replace(/\\./g, '_'))) return null;
  return 'is followed by a comment, which systemd would treat as part of the value. Move the comment to its own line, or put the whole value in quotes.';
}

/** Throws for a line that would not have the intended effect. Returns warnings. */
function checkLines(path: string, isPackageNewer: boolean): string[] {
  const warnings: string[] = [];
  let nextNumber = 1;
  for (const lines of readEnvironmentText(path)?.split(/(?<!\\)\n/) ?? []) {
    const place = `in line ${nextNumber} of ${path}`;
    nextNumber += lines.split('\n').length;
    const [, name, value = ''] = /^\s*(\w+)=(.*)/s.exec(lines.replaceAll('\\\n', '')) ?? [];
    if (name === undefined) continue;
    const fault = findValueFault(value);
    if (fault !== null)
      throw new SettingsError('CONFIG_INVALID', `The value of ${name} ${place} ${fault}`);
    if (!isUnknown(name)) continue;
    const nearest = nearestOf(name, KNOWN_NAMES);
    const advice =
      nearest === null
        ? 'Remove it, or find its name in docs/reference/configuration.md.'
        : `Did you mean ${nearest}?`;
    if (!isPackageNewer) {
      const message = `${name} ${place} is not a setting of an orderer. ${advice}`;
      throw new SettingsError('CONFIG_INVALID', message);
    }
    warnings.push(
      `${name} ${place} is unknown to this CLI, which is older than the package. Upgrade the CLI to check that name.`,
    );
  }
  return warnings;
}

/**
 * Throws for a setting that would have no effect, or keep the orderer from starting. A package that is
 * newer than this CLI may have more settings, so an unknown name then returns only a warning.
 */
export function checkSettings(clusterDir: ClusterDirectory, name: string, isPackageNewer = false) {
  const paths = [clusterDir.sharedEnvironment, clusterDir.ordererEnvironment(name)];
  const warnings = paths.flatMap((path) => checkLines(path, isPackageNewer));
  parseOrdererFile(clusterDir.ordererFile(name), variablesOf(clusterDir, name));
  return warnings;
}

export const formatVariables = (variables: Variables): string =>
  Object.entries(variables)
    .map(([name, value]) => `${name}=${value}\n`)
    .join('');

const HEADER = `# Settings for all machines. Run "cairn deploy" after you edit this file.
# Put the settings of a single orderer in a file such as orderer1.env.
`;

/** Sets variables in `cairn.env`, and keeps its other lines. */
export const setSharedVariables = (clusterDir: ClusterDirectory, variables: Variables): void =>
  setVariables(clusterDir.sharedEnvironment, variables);

export function setVariables(path: string, variables: Variables): void {
  const lines = (readEnvironmentText(path) ?? HEADER).split(/(?<=(?<!\\)\n)/);
  const kept = lines.filter(
    (line) => !Object.keys(variablesIn(line)).some((it) => it in variables),
  );
  // A new file is private, because it may later get a password. An existing one keeps its mode.
  (existsSync(path) ? writeIfDifferent : writeSecret)(
    path,
    `${kept.join('')}${formatVariables(variables)}`,
  );
}
