/** Reads key files, and rejects those that other users of the machine can read. */
import { statSync } from 'node:fs';
import { credsIn, exposureOf, readTextFile, seedIn, TextError } from '@cairn/platform';
import { SettingsError } from './errors.ts';

/** Throws `SEED_EXPOSED` if other users of the machine can read or write the file. */
function readSecret(path: string): string {
  const exposure = exposureOf(path);
  if (exposure !== null) throw new SettingsError('SEED_EXPOSED', exposure);
  try {
    return readTextFile(path);
  } catch (error) {
    throw error instanceof TextError ? new SettingsError('SEED_INVALID', error.message) : error;
  }
}

/**
 * Returns the seed without whitespace. Throws if other users can read the file, or if it does not
 * contain a user seed.
 */
export function readSeedFile(path: string): string {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) {
    throw new SettingsError(
      'SEED_NOT_FOUND',
      `The key file ${path} does not exist. Check the path, and mount or restore the key. For a new cluster, "cairn init" creates keys.`,
    );
  }
  const seed = seedIn(readSecret(path));
  if (seed !== null) return seed;
  throw new SettingsError(
    'SEED_INVALID',
    `The key file ${path} does not contain a user seed (SU...). Restore it from a backup.`,
  );
}

/** Returns the contents of a NATS `.creds` file. Throws if other users can read the file. */
export const readCredsFile = (path: string): string => credsIn(readSecret(path));
