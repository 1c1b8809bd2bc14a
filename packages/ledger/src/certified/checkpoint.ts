/**
 * Checkpoints (C2SP `tlog-checkpoint`). A checkpoint states how many blocks a channel has and the
 * root of the tree over them. Its text has exactly three lines:
 *
 *   cairn/<channel>/<hex hash of the block that starts this history>
 *   <size>
 *   <root in base64>
 *
 * The text is wrapped in a signed note. The responding orderer signs as the log, and each voter
 * adds a timestamped cosignature (C2SP `tlog-cosignature`). Both use the orderer's signing key.
 * These signatures cannot be confused with block signatures, because the signed bytes of a block
 * contain a zero byte and a note never does.
 */

import type { Crypto, Signer, Verifier } from '../crypto.ts';
import { ByteWriter } from '../encoding/byte-writer.ts';
import { equalBytes, fromHex, readU64, toBase64, toHex, utf8 } from '../encoding/bytes.ts';
import { errorsOf, LedgerError } from '../errors.ts';
import { HASH_BYTES, SIGNATURE_BYTES } from '../limits.ts';
import { asHash, type ChannelName, type Hash, numberIn } from '../names.ts';
import {
  base64In,
  formatNote,
  hashesIn,
  keyIdOf,
  type NoteSignature,
  parseNote,
  type SignedNote,
  signatureTypes,
} from './note.ts';

const badCheckpoint = errorsOf('BAD_CHECKPOINT', 'not a valid Cairn checkpoint: ');

const TIME_BYTES = 8;

export interface Checkpoint {
  readonly origin: string;
  readonly size: number;
  readonly root: Hash;
}

export interface SignedCheckpoint extends Checkpoint, SignedNote {}

/** A voter's or a witness's statement that it has seen a checkpoint. */
export interface Cosignature {
  readonly name: string;
  readonly publicKey: Uint8Array;
  readonly timeS: number;
  readonly signature: Uint8Array;
}

export interface Cosigner {
  readonly name: string;
  readonly verifier: Verifier;
}

export interface Origin {
  readonly channel: ChannelName;
  /** Hash of the block that begins the history: block 0, or the newest `recovered` one. */
  readonly history: Hash;
}

const ORIGIN_PATTERN = /^cairn\/([a-z][a-z0-9-]{0,62})\/([0-9a-f]{64})$/;

export const formatOrigin = ({ channel, history }: Origin): string =>
  `cairn/${channel}/${toHex(history)}`;

export function parseOrigin(text: string): Origin | LedgerError {
  const [, channel, history] = ORIGIN_PATTERN.exec(text) ?? [];
  if (channel === undefined || history === undefined) {
    return badCheckpoint('its first line is not cairn/<channel>/<block hash>');
  }
  return { channel: channel as ChannelName, history: asHash(fromHex(history)) };
}

export const cosignerName = (orderer: string): string => `cairn/${orderer}`;

/** Returns true for the name of an orderer, as opposed to a witness or a log. */
export const isCosignerName = (name: string): boolean => /^cairn\/[^/]+$/.test(name);

export function checkpointText({ origin, size, root }: Checkpoint): string {
  return `${origin}\n${size}\n${toBase64(root)}\n`;
}

/** Rejects extension lines, because implementations disagree on whether cosignatures cover them. */
export function parseCheckpointText(text: string): Checkpoint | LedgerError {
  const [origin = '', digits = '', base64 = '', ...rest] = text.split('\n');
  const size = numberIn(digits);
  const root = base64In(base64);
  if (origin === '' || rest.length !== 1 || rest[0] !== '') {
    return badCheckpoint('its text must have three lines: origin, size and root');
  }
  if (!Number.isSafeInteger(size)) return badCheckpoint('its second line is not a size');
  if (root?.length !== HASH_BYTES) return badCheckpoint('its third line is not a root in base64');
  return { origin, size, root: asHash(root) };
}

/** Parses a signed checkpoint without verifying its signatures. */
export function parseCheckpoint(note: string): SignedCheckpoint | LedgerError {
  const signed = parseNote(note);
  if (signed instanceof LedgerError) return signed;
  const checkpoint = parseCheckpointText(signed.text);
  return checkpoint instanceof LedgerError ? checkpoint : { ...checkpoint, ...signed };
}

