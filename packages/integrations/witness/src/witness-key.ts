/**
 * Manages a witness's key, which is generated on first start. The key's name never changes, because
 * the key id in every signature is derived from it.
 */

import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import {
  formatNoteKey,
  LedgerError,
  parseNoteKey,
  SEED_BYTES,
  type Signer,
  signatureTypes,
} from '@cairn/ledger';
import { nodeCrypto, withoutSpaces } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import { listFileStems, readTextOrFail, usageError } from '@cairn/toolkit';
import { createKeyFile, readKeyFile } from './log-key.ts';

export interface WitnessKey {
  readonly name: string;
  readonly signer: Signer;
  /** The public key in the form that clients accept: `name+id+base64`. */
  readonly vkey: string;
  /** Whether the key was just generated, so that clients do not know it yet. */
  readonly isNew: boolean;
}

/**
 * The name prefix reserved for voters and logs. Proof verification checks every signature line with
 * this prefix.
 */
export const RESERVED_NAME_PREFIX = 'cairn/';

export function openWitnessKey(directory: string, requested: string | undefined): WitnessKey {
  const seedFile = join(directory, 'witness.nk');
  const publicFile = join(directory, 'witness.vkey');
  const known = existsSync(publicFile) ? withoutSpaces(readTextOrFail(publicFile)) : null;
  if (known === '') {
    throw usageError(`${publicFile} is empty. Delete it, and pass the witness's name with --name.`);
  }
  if (known !== null && !existsSync(seedFile)) {
    throw usageError(
      `${seedFile} is missing, but clients know its key. Restore the file, or start a new witness with a different --data directory.`,
    );
  }
  const hasSigned = existsSync(seedFile) && listFileStems(directory, '.json').length > 0;
  if (known === null && requested === undefined && hasSigned) {
    throw usageError(`${publicFile} is missing. Pass the witness's name with --name.`);
  }
  const name = known === null ? (requested ?? hostname()) : known.split('+')[0]!;
  if (requested !== undefined && requested !== name) {
    throw usageError(
      `The witness in ${directory} is called ${name}. A different name requires a new key, so use a different --data directory.`,
    );
  }
  if (!existsSync(seedFile)) requireName(name);
  const isNew = createKeyFile(seedFile);
  const signer = readKeyFile(seedFile);
  const vkey = vkeyOf(name, signer);
  if (known === null) writeFile(publicFile, `${vkey}\n`);
  else if (known !== vkey) {
    throw usageError(
      `${publicFile} does not match the key in ${seedFile}. Restore both files from a backup.`,
    );
  }
  return { name, signer, vkey, isNew };
}

const vkeyOf = (name: string, { publicKey }: Pick<Signer, 'publicKey'>): string =>
  formatNoteKey(nodeCrypto, { name, type: signatureTypes.cosignature, publicKey });

function requireName(name: string): void {
  const vkey = vkeyOf(name, { publicKey: new Uint8Array(SEED_BYTES) });
  const isUsable = !(parseNoteKey(nodeCrypto, vkey) instanceof LedgerError);
  if (isUsable && !name.startsWith(RESERVED_NAME_PREFIX)) return;
  throw usageError(
    `--name ${JSON.stringify(name)} is not a valid witness name. Use an address such as witness.example/ledger. It must not contain spaces or "+", or start with "${RESERVED_NAME_PREFIX}".`,
  );
}
