/** Computes a readable diff for a config block. */
import {
  type ChannelConfig,
  type ConfigDocument,
  compareSettings,
  settingsOf,
} from '@cairn/ledger';
import { byName } from '../text/format.ts';

/** Shows each member and each key separately, with paths such as `members.orderer4.role`. */
function display(value: unknown): string | object {
  if (typeof value !== 'object' || value === null) return String(value);
  if (!Array.isArray(value)) return value;
  const entries = value.map((item) => {
    if (typeof item !== 'object') return [item, 'yes'];
    const { name, ...fields } = item;
    return [name, fields];
  });
  return Object.fromEntries(entries);
}

/** Returns the settings and each node's voting status. Other node fields are internal. */
function displayedSettings(config: ChannelConfig): object {
  const { version: _, ...settings } = settingsOf(config);
  const nodes = config.nodes.map(({ name, id, votes }) => [
    `${name} (${id})`,
    votes ? 'votes' : 'no vote',
  ]);
  return { ...settings, nodes: Object.fromEntries(nodes) };
}

/** `before` is null for the genesis block. */
export function changesBetween(before: ChannelConfig | null, after: ChannelConfig) {
  const old = before === null ? {} : displayedSettings(before);
  const changes = compareSettings(old, displayedSettings(after), display);
  return changes.sort((one, other) => byName(one.setting, other.setting));
}

/** Lists the approvers of a change: orderers by name and administrators by key. */
export function signersOf({ approvals, config }: ConfigDocument): readonly string[] {
  const names = new Map(config.nodes.map(({ key, name }) => [key, name as string]));
  return approvals.map(({ key }) => names.get(key) ?? key);
}
