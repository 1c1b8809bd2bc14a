/** Parses the numeric settings for `cairn channel config set`: `batch.maxTransactions=500`. */
import { nearestOf } from '@cairn/client';
import { type ChannelSettings, LedgerError, readSettings } from '@cairn/ledger';
import { usageError } from '@cairn/toolkit';

/** Applies one or more comma-separated assignments. */
export function withNumericSettings(settings: ChannelSettings, text: string): ChannelSettings {
  const batch: Record<string, number> = { ...settings.batch };
  const raft: Record<string, number> = { ...settings.raft };
  const known = [
    ...Object.keys(batch).map((name) => `batch.${name}`),
    ...Object.keys(raft).map((name) => `raft.${name}`),
  ];
  for (const each of text.split(',')) {
    const [path = '', value = ''] = each.split('=').map((word) => word.trim());
    if (!known.includes(path)) throw unknownNumber(path, known);
    if (!/^\d+$/.test(value))
      throw usageError(`${path} must be a whole number, for example ${path}=500.`);
    const [part, name = ''] = path.split('.');
    (part === 'raft' ? raft : batch)[name] = Number(value);
  }
  const changed = readSettings({ ...settings, batch, raft });
  if (changed instanceof LedgerError) throw usageError(`${changed.message}.`);
  return changed;
}

function unknownNumber(path: string, known: readonly string[]) {
  const guess = nearestOf(path, known);
  const names =
    guess === null ? `the valid settings are ${known.join(', ')}.` : `did you mean ${guess}?`;
  return usageError(
    `Unknown numeric setting ${path}: ${names} Use "cairn channel config edit" for all other settings.`,
  );
}
