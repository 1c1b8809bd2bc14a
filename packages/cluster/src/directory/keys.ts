/**
 * Manages the keys of a local cluster. Each identity has separate login and signing keys, because
 * the NATS server can make a login key sign a nonce of the server's choosing. An existing seed is
 * never overwritten.
 */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import {
  type AdminPolicy,
  decodeKey,
  decodeSeed,
  encodeKey,
  encodeSeed,
  isName,
  LedgerError,
  orThrow,
  SEED_BYTES,
} from '@cairn/ledger';
import { getOrCreate, nodeCrypto, seedIn, withoutSpaces } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import {
  clusterMismatch,
  isBlankFile,
  readSeedFile,
  readTextOrFail,
  usageError,
  writeIfDifferent,
  writeSecret,
} from '@cairn/toolkit';
import { organizationOf } from './own-organization.ts';
import { administratorName, type ClusterDirectory, spareAdministratorName } from './paths.ts';

export const publicKeyOf = (seedFile: string): string => publicKeyOfSeed(readSeedFile(seedFile));

/** Deriving a key takes about a millisecond, and every channel definition needs the same few. */
const publicKeys = new Map<string, string>();
const CACHED_KEYS_MAX = 64;

export function publicKeyOfSeed(seed: string): string {
  const derive = () => encodeKey(nodeCrypto.createSigner(orThrow(decodeSeed(seed))).publicKey);
  return getOrCreate(publicKeys, seed, derive, CACHED_KEYS_MAX);
}

/** Returns the public signing key for a name, or null if the cluster directory does not have it. */
export function signingKeyOf(clusterDir: ClusterDirectory, name: string): string | null {
  if (existsSync(clusterDir.signingSeed(name))) return publicKeyOf(clusterDir.signingSeed(name));
  const known = clusterDir.signingKey(name);
  return existsSync(known) ? readKeyFile(known, RESTORE_ADVICE) : null;
}

const RESTORE_ADVICE = 'Restore it from a backup.';

/** Reads a public key, token or password. An empty value would match a request without one. */
export function readKeyFile(path: string, remedy: string): string {
  const key = isBlankFile(path) ? '' : withoutSpaces(readTextOrFail(path));
  if (key === '') throw clusterMismatch(`${path} is empty or zero-filled. ${remedy}`);
  return key;
}

export const replacedKeyWarning = (path: string): string =>
  `${path} was missing, so a new one was generated. Update every copy and every list that has the old one.`;

/**
 * Generates a seed file, with the owner and mode of the seed that it will replace, if any. Returns
 * false if the file already exists.
 */
export function generateSeed(path: string, replaces?: string): boolean {
  if (existsSync(path)) return false;
  writeSecret(path, `${encodeSeed(randomBytes(SEED_BYTES))}\n`, replaces);
  return true;
}

/**
 * Generates the missing seeds and returns their paths. Skips signing keys whose seed is
 * held on another machine.
 */
export function generateMissingKeys(
  clusterDir: ClusterDirectory,
  names: readonly string[],
): string[] {
  return names
    .flatMap((name) => [
      clusterDir.loginSeed(name),
      ...(existsSync(clusterDir.signingKey(name)) ? [] : [clusterDir.signingSeed(name)]),
    ])
    .filter((path) => generateSeed(path));
}

/**
 * Resolves public keys and local user names to public keys. Rejects a seed explicitly, because the
 * error for an unknown name would echo it.
 */
export function resolveSigningKeys(
  clusterDir: ClusterDirectory,
  names: readonly string[],
  unknown: (name: string) => string,
): string[] {
  return names.map((name) => {
    if (seedIn(name) !== null) {
      throw usageError(
        'A seed (SU...) must stay secret. Pass the corresponding public key (U...) instead.',
      );
    }
    if (!(decodeKey(name) instanceof LedgerError)) return name;
    const key = isName(name) ? signingKeyOf(clusterDir, name) : null;
    if (key !== null) return key;
    throw usageError(unknown(JSON.stringify(name)));
  });
}

/** Returns the author's seed file. `author` is a path or the name of a local user. */
export const authorFile = (clusterDir: ClusterDirectory, author: string): string =>
  isName(author) && existsSync(clusterDir.signingSeed(author))
    ? clusterDir.signingSeed(author)
    : author;

/** Generates a spare administrator key, to be stored elsewhere. Returns the path of its seed. */
export function generateSpareAdministrator(clusterDir: ClusterDirectory): string {
  const seed = clusterDir.signingSeed(spareAdministratorName);
  if (existsSync(clusterDir.spareAdministrator)) return seed;
  generateSeed(seed);
  writeFile(clusterDir.spareAdministrator, `${publicKeyOf(seed)}\n`);
  return seed;
}

/**
 * Returns the default admins policy. It includes the spare key, so that losing one seed does not
 * lock out the administrator. Returns undefined if the directory was created without a spare.
 */
export function administratorsOf(clusterDir: ClusterDirectory): AdminPolicy | undefined {
  const own = clusterDir.signingSeed(administratorName);
  const { administrators: listed, spareAdministrator: spare } = clusterDir;
  const spareKeys = existsSync(spare) ? [readKeyFile(spare, RESTORE_ADVICE)] : [];
  const policyOf = (keys: string[]) => ({ keys: keys.sort(), required: 1 });
  // An organization has no spare key, which would count as a second party.
  const hasPolicy = spareKeys.length > 0 || organizationOf(clusterDir) !== null;
  if (existsSync(own) && hasPolicy) return policyOf([publicKeyOf(own), ...spareKeys]);
  const lines = existsSync(listed) ? readTextOrFail(listed).split('\n') : [];
  const keys = lines.map(withoutSpaces).filter((key) => key !== '');
  if (keys.length > 0 || spareKeys.length > 0) return policyOf(keys.length > 0 ? keys : spareKeys);
  // An empty list is normal if the administrator's seed is here: the directory was created without
  // a spare key. Without the seed, an empty list means that the file is damaged.
  if (existsSync(own) || !existsSync(listed)) return undefined;
  throw clusterMismatch(
    `${listed} is empty. ${RESTORE_ADVICE} To create channels without administrators, delete it.`,
  );
}

/** Records the administrators' public keys, for machines that have no administrator seed. */
export function recordAdministrators(clusterDir: ClusterDirectory): void {
  const keys = administratorsOf(clusterDir)?.keys ?? [];
  writeIfDifferent(clusterDir.administrators, keys.map((key) => `${key}\n`).join(''));
}

export function existingLoginSeed(clusterDir: ClusterDirectory, name: string): string | null {
  return existsSync(clusterDir.loginSeed(name)) ? clusterDir.loginSeed(name) : null;
}

const CONTROLS_KEY_BYTES = 12;

export function ensureControlsKey({ controlsKey }: ClusterDirectory): string {
  if (!existsSync(controlsKey)) {
    writeSecret(controlsKey, `${randomBytes(CONTROLS_KEY_BYTES).toString('base64url')}\n`);
  }
  return readKeyFile(controlsKey, 'Delete it, and run "cairn up" to generate a new key.');
}

export const consoleAddress = (clusterDir: ClusterDirectory, url: string): string =>
  `${url}/#${ensureControlsKey(clusterDir)}`;
