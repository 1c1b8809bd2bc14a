/**
 * The key of a witness: made at its first start, with a name that never changes, because the key id in
 * each signature contains it.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import {
  decodeSeed,
  encodeSeed,
  formatNoteKey,
  LedgerError,
  orThrow,
  parseNoteKey,
  type Signer,
  signatureTypes,
} from '@cairn/ledger';
import { readSeedFile } from '@cairn/orderer/settings';
import { nodeCrypto, withoutSpaces } from '@cairn/platform';
import { makeDirectory, readTextOrFail, usageError, writeDurably } from '@cairn/toolkit';

export interface WitnessKey {
  readonly name: string;
  readonly signer: Signer;
  /** The public key as clients take it: `name+id+base64`. */
  readonly vkey: string;
  /** Made now, so that clients do not know it yet. */
  readonly isNew: boolean;
}

const SEED_BYTES = 32;
/** Names of voters and logs begin so. The proofs of a ledger have a check over all their lines. */
export const VOTERS = 'cairn/';

export function openWitnessKey(directory: string, wished: string | undefined): WitnessKey {
  const seedFile = join(directory, 'witness.nk');
  const publicFile = join(directory, 'witness.vkey');
  const known = existsSync(publicFile) ? withoutSpaces(readTextOrFail(publicFile)) : null;
  const name = known === null ? (wished ?? hostname()) : known.split('+')[0]!;
  if (wished !== undefined && wished !== name) {
    throw usageError(
      `The witness in ${directory} is called ${name}. Another name needs a new key: use another --data.`,
    );
  }
  const isNew = !existsSync(seedFile);
  if (isNew) {
    requireName(name);
    makeDirectory(directory, 0o700);
    writeDurably(seedFile, `${encodeSeed(randomBytes(SEED_BYTES))}\n`, 0o600);
  }
  const signer = nodeCrypto.createSigner(orThrow(decodeSeed(readSeedFile(seedFile))));
  const vkey = vkeyOf(name, signer);
  if (known === null) writeDurably(publicFile, `${vkey}\n`);
  else if (known !== vkey) {
    throw usageError(`${publicFile} does not belong to the key in ${seedFile}.`);
  }
  return { name, signer, vkey, isNew };
}

const vkeyOf = (name: string, { publicKey }: Pick<Signer, 'publicKey'>): string =>
  formatNoteKey(nodeCrypto, { name, type: signatureTypes.cosignature, publicKey });

function requireName(name: string): void {
  const vkey = vkeyOf(name, { publicKey: new Uint8Array(SEED_BYTES) });
  const isUsable = !(parseNoteKey(nodeCrypto, vkey) instanceof LedgerError);
  if (isUsable && !name.startsWith(VOTERS)) return;
  throw usageError(
    `--name: a witness cannot be called ${JSON.stringify(name)}. Take an address such as witness.example/ledger, without spaces and "+", that does not begin with "${VOTERS}".`,
  );
}
