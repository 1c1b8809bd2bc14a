/** What a file `handover/N` has to contain: the proof of a config block, signed by the voters before it. */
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

/** Of the configuration in a block, without what an early release left out. */
export const votersBefore = (block: Block): readonly Node[] =>
  leavingVoters(orThrow(configOf(block)));

/** `hash`: of the config block that the chain has there. */
export function checkHandover(
  proof: ParsedProof | LedgerError,
  hash: Uint8Array,
  before: readonly Node[],
): string | null {
  const block = proof instanceof LedgerError ? proof : configBlockIn(crypto, proof);
  if (proof instanceof LedgerError || block instanceof LedgerError) {
    return (block as LedgerError).message;
  }
  if (!equalBytes(block.hash, hash)) return 'it contains another block';
  const signed = cosignaturesOf(crypto, proof.checkpoint, cosignersAmong(crypto, before));
  if (signed instanceof LedgerError) return signed.message;
  if (before.length === 0 || signed.length >= majorityOf(before.length)) return null;
  return `${signed.length} of the ${before.length} voters before it have signed`;
}
