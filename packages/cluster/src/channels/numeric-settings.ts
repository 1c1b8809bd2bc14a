/** Parses the numeric settings for `cairn channel config set`: `batch.maxTransactions=500`. */

import { type ChannelSettings, LedgerError, numericSettings, readSettings } from '@cairn/ledger';
import { nearestOf } from '@cairn/platform/nearest';
import { usageError } from '@cairn/toolkit';

/** Includes optional settings that a channel does not have yet. */
const settingPaths = Object.entries(numericSettings).flatMap(([section, rows]) =>
  Object.keys(rows).map((name) => `${section}.${name}`),
);

/** Applies one or more comma-separated assignments. */
export function withNumericSettings(settings: ChannelSettings, text: string): ChannelSettings {
  let edited = settings;
  for (const each of text.split(',')) {
    const [path = '', value = ''] = each.split('=').map((word) => word.trim());
    if (!settingPaths.includes(path)) throw unknownSettingError(path);
    if (!/^\d+$/.test(value))
      throw usageError(`${path} must be a whole number, for example ${path}=500.`);
    const [section, name] = path.split('.') as [keyof typeof numericSettings, string];
    edited = { ...edited, [section]: { ...edited[section], [name]: Number(value) } };
  }
  const changed = readSettings(edited);
  if (changed instanceof LedgerError) throw usageError(`${changed.message}.`);
  return changed;
}

function unknownSettingError(path: string) {
  const guess = nearestOf(path, settingPaths);
  const names =
    guess === null
      ? `the valid settings are ${settingPaths.join(', ')}.`
      : `did you mean ${guess}?`;
  return usageError(
    `Unknown numeric setting ${path}: ${names} Use "cairn channel config edit" for all other settings.`,
  );
}
