/**
 * Compares a settings file on a machine with its replacement. Each deployed file starts with a
 * checksum, which tells a file that may be overwritten from one that was edited on the machine.
 */
import { type Variables, variablesIn } from './environment.ts';
import { digestOf, type Effect, type ManagedFile, SHARED_ENVIRONMENT } from './layout.ts';

const headerOf = (text: string): string =>
  `# Written by "cairn deploy". Make changes in the cluster directory. (${digestOf(text).slice(0, 16)})\n`;

const HEADER = /^# Written by "cairn deploy".*\n/;

/** The text may come from a machine, if the operator has copied an edited file back. */
export function stamp(text: string): string {
  const body = text.replace(HEADER, '');
  return `${headerOf(body)}${body}`;
}

const isSignificant = (line: string): boolean => !/^\s*(?:#|$)/.test(line);

/**
 * Returns the numbers of the lines that were written on the machine and would be lost. A list that
 * only gains items loses nothing.
 */
export function findLostLines(present: string, wanted: string): number[] {
  if (stamp(present) === present) return [];
  const kept = new Set(wanted.split('\n').map((line) => line.trim()));
  const hosts = variablesIn(wanted).CAIRN_HOSTS?.split(',') ?? [];
  const isKept = (line: string) =>
    kept.has(line.trim()) ||
    variablesIn(line)
      .CAIRN_HOSTS?.split(',')
      .every((host) => hosts.includes(host));
  return present
    .split('\n')
    .flatMap((line, at) => (isSignificant(line) && !isKept(line) ? [at + 1] : []));
}

/** The two services share one environment file, but not its variables. */
function variablesFor(effect: Effect, variables: Variables): [string, string][] {
  const foreign = effect === 'nats' ? /^(?:CAIRN|NODE)_/ : /^NATS_/;
  return Object.entries(variables)
    .filter(([name]) => !foreign.test(name))
    .sort();
}

/** Returns the effects of a change. A new comment restarts nothing. */
export function effectsOfChange(
  { path, content, effects }: ManagedFile,
  present: string,
): Effect[] {
  const essenceOf = (text: string, effect: Effect): string =>
    JSON.stringify(
      path === SHARED_ENVIRONMENT
        ? variablesFor(effect, variablesIn(text))
        : text.split(/\r?\n/).filter(isSignificant),
    );
  return effects.filter((it) => essenceOf(present, it) !== essenceOf(`${content ?? ''}`, it));
}