export function formatCheckpoint(
  checkpoint: Checkpoint,
  signatures: readonly NoteSignature[],
): string {
  return formatNote({ text: checkpointText(checkpoint), signatures });
}

/** Creates the log signature that third-party tools expect, with the origin as the key name. */
export function signAsLog(crypto: Crypto, signer: Signer, checkpoint: Checkpoint): NoteSignature {
  const name = checkpoint.origin;
  const keyId = keyIdOf(crypto, { name, type: signatureTypes.log, publicKey: signer.publicKey });
  return { name, keyId, signature: signer.sign(utf8(checkpointText(checkpoint))) };
}

function cosigningBytes(checkpoint: Checkpoint, timeS: number): Uint8Array {
  return utf8(`cosignature/v1\ntime ${timeS}\n${checkpointText(checkpoint)}`);
}

export function cosign(
  signer: Signer,
  name: string,
  checkpoint: Checkpoint,
  timeS: number,
): Cosignature {
  const signature = signer.sign(cosigningBytes(checkpoint, timeS));
  return { name, publicKey: signer.publicKey, timeS, signature };
}

export function verifyCosignature(
  verifier: Verifier,
  checkpoint: Checkpoint,
  { timeS, signature }: Pick<Cosignature, 'timeS' | 'signature'>,
): boolean {
  return verifier.verify(cosigningBytes(checkpoint, timeS), signature);
}

export function noteSignatureOf(crypto: Crypto, cosignature: Cosignature): NoteSignature {
  const { name, publicKey, timeS, signature } = cosignature;
  const keyId = keyIdOf(crypto, { name, type: signatureTypes.cosignature, publicKey });
  return { name, keyId, signature: new ByteWriter().u64(timeS).put(signature).finish() };
}

/**
 * Returns the cosignatures of the given keys, at most one per key, and ignores other signatures.
 * Returns `BAD_COSIGNATURE` if one of them is invalid.
 */
export function cosignaturesOf(
  crypto: Crypto,
  checkpoint: SignedCheckpoint,
  cosigners: readonly Cosigner[],
): Cosignature[] | LedgerError {
  const found: Cosignature[] = [];
  for (const { name, verifier } of cosigners) {
    const { publicKey } = verifier;
    if (found.some((each) => equalBytes(each.publicKey, publicKey))) continue;
    const keyId = keyIdOf(crypto, { name, type: signatureTypes.cosignature, publicKey });
    const line = checkpoint.signatures.find(
      (each) => each.name === name && equalBytes(each.keyId, keyId),
    );
    if (line === undefined) continue;
    const cosignature = readCosignature(line, publicKey);
    if (cosignature === null || !verifyCosignature(verifier, checkpoint, cosignature)) {
      return new LedgerError('BAD_COSIGNATURE', `the signature of ${name} does not verify`);
    }
    found.push(cosignature);
  }
  return found;
}

function readCosignature(
  { name, signature }: NoteSignature,
  publicKey: Uint8Array,
): Cosignature | null {
  if (signature.length !== TIME_BYTES + SIGNATURE_BYTES) return null;
  const timeS = readU64(signature, 0);
  if (Number.isNaN(timeS)) return null;
  return { name, publicKey, timeS, signature: signature.subarray(TIME_BYTES) };
}

export interface Update {
  readonly oldSize: number;
  readonly consistency: readonly Hash[];
  readonly checkpoint: SignedCheckpoint;
}

export function formatUpdate(
  oldSize: number,
  consistency: readonly Hash[],
  checkpoint: SignedNote,
): string {
  const hashes = consistency.map((hash) => `${toBase64(hash)}\n`).join('');
  return `old ${oldSize}\n${hashes}\n${formatNote(checkpoint)}`;
}

/** Parses an update. Checks only the syntax. */
export function parseUpdate(text: string): Update | LedgerError {
  const end = text.indexOf('\n\n');
  const [first = '', ...lines] = text.slice(0, Math.max(end, 0)).split('\n');
  const oldSize = numberIn(/^old (.*)$/.exec(first)?.[1] ?? '');
  const consistency = hashesIn(lines);
  if (!Number.isSafeInteger(oldSize) || consistency === null) {
    return new LedgerError('BAD_CHECKPOINT', 'an update must start with `old`, a size and hashes');
  }
  const checkpoint = parseCheckpoint(text.slice(end + 2));
  return checkpoint instanceof LedgerError ? checkpoint : { oldSize, consistency, checkpoint };
}
