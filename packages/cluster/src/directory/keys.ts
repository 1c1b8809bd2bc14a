/**
 * Keys of a local cluster: a login key for NATS and a signing key each, because the broker may ask
 * a login key to sign a nonce of its choosing. A seed that exists is never replaced.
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
  nobleCrypto,
  orThrow,
} from '@cairn/ledger';
import { readSeedFile } from '@cairn/orderer/settings';
import { seedIn, withoutSpaces } from '@cairn/platform';
import {
  readTextOrFail,
  usageError,
  writeFileAtomically,
  writeIfDifferent,
  writeSecret,
} from '@cairn/toolkit';
import { administratorName, type ClusterDirectory, spareAdministratorName } from './paths.ts';

const SEED_BYTES = 32;

export const publicKeyOf = (seedFile: string): string => publicKeyOfSeed(readSeedFile(seedFile));

export const publicKeyOfSeed = (seed: string): string =>
  encodeKey(nobleCrypto.createSigner(orThrow(decodeSeed(seed))).publicKey);

/** Null if this home does not know it. */
export function signingKeyOf(clusterDir: ClusterDirectory, name: string): string | null {
  if (existsSync(clusterDir.signingSeed(name))) return publicKeyOf(clusterDir.signingSeed(name));
  const known = clusterDir.signingKey(name);
  return existsSync(known) ? withoutSpaces(readTextOrFail(known)) : null;
}

/** False if there is a seed already. */
export function makeSeed(path: string): boolean {
  if (existsSync(path)) return false;
  writeSecret(path, `${encodeSeed(randomBytes(SEED_BYTES))}\n`);
  return true;
}

/** Makes the missing seeds and returns their number. A signing key that was made elsewhere is not missing. */
export function generateMissingKeys(
  clusterDir: ClusterDirectory,
  names: readonly string[],
): number {
  return names
    .flatMap((name) => [
      clusterDir.loginSeed(name),
      ...(existsSync(clusterDir.signingKey(name)) ? [] : [clusterDir.signingSeed(name)]),
    ])
    .filter((path) => makeSeed(path)).length;
}

/** Users of this home can be named, too. Refuses a seed: messages repeat what is unknown. */
export function resolveSigningKeys(
  clusterDir: ClusterDirectory,
  names: readonly string[],
  unknown: (name: string) => string,
): string[] {
  return names.map((name) => {
    if (seedIn(name) !== null) {
      throw usageError(
        'A seed (SU...) has to stay secret: name the public key (U...) that belongs to it.',
      );
    }
    if (!(decodeKey(name) instanceof LedgerError)) return name;
    const key = isName(name) ? signingKeyOf(clusterDir, name) : null;
    if (key !== null) return key;
    throw usageError(unknown(JSON.stringify(name)));
  });
}

/** `author` is its path, or the name of a user of this home. */
export const authorFile = (clusterDir: ClusterDirectory, author: string): string =>
  isName(author) && existsSync(clusterDir.signingSeed(author))
    ? clusterDir.signingSeed(author)
    : author;

/** Makes the key of a second administrator, to be kept elsewhere; returns the path of its seed. */
export function makeSpareAdministrator(clusterDir: ClusterDirectory): string {
  const seed = clusterDir.signingSeed(spareAdministratorName);
  if (existsSync(clusterDir.spareAdministrator)) return seed;
  makeSeed(seed);
  writeFileAtomically(clusterDir.spareAdministrator, `${publicKeyOf(seed)}\n`);
  return seed;
}

/** With a second one, a lost file blocks nothing. Undefined in a home made without one. */
export function administratorsOf(clusterDir: ClusterDirectory): AdminPolicy | undefined {
  const own = clusterDir.signingSeed(administratorName);
  const { administrators: listed, spareAdministrator: spare } = clusterDir;
  const texts =
    existsSync(own) && existsSync(spare)
      ? [publicKeyOf(own), readTextOrFail(spare)]
      : existsSync(listed)
        ? readTextOrFail(listed).split('\n')
        : [];
  const keys = texts.map(withoutSpaces).filter((key) => key !== '');
  return keys.length === 0 ? undefined : { keys: keys.sort(), required: 1 };
}

/** Writes them down for machines that have no seed of an administrator. */
export function listAdministrators(clusterDir: ClusterDirectory): void {
  const keys = administratorsOf(clusterDir)?.keys ?? [];
  writeIfDifferent(clusterDir.administrators, keys.map((key) => `${key}\n`).join(''));
}

export function existingLoginSeed(clusterDir: ClusterDirectory, name: string): string | null {
  return existsSync(clusterDir.loginSeed(name)) ? clusterDir.loginSeed(name) : null;
}

const CONTROLS_KEY_BYTES = 12;

export function readControlsKey({ controlsKey }: ClusterDirectory): string {
  if (!existsSync(controlsKey)) {
    writeSecret(controlsKey, `${randomBytes(CONTROLS_KEY_BYTES).toString('base64url')}\n`);
  }
  return withoutSpaces(readTextOrFail(controlsKey));
}

export const consoleAddress = (clusterDir: ClusterDirectory, url: string): string =>
  `${url}/#${readControlsKey(clusterDir)}`;
