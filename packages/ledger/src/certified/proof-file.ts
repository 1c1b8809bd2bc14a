/**
 * The `.tlog-proof` file format (C2SP `tlog-proof`): a block number, the block's inclusion proof,
 * and a signed checkpoint. The `extra` line holds one of the following in base64:
 *
 *   transaction   0x01 | check 4 | header 142 | position u32 | path length u8 | path, 32 each
 *                 | handovers u8 | handovers x { length u32 | proof file } | optional transaction
 *   config block  0x02 | check 4 | block
 *   header        0x03 | check 4 | header 142
 *
 * `check` detects corruption that verification would miss: verification needs valid signatures from
 * only a majority, and would ignore a corrupted extra signature line as belonging to an unknown
 * key. `check` is a truncated hash of the rest of `extra` and of all signature lines whose names
 * start with `cairn/`. It excludes other signatures so that witnesses can add theirs later.
 *
 * Parsing checks only the syntax. `verify-proof.ts` verifies a proof.
 */
import { type Block, merklePathOf } from '../blocks/block.ts';
import type { Crypto } from '../crypto.ts';
import { ByteWriter } from '../encoding/byte-writer.ts';
import {
  concatBytes,
  equalBytes,
  readU32,
  toBase64,
  utf8,
  utf8Decode,
  viewOf,
} from '../encoding/bytes.ts';
import { assert, attempt, LedgerError, type LedgerErrorCode } from '../errors.ts';
import { BLOCK_BYTES_MAX, HASH_BYTES, HEADER_BYTES } from '../limits.ts';
import { asHash, type BlockNumber, type Hash, numberIn } from '../names.ts';
import { blockInclusion, type ReadHashes } from './block-tree.ts';
import { parseCheckpoint, type SignedCheckpoint } from './checkpoint.ts';
import {
  base64In,
  formatNote,
  hashesIn,
  normalizeNoteText,
  type SignedNote,
  signatureLine,
} from './note.ts';

const FIRST_LINE = 'c2sp.org/tlog-proof@v1';
/** Allows for a 640 KiB transaction and a few hundred handovers (proofs of membership changes). */
const CHARACTERS_MAX = 16 * 1024 * 1024;
const CAIRN_SIGNER_PREFIX = 'cairn/';
const CHECKSUM_BYTES = 4;

export interface TransactionContent {
  readonly kind: 'transaction';
  readonly header: Uint8Array;
  readonly position: number;
  readonly path: readonly Hash[];
  /** The proof files of the config blocks that changed the voters, oldest first. */
  readonly handovers: readonly string[];
  readonly transaction: Uint8Array | null;
}

export type ProofContent =
  | TransactionContent
  | { readonly kind: 'config'; readonly block: Uint8Array }
  | { readonly kind: 'header'; readonly header: Uint8Array };

export interface ProofFile {
  readonly number: BlockNumber;
  /** Hashes from the block up to the root of the checkpoint. */
  readonly inclusion: readonly Hash[];
  readonly checkpoint: SignedNote;
  readonly content: ProofContent;
}

export interface ParsedProof extends ProofFile {
  readonly checkpoint: SignedCheckpoint;
}

export function formatProof(crypto: Crypto, proof: ProofFile): string {
  const { number, inclusion, checkpoint, content } = proof;
  const data = encodeContent(content);
  const check = checksumOf(crypto, data, checkpoint);
  const extra = concatBytes(Uint8Array.of(kinds[content.kind]), check, data);
  const hashes = inclusion.map((hash) => `${toBase64(hash)}\n`).join('');
  return `${FIRST_LINE}\nextra ${toBase64(extra)}\nindex ${number}\n${hashes}\n${formatNote(checkpoint)}`;
}

/**
 * Creates the error for a proof whose text was altered. The change may be accidental: email clients
 * wrap long lines, and editors remove empty lines.
 */
export const alteredProof = (code: LedgerErrorCode, why: string): LedgerError =>
  new LedgerError(
    code,
    `the file was altered or damaged (${why}). Do not rely on it. Ask its sender for the original file, as an attachment`,
  );

const badFile = (why: string): LedgerError => alteredProof('BAD_PROOF', why);

/** Parses a proof file. Tolerates a byte order mark, other line endings and extra whitespace. */
export const parseProof = (crypto: Crypto, text: string): ParsedProof | LedgerError =>
  attempt(() => readProof(crypto, text));

function readProof(crypto: Crypto, text: string): ParsedProof {
  if (text.length > CHARACTERS_MAX) throw badFile(`it has over ${CHARACTERS_MAX} characters`);
  const tidy = normalizeNoteText(text);
  const end = tidy.indexOf('\n\n');
  const [first, extra = '', index = '', ...hashes] = tidy.slice(0, Math.max(end, 0)).split('\n');
  if (!text.includes(FIRST_LINE)) {
    throw new LedgerError(
      'BAD_PROOF',
      `not a Cairn proof: it does not have the line ${FIRST_LINE}. Get the file again, as an attachment`,
    );
  }
  if (first !== FIRST_LINE) throw badFile('its first line or its empty line is not in place');
  const number = numberIn(/^index (.*)$/.exec(index)?.[1] ?? '');
  if (!extra.startsWith('extra ') || !Number.isSafeInteger(number)) {
    throw badFile('its second and third line are not `extra` with data and `index` with a number');
  }
  const inclusion = hashesIn(hashes);
  if (inclusion === null) {
    throw badFile('a line between `index` and the checkpoint is not a hash in base64');
  }
  const checkpoint = parseCheckpoint(tidy.slice(end + 2));
  if (checkpoint instanceof LedgerError) throw alteredProof(checkpoint.code, checkpoint.message);
  const { take, u8 } = createFieldReader(
    base64In(extra.slice('extra '.length)) ?? new Uint8Array(0),
  );
  const [kind, check, rest] = [u8(), take(CHECKSUM_BYTES), take()];
  if (!equalBytes(check, checksumOf(crypto, rest, checkpoint))) {
    throw badFile('its content and signatures do not match its checksum');
  }
  return { number: number as BlockNumber, inclusion, checkpoint, content: readContent(kind, rest) };
}

