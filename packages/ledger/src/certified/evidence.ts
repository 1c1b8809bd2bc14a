/**
 * Evidence that orderers signed conflicting statements, as text that a third party can verify
 * offline.
 *
 *   cairn/evidence@v1                       cairn/evidence@v1
 *   fork                                    blocks
 *   key <name+id+base64>                    key <name+id+base64>
 *   root <base64>                           block <base64 of header 142 | signature 64>
 *   <hash of the consistency proof>         block <the same for the other block>
 *
 *   <checkpoint>
 *
 *   <checkpoint of the same or a larger size>
 *
 * `fork` shows that a prefix of the second tree has the root `root`, which differs from the first
 * checkpoint's root for the same size. The keys are the cosigners' keys. An orderer that signed
 * both checkpoints either lied or ran on an old copy of its data.
 *
 * `blocks` shows two different blocks with the same number and term, signed with the same key.
 *
 * Anyone can sign conflicting statements with their own keys and attach any name to a key. The
 * reader therefore supplies the channel's known keys and their names, and other keys are ignored.
 */
import { type BlockHead, decodeBlockHead, verifySignature } from '../blocks/block.ts';
import { verifyConsistency } from '../blocks/merkle.ts';
import type { Crypto } from '../crypto.ts';
import { equalBytes, toBase64, toHex, viewOf } from '../encoding/bytes.ts';
import { encodeKey } from '../encoding/nkey.ts';
import { attempt, errorsOf, LedgerError, orThrow } from '../errors.ts';
import { BODY_OFFSET } from '../limits.ts';
import type { Hash } from '../names.ts';
import {
  type Cosignature,
  type Cosigner,
  cosignaturesOf,
  parseCheckpoint,
  type SignedCheckpoint,
} from './checkpoint.ts';
import {
  base64In,
  formatNote,
  formatNoteKey,
  hashesIn,
  normalizeNoteText,
  parseNoteKey,
  type SignedNote,
  signatureTypes,
} from './note.ts';

const badEvidence = errorsOf('BAD_EVIDENCE', 'the evidence does not prove a contradiction: ');

const FIRST_LINE = 'cairn/evidence@v1';
const CHARACTERS_MAX = 1024 * 1024;
const KEYS_MAX = 1_000;

export interface Fork {
  readonly cosigners: readonly Cosigner[];
  /** The checkpoint whose size is less than or equal to the other's. */
  readonly first: SignedNote;
  readonly second: SignedNote;
  /** The root of the second tree when truncated to the size of the first. */
  readonly otherRoot: Hash;
  /** The consistency proof from `otherRoot` to the root of the second checkpoint. */
  readonly consistency: readonly Hash[];
}

/** Reports a fork: a majority of the voters signed each of two conflicting histories. */
export class TwoHistoriesError extends LedgerError {
  readonly evidence: string;

  constructor(crypto: Crypto, fork: Fork & { readonly first: SignedCheckpoint }) {
    const histories = `two histories that differ within the first ${fork.first.size} blocks`;
    super('TWO_HISTORIES', `a majority of its voters signed ${histories}. Keep the evidence`);
    this.evidence = formatFork(crypto, fork);
  }
}

export interface Contradiction {
  readonly kind: 'fork' | 'blocks';
  /** Identifies the channel: the origin line of the checkpoints, or the channel id in hex. */
  readonly of: string;
  /** The conflict is within the first `height` blocks. */
  readonly height: number;
  readonly liars: readonly Signatory[];
  /** Keys that signed only one of the two checkpoints. */
  readonly others: readonly Signatory[];
}

export interface Signatory {
  /** The member that has this key or, if no members are known, the name given in the evidence. */
  readonly name: string;
  /** `U...` */
  readonly key: string;
}

export function formatFork(crypto: Crypto, fork: Fork): string {
  const { cosigners, first, second, otherRoot, consistency } = fork;
  const keys = cosigners.map(({ name, verifier }) => keyLine(crypto, name, verifier.publicKey));
  const hashes = consistency.map((hash) => `${toBase64(hash)}\n`);
  const head = `${FIRST_LINE}\nfork\n${keys.join('')}root ${toBase64(otherRoot)}\n${hashes.join('')}`;
  return `${head}\n${formatNote(first)}\n${formatNote(second)}`;
}

/** Formats evidence from two blocks with the same number and term. Only their heads are used. */
export function formatTwoBlocks(
  crypto: Crypto,
  { name, verifier }: Cosigner,
  blocks: readonly [Uint8Array, Uint8Array],
): string {
  const lines = blocks.map((bytes) => `block ${toBase64(viewOf(bytes, 0, BODY_OFFSET))}\n`);
  return `${FIRST_LINE}\nblocks\n${keyLine(crypto, name, verifier.publicKey)}${lines.join('')}`;
}

function keyLine(crypto: Crypto, name: string, publicKey: Uint8Array): string {
  const type = signatureTypes.cosignature;
  return `key ${formatNoteKey(crypto, { name, type, publicKey })}\n`;
}

/** Maps public keys (`U...`) to member names. */
export type KeyNames = ReadonlyMap<string, string>;

/**
 * Verifies evidence, or returns `BAD_EVIDENCE` and the reason. If `names` is omitted, signatures by
 * any key are accepted.
 */
