/** Computes a readable diff for a config block. */
import { type ChannelConfig, type ConfigDocument, settingsOf } from '@cairn/ledger';
import { byName } from './text.ts';

export interface Change {
  readonly setting: string;
  /** Null if the setting was added. */
  readonly before: string | null;
  /** Null if the setting was removed. */
  readonly after: string | null;
}

/** Flattens a value into pairs of path and text, with paths such as `members.orderer4.role`. */
function flatten(value: unknown, path = ''): readonly (readonly [string, string])[] {
  if (typeof value !== 'object' || value === null) return [[path, String(value)]];
  const entries = Array.isArray(value)
    ? value.map((item) => (typeof item === 'object' ? [item.name, item] : [item, 'yes']))
    : Object.entries(value);
  return entries.flatMap(([key, item]) =>
    key === 'name' ? [] : flatten(item, path === '' ? key : `${path}.${key}`),
  );
}

/** Returns the settings and each node's voting status. Other node fields are internal. */
function displayedSettings(config: ChannelConfig): ReadonlyMap<string, string> {
  const { version: _, ...settings } = settingsOf(config);
  const nodes = config.nodes.map(({ name, id, votes }) => [
    `${name} (${id})`,
    votes ? 'votes' : 'no vote',
  ]);
  return new Map(flatten({ ...settings, nodes: Object.fromEntries(nodes) }));
}

/** `before` is null for the genesis block. */
export function changesBetween(before: ChannelConfig | null, after: ChannelConfig): Change[] {
  const [old, now] = [
    before === null ? new Map<string, string>() : displayedSettings(before),
    displayedSettings(after),
  ];
  return [...new Set([...old.keys(), ...now.keys()])]
    .filter((setting) => old.get(setting) !== now.get(setting))
    .sort(byName)
    .map((setting) => ({
      setting,
      before: old.get(setting) ?? null,
      after: now.get(setting) ?? null,
    }));
}

/** Lists the approvers of a change: orderers by name and administrators by key. */
export function signersOf({ approvals, config }: ConfigDocument): readonly string[] {
  const names = new Map(config.nodes.map(({ key, name }) => [key, name as string]));
  return approvals.map(({ key }) => names.get(key) ?? key);
}