const kinds = { transaction: 0x01, config: 0x02, header: 0x03 } as const;

function checksumOf(crypto: Crypto, data: Uint8Array, { signatures }: SignedNote): Uint8Array {
  const own = signatures.filter(({ name }) => name.startsWith(CAIRN_SIGNER_PREFIX));
  const lines = utf8(own.map(signatureLine).join(''));
  return crypto.sha256(concatBytes(data, lines)).subarray(0, CHECKSUM_BYTES);
}

/** Reads consecutive fields. Calling `take` without a length returns the remaining bytes. */
function createFieldReader(bytes: Uint8Array) {
  let at = 0;
  const take = (length = bytes.length - at): Uint8Array => {
    if (at + length > bytes.length) throw badFile('the data after `extra` is truncated');
    at += length;
    return viewOf(bytes, at - length, at);
  };
  return { take, u8: () => take(1)[0]!, u32: () => readU32(take(4), 0) };
}

function encodeContent(content: ProofContent): Uint8Array {
  if (content.kind === 'config') return content.block;
  assert(content.header.length === HEADER_BYTES, 'a proof must contain one complete header');
  if (content.kind === 'header') return content.header;
  const { header, position, path, handovers, transaction } = content;
  const bytes = new ByteWriter().put(header).u32(position).u8(path.length);
  for (const hash of path) bytes.put(hash);
  bytes.u8(handovers.length);
  for (const text of handovers.map(utf8)) bytes.u32(text.length).put(text);
  if (transaction !== null) bytes.put(transaction);
  return bytes.finish();
}

function readContent(kind: number, bytes: Uint8Array): ProofContent {
  if (kind === kinds.transaction) return readTransactionContent(bytes);
  if (kind === kinds.config && bytes.length <= BLOCK_BYTES_MAX) {
    return { kind: 'config', block: bytes };
  }
  if (kind === kinds.header && bytes.length === HEADER_BYTES) {
    return { kind: 'header', header: bytes };
  }
  throw badFile('the data after `extra` is not in a format that Cairn recognizes');
}

function readTransactionContent(bytes: Uint8Array): TransactionContent {
  const parts = createFieldReader(bytes);
  const header = parts.take(HEADER_BYTES);
  const position = parts.u32();
  const path = Array.from({ length: parts.u8() }, () => asHash(parts.take(HASH_BYTES)));
  const handovers = Array.from({ length: parts.u8() }, () => {
    const text = utf8Decode(parts.take(parts.u32()));
    if (text) return text;
    throw badFile('a handover in the data after `extra` is not valid text');
  });
  const rest = parts.take();
  const transaction = rest.length === 0 ? null : rest;
  return { kind: 'transaction', header, position, path, handovers, transaction };
}

/** A checkpoint, with either the hashes of its tree or the block's inclusion path in that tree. */
export type ProofSource = {
  readonly crypto: Crypto;
  readonly checkpoint: SignedCheckpoint;
} & ({ readonly read: ReadHashes } | { readonly inclusion: readonly Hash[] });

type HeaderBytes = Pick<Block, 'header' | 'bytes'>;

/** `handovers` are the proofs of membership changes that precede the checkpoint, oldest first. */
export function proveTransaction(
  source: ProofSource,
  block: Block,
  position: number,
  handovers: readonly string[],
): string {
  const { crypto } = source;
  return proofOf(source, block, {
    kind: 'transaction',
    header: headerOf(block),
    position,
    path: merklePathOf(crypto, block, position),
    handovers,
    transaction: viewOf(block.bytes, block.body.starts[position]!, block.body.ends[position]!),
  });
}

/**
 * Creates a proof that contains an entire config block. If the block changes the voters, this proof
 * is called a handover.
 */
export function proveConfig(source: ProofSource, block: Block): string {
  return proofOf(source, block, { kind: 'config', block: block.bytes });
}

/** Creates a proof of a block's header. The block's body is not needed. */
export function proveHeader(source: ProofSource, block: HeaderBytes): string {
  return proofOf(source, block, { kind: 'header', header: headerOf(block) });
}

function proofOf(source: ProofSource, block: HeaderBytes, content: ProofContent): string {
  const { crypto, checkpoint } = source;
  const { number } = block.header;
  const inclusion =
    'inclusion' in source
      ? source.inclusion
      : blockInclusion(crypto, source.read, number, checkpoint.size);
  return formatProof(crypto, { number, inclusion, checkpoint, content });
}

const headerOf = ({ bytes }: HeaderBytes): Uint8Array => viewOf(bytes, 0, HEADER_BYTES);
