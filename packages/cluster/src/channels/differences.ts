/** Compares channel settings, one line per difference: `batch.timeoutMs: 100 -> 50`. */
import { type ChannelSettings, compareSettings, type Member, settingsOf } from '@cairn/ledger';
import { formatCount } from '@cairn/toolkit';

/** Lists the keys first, so that hundreds of them cannot scroll another difference out of sight. */
export function differencesOf(before: ChannelSettings, after: ChannelSettings): string[] {
  const { members: membersBefore, ...othersBefore } = settingsOf(before);
  const { members: membersAfter, ...othersAfter } = settingsOf(after);
  const policies = (['admins', 'writers'] as const).map((name) => ({
    name,
    old: before.policies[name]?.keys,
    now: after.policies[name]?.keys,
  }));
  return [
    ...policies.flatMap(keyDifferences),
    ...policies.flatMap(presenceDifference),
    ...[
      ...compareSettings(byName(membersBefore), byName(membersAfter), String),
      ...compareSettings(othersBefore, othersAfter, displayWithoutKeys),
    ].map((change) => `${change.setting}: ${change.before ?? 'none'} -> ${change.after ?? 'none'}`),
  ];
}

/** The keys are undefined if the channel has no such policy. */
interface PolicyChange {
  readonly name: keyof typeof withoutPolicy;
  readonly old: readonly string[] | undefined;
  readonly now: readonly string[] | undefined;
}

const withoutPolicy = {
  admins: 'none (any administrator of the cluster can change the channel)',
  writers: 'none (any client can submit)',
};

function keyDifferences({ name, old = [], now = [] }: PolicyChange): string[] {
  const lines = (verb: string, keys: readonly string[], others: ReadonlySet<string>) =>
    keys
      .filter((key) => !others.has(key))
      .sort()
      .map((key) => `policies.${name}.keys: ${verb} ${key}`);
  return [...lines('removed', old, new Set(now)), ...lines('added', now, new Set(old))];
}

/** Removing a policy lets everyone in, which its removed keys alone would not suggest. */
function presenceDifference({ name, old, now }: PolicyChange): string[] {
  if ((old === undefined) === (now === undefined)) return [];
  const describe = (keys: PolicyChange['old']) =>
    keys === undefined ? withoutPolicy[name] : `only ${formatCount(keys.length, 'key')}`;
  return [`policies.${name}: ${describe(old)} -> ${describe(now)}`];
}

const byName = (members: readonly Member[]) =>
  Object.fromEntries(members.map(({ name, role, key }) => [`members.${name}`, `${role} ${key}`]));

function displayWithoutKeys(value: unknown): string | object {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return JSON.stringify(value);
  return Object.fromEntries(Object.entries(value).filter(([name]) => name !== 'keys'));
}
