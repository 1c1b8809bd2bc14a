/** Reads and edits the environment files of the units: `cairn.env`, and one file for each orderer. */
import { existsSync } from 'node:fs';
import { parseOrdererFile } from '@cairn/daemon/config';
import { clusterMismatch, readTextOrFail, writeIfDifferent } from '@cairn/toolkit';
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

/** Throws for a setting that would keep the orderer from starting, such as a misspelled value. */
export function checkSettings(clusterDir: ClusterDirectory, name: string): void {
  parseOrdererFile(clusterDir.ordererFile(name), variablesOf(clusterDir, name));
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
  writeIfDifferent(path, `${kept.join('')}${formatVariables(variables)}`);
}
