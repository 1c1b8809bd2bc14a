/** What `cairn channel config set` changes: numbers of a channel by their paths, `batch.maxTransactions=500`. Pure. */
import { nearestOf } from '@cairn/client';
import { type ChannelSettings, LedgerError, readSettings } from '@cairn/ledger';
import { usageError } from '@cairn/toolkit';

/** `text`: one or several, separated by commas. */
export function withNumbers(settings: ChannelSettings, text: string): ChannelSettings {
  const batch: Record<string, number> = { ...settings.batch };
  const raft: Record<string, number> = { ...settings.raft };
  const known = [
    ...Object.keys(batch).map((name) => `batch.${name}`),
    ...Object.keys(raft).map((name) => `raft.${name}`),
  ];
  for (const each of text.split(',')) {
    const [path = '', value = ''] = each.split('=').map((word) => word.trim());
    if (!known.includes(path)) throw unknownNumber(path, known);
    if (!/^\d+$/.test(value)) throw usageError(`${path} needs a whole number: ${path}=500.`);
    const [part, name = ''] = path.split('.');
    (part === 'raft' ? raft : batch)[name] = Number(value);
  }
  const changed = readSettings({ ...settings, batch, raft });
  if (changed instanceof LedgerError) throw usageError(`${changed.message}.`);
  return changed;
}

function unknownNumber(path: string, known: readonly string[]) {
  const guess = nearestOf(path, known);
  const names = guess === null ? `set takes ${known.join(', ')}.` : `did you mean ${guess}?`;
  return usageError(
    `There is no number ${path}: ${names} "cairn channel config edit" changes everything else.`,
  );
}