export const judgeEvidence = (
  crypto: Crypto,
  text: string,
  names: KeyNames | null = null,
): Contradiction | LedgerError => attempt(() => findContradiction(crypto, text, names));

function findContradiction(crypto: Crypto, text: string, names: KeyNames | null): Contradiction {
  requireEvidence(text.length <= CHARACTERS_MAX, `it has over ${CHARACTERS_MAX} characters`);
  const [head = '', ...notes] = normalizeNoteText(text.trim()).split('\n\n');
  const [first, kind, ...rest] = head.trimEnd().split('\n');
  requireEvidence(first === FIRST_LINE, `it does not begin with the line ${FIRST_LINE}`);
  const keyLines = rest.filter((line) => line.startsWith('key '));
  requireEvidence(keyLines.length <= KEYS_MAX, `it names over ${KEYS_MAX} keys`);
  const cosigners = keyLines
    .map((line) => orThrow(parseNoteKey(crypto, line.slice('key '.length))))
    .filter(({ publicKey }) => names === null || names.has(encodeKey(publicKey)))
    .map(({ name, publicKey }): ListedKey => {
      const key = encodeKey(publicKey);
      const signatory = { name: names?.get(key) ?? name, key };
      return { name, verifier: crypto.createVerifier(publicKey), signatory };
    });
  const hasKnownKey = keyLines.length === 0 || cosigners.length > 0;
  requireEvidence(hasKnownKey, 'none of its keys is a known key of the channel');
  const lines = rest.slice(keyLines.length);
  const isFork = kind === 'fork' && notes.length === 4;
  const isComplete = isFork || (kind === 'blocks' && notes.length === 0);
  requireEvidence(isComplete, 'it contains neither two checkpoints nor two blocks');
  if (isFork) return judgeFork(crypto, cosigners, lines, notes);
  return judgeBlocks(crypto, cosigners[0], lines);
}

/** A key that the evidence lists, with its name in the result. */
interface ListedKey extends Cosigner {
  readonly signatory: Signatory;
}

function judgeFork(
  crypto: Crypto,
  cosigners: readonly ListedKey[],
  [rootLine = '', ...hashes]: readonly string[],
  parts: readonly string[],
): Contradiction {
  const first = orThrow(parseCheckpoint(`${parts[0]}\n\n${parts[1]}\n`));
  const second = orThrow(parseCheckpoint(`${parts[2]}\n\n${parts[3]}`));
  const [oldRoot, ...proof] = hashesIn([rootLine.replace(/^root /, ''), ...hashes]) ?? [];
  if (oldRoot === undefined) throw badEvidence('its hashes are damaged');
  requireEvidence(first.origin === second.origin, 'the checkpoints have different origins');
  requireEvidence(!equalBytes(oldRoot, first.root), 'the checkpoints agree');
  const sizes = { oldSize: first.size, newSize: second.size };
  const leads = verifyConsistency(crypto, { ...sizes, proof, oldRoot, newRoot: second.root });
  requireEvidence(leads, 'the other root does not lead to the second checkpoint');
  const signatoryOf = ({ publicKey }: Cosignature): Signatory =>
    cosigners.find(({ verifier }) => equalBytes(verifier.publicKey, publicKey))!.signatory;
  const before = orThrow(cosignaturesOf(crypto, first, cosigners)).map(signatoryOf);
  const after = orThrow(cosignaturesOf(crypto, second, cosigners)).map(signatoryOf);
  const areSigned = before.length > 0 && after.length > 0;
  requireEvidence(areSigned, 'one of the checkpoints is not signed by any of the listed keys');
  const liars = before.filter((each) => after.includes(each));
  const others = [...before, ...after].filter((each) => !liars.includes(each));
  return { kind: 'fork', of: first.origin, height: first.size, liars, others };
}

function judgeBlocks(
  crypto: Crypto,
  cosigner: ListedKey | undefined,
  lines: string[],
): Contradiction {
  const heads = lines.map((line) => headIn(crypto, line));
  const [left, right] = heads;
  if (cosigner === undefined || heads.length !== 2 || !left || !right) {
    throw badEvidence('it does not contain a key and the headers of two blocks');
  }
  const isSamePosition =
    left.header.number === right.header.number &&
    left.header.term === right.header.term &&
    equalBytes(left.header.channelId, right.header.channelId);
  requireEvidence(isSamePosition, 'the blocks have different numbers, terms or channels');
  requireEvidence(!equalBytes(left.hash, right.hash), 'both blocks are the same');
  const areSigned = [left, right].every((head) => verifySignature(head, cosigner.verifier));
  requireEvidence(areSigned, 'the blocks are not both signed with the named key');
  const { channelId, number } = left.header;
  const liars = [cosigner.signatory];
  return { kind: 'blocks', of: toHex(channelId), height: number + 1, liars, others: [] };
}

function headIn(crypto: Crypto, line: string): BlockHead | null {
  const bytes = line.startsWith('block ') ? base64In(line.slice('block '.length)) : null;
  const head = bytes?.length === BODY_OFFSET ? decodeBlockHead(crypto, bytes) : null;
  return head instanceof LedgerError ? null : head;
}

function requireEvidence(holds: boolean, otherwise: string): void {
  if (!holds) throw badEvidence(otherwise);
}
