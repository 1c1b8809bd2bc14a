/**
 * The key under which a channel is registered with outside witnesses. Orderer keys rotate, but a
 * witness may never accept a second key for an origin, so the log key must outlive them.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { resolve, sep } from 'node:path';
import {
  decodeSeed,
  encodeSeed,
  formatNoteKey,
  orThrow,
  SEED_BYTES,
  type Signer,
  signatureTypes,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { readSeedFile, usageError, writeSecret } from '@cairn/toolkit';

const DAY_MS = 86_400_000;

/** Generates a key file unless it exists. Returns true if the key is new. */
export function createKeyFile(path: string): boolean {
  if (existsSync(path)) return false;
  writeSecret(path, `${encodeSeed(randomBytes(SEED_BYTES))}\n`);
  return true;
}

export const readKeyFile = (path: string): Signer =>
  nodeCrypto.createSigner(orThrow(decodeSeed(readSeedFile(path))));

/** Never generates a key, because no witness would accept it. */
export function readLogKey(path: string, dataDirectory: string): Signer {
  if (resolve(path).startsWith(`${resolve(dataDirectory)}${sep}`)) {
    throw usageError(
      `--log-key ${path} is inside --data. Move it elsewhere: the log key needs a backup, but that directory must never be restored from one.`,
    );
  }
  if (existsSync(path)) return readKeyFile(path);
  throw usageError(
    `The log key ${path} does not exist. Restore it from a backup. If the channel is not registered with any witness yet, create the key with --registration.`,
  );
}

/** Returns the details that the operator of a witness needs. */
export function registrationOf(origin: string, { publicKey }: Signer, intervalMs: number) {
  const vkey = formatNoteKey(nodeCrypto, { name: origin, type: signatureTypes.log, publicKey });
  return { origin, vkey, requestsPerDay: Math.ceil(DAY_MS / intervalMs) };
}
