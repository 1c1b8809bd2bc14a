/** Compares channel settings, one line per difference: `batch.timeoutMs: 100 -> 50`. */
import { type ChannelSettings, compareSettings, type Member, settingsOf } from '@cairn/ledger';

export function differencesOf(before: ChannelSettings, after: ChannelSettings): string[] {
  const { members: membersBefore, ...othersBefore } = settingsOf(before);
  const { members: membersAfter, ...othersAfter } = settingsOf(after);
  return [
    ...compareSettings(byName(membersBefore), byName(membersAfter), String),
    ...compareSettings(othersBefore, othersAfter, displayAsJson),
  ].map((change) => `${change.setting}: ${change.before ?? 'none'} -> ${change.after ?? 'none'}`);
}

const byName = (members: readonly Member[]) =>
  Object.fromEntries(members.map(({ name, role, key }) => [`members.${name}`, `${role} ${key}`]));

function displayAsJson(value: unknown): string | object {
  // The lists of a policy are sets of keys, whose order in a file means nothing.
  if (Array.isArray(value)) return JSON.stringify(value.toSorted());
  const isSection = typeof value === 'object' && value !== null;
  return isSection ? value : JSON.stringify(value);
}
