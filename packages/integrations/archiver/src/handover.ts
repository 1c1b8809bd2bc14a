/**
 * Validates `handover/N` files. Each holds the proof of a config block, signed by the previous
 * voters.
 */
import {
  type Block,
  configBlockIn,
  configOf,
  cosignaturesOf,
  cosignersAmong,
  equalBytes,
  LedgerError,
  leavingVoters,
  majorityOf,
  type Node,
  orThrow,
  type ParsedProof,
  parseProof,
  utf8Decode,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';

export const parseHandover = (text: Uint8Array): ParsedProof | LedgerError =>
  parseProof(crypto, utf8Decode(text) ?? '');

/**
 * Returns the outgoing voters of a config block, or an empty list if the block does not change the
 * voters' keys. An outgoing voter that an early release did not record in the block is omitted.
 */
export const votersBefore = (block: Block): readonly Node[] =>
  leavingVoters(orThrow(configOf(block)));

/**
 * Returns why the handover is invalid, or null if it is valid. `hash` is the hash of the config
 * block in the chain.
 */
export function checkHandover(
  proof: ParsedProof | LedgerError,
  hash: Uint8Array,
  before: readonly Node[],
): string | null {
  if (proof instanceof LedgerError) return proof.message;
  const block = configBlockIn(crypto, proof);
  if (block instanceof LedgerError) return block.message;
  if (!equalBytes(block.hash, hash)) return 'it contains a different block';
  const signed = cosignaturesOf(crypto, proof.checkpoint, cosignersAmong(crypto, before));
  if (signed instanceof LedgerError) return signed.message;
  if (before.length === 0 || signed.length >= majorityOf(before.length)) return null;
  return `only ${signed.length} of the ${before.length} previous voters signed it`;
}
