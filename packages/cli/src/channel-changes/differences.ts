/** Compares channel settings, one line per difference: `batch.timeoutMs: 100 -> 50`. */
import { type ChannelSettings, type Member, settingsOf } from '@cairn/ledger';

export function differencesOf(before: ChannelSettings, after: ChannelSettings): string[] {
  const { members: membersBefore, ...othersBefore } = settingsOf(before);
  const { members: membersAfter, ...othersAfter } = settingsOf(after);
  const others = [leavesOf(othersBefore), leavesOf(othersAfter)] as const;
  return [...memberLines(membersBefore, membersAfter), ...leafLines(...others)];
}

function memberLines(before: readonly Member[], after: readonly Member[]): string[] {
  const shown = ({ role, key }: Member): string => `${role} ${key}`;
  const entries = (members: readonly Member[]) =>
    new Map(members.map((member) => [`members.${member.name}`, shown(member)]));
  return leafLines(entries(before), entries(after));
}

function leafLines(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): string[] {
  const paths = [...new Set([...before.keys(), ...after.keys()])];
  return paths.flatMap((path) => {
    const [from = 'none', to = 'none'] = [before.get(path), after.get(path)];
    return from === to ? [] : [`${path}: ${from} -> ${to}`];
  });
}

/** Flattens an object into its leaf values, keyed by dotted path. */
function leavesOf(value: object, path = ''): Map<string, string> {
  const entries = Object.entries(value).flatMap(([key, inner]): [string, string][] => {
    const at = path === '' ? key : `${path}.${key}`;
    const isLeaf = typeof inner !== 'object' || inner === null || Array.isArray(inner);
    return isLeaf ? [[at, JSON.stringify(inner)]] : [...leavesOf(inner, at)];
  });
  return new Map(entries);
}
