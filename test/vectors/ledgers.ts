/**
 * Builds ledgers with valid and invalid blocks, their trees, and proofs signed by arbitrary keys.
 */
import {
  type Block,
  blockLeaf,
  buildBlock,
  cosign,
  cosignerName,
  encodeBodyTransaction,
  formatCheckpoint,
  formatOrigin,
  formatProof,
  merkleRoot,
  type NoteSignature,
  noteSignatureOf,
  orThrow,
  type ProofFile,
  parseBlockNumber,
  parseCheckpoint,
  parseProof,
  parseTxId,
  proveConfig,
  proveTransaction,
  type ReadHashes,
  type SignedCheckpoint,
  signAsLog,
  TILE_WIDTH,
  treeRoot,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { type ModelChannel, signerOf, type Voter } from '../support/model-channel.ts';

type TransactionContent = Extract<ProofFile['content'], { kind: 'transaction' }>;

export interface Ledger {
  readonly blocks: readonly Block[];
  /** The first line of the ledger's checkpoints. */
  readonly origin: string;
}

const SIGNED_AT_S = 1_795_000_000;

export const ledgerOf = ({ blocks, config }: ModelChannel): Ledger => ({
  blocks: [...blocks],
  origin: formatOrigin({ channel: config.channel, history: blocks[0]!.hash }),
});

const readerOf =
  ({ blocks }: Ledger): ReadHashes =>
  (level, first, count) => {
    const width = TILE_WIDTH ** level;
    const hashes = Array.from({ length: count }, (_, at) => {
      const from = (first + at) * width;
      const leaves = blocks.slice(from, from + width).map(({ hash }) => blockLeaf(crypto, hash));
      return merkleRoot(crypto, Uint8Array.from(Buffer.concat(leaves)), width);
    });
    return Uint8Array.from(Buffer.concat(hashes));
  };

/**
 * Returns a checkpoint of the whole ledger, cosigned by these voters. The first voter also adds the
 * log's own signature.
 */
export function certify(ledger: Ledger, by: readonly Voter[]): SignedCheckpoint {
  const { origin, blocks } = ledger;
  const root = treeRoot(crypto, readerOf(ledger), blocks.length);
  const checkpoint = { origin, size: blocks.length, root };
  const lines = by.map(([id, generation]) => {
    const name = cosignerName(`orderer${id}`);
    const signature = cosign(signerOf(id, generation), name, checkpoint, SIGNED_AT_S);
    return noteSignatureOf(crypto, signature);
  });
  const log = signAsLog(crypto, signerOf(...by[0]!), checkpoint);
  return orThrow(parseCheckpoint(formatCheckpoint(checkpoint, [log, ...lines])));
}

export const sourceOf = (ledger: Ledger, by: readonly Voter[]) => ({
  crypto,
  read: readerOf(ledger),
  checkpoint: certify(ledger, by),
});

/** Returns the proof of a block's last transaction. */
export function prove(
  ledger: Ledger,
  number: number,
  by: readonly Voter[],
  handovers: readonly string[] = [],
): string {
  const block = ledger.blocks[number]!;
  return proveTransaction(sourceOf(ledger, by), block, block.body.count - 1, handovers);
}

/** Returns a proof that presents the latest block as a config block. */
export const handOver = (ledger: Ledger, by: readonly Voter[]): string =>
  proveConfig(sourceOf(ledger, by), ledger.blocks.at(-1)!);

export interface NextBlock {
  readonly kind?: 'data' | 'config';
  readonly id?: string;
  readonly payload: string;
}

/** Appends a block without validating it. */
export function withBlock(
  { blocks, origin }: Ledger,
  { kind = 'config', id, payload }: NextBlock,
): Ledger {
  const number = parseBlockNumber(blocks.length);
  const { header, hash } = blocks.at(-1)!;
  const next = { kind, number, channelId: blocks[0]!.hash, previousHash: hash, proposer: 1 };
  const transaction = { id: parseTxId(id ?? `config-${number}`), payload: utf8(payload) };
  const block = buildBlock({
    crypto,
    signer: signerOf(1),
    header: { ...header, ...next },
    parts: [encodeBodyTransaction(transaction)],
  });
  return { blocks: [...blocks, block], origin };
}

/** Replaces parts of a proof, and recomputes its checksum. */
export function changed(text: string, change: (proof: ProofFile) => Partial<ProofFile>): string {
  const proof = orThrow(parseProof(crypto, text));
  return formatProof(crypto, { ...proof, ...change(proof) });
}

/** Replaces the signatures of a note. */
export const withSigned = (
  { text, signatures }: SignedCheckpoint,
  change: (line: NoteSignature) => NoteSignature,
) => ({ text, signatures: signatures.map(change) });

export const withSignatures = (
  text: string,
  change: (signatures: readonly NoteSignature[]) => readonly NoteSignature[],
): string =>
  changed(text, ({ checkpoint }) => ({
    checkpoint: { text: checkpoint.text, signatures: change(checkpoint.signatures) },
  }));

export const withContent = (
  text: string,
  change: (content: TransactionContent) => Partial<TransactionContent>,
): string =>
  changed(text, ({ content }) => {
    if (content.kind !== 'transaction') throw new Error('this proof is not about a transaction');
    return { content: { ...content, ...change(content) } };
  });

/** Flips a bit in the last byte. */
export const damaged = (bytes: Uint8Array): Uint8Array =>
  Uint8Array.from([...bytes.subarray(0, -1), bytes.at(-1)! ^ 1]);
