/**
 * Rewrites a proof for a recipient with a different trust anchor.
 *
 * - For a witness, the proof is moved to the tree that the witness signed.
 * - For a trusted state that covers the block, the proof is moved to the state's tree, which no key
 *   can alter. For a newer block, the handovers since that state are added.
 */
import {
  blockHash,
  type Crypto,
  formatProof,
  isInTree,
  LedgerError,
  nobleCrypto,
  orThrow,
  type ParsedProof,
  parseCheckpoint,
  parseProof,
  type Root,
  type SignedCheckpoint,
} from '@cairn/ledger';
import { type CairnError, cairnError } from '@cairn/transport/errors';
import { unverified } from './fork-error.ts';
import { type LightFetch, nullIfMissing, TreeSource } from './tree-source.ts';
import { parseState, trustFromGenesis } from './verify-proof.ts';

interface TransactionProof extends ParsedProof {
  readonly content: Extract<ParsedProof['content'], { readonly kind: 'transaction' }>;
}

function parseTransactionProof(crypto: Crypto, text: string): TransactionProof {
  const proof = orThrow(parseProof(crypto, text));
  const { content } = proof;
  if (content.kind === 'transaction') return { ...proof, content };
  throw new LedgerError('BAD_PROOF', 'the proof is about a block, not about a transaction');
}

/**
 * Rebuilds a proof against the Merkle tree of another checkpoint. Returns null if that tree has a
 * different block at this position.
 */
async function moveProof(
  checkpoint: SignedCheckpoint,
  { number, content }: TransactionProof,
  tree: TreeSource,
): Promise<string | null> {
  const { crypto } = tree;
  const inclusion = (await tree.inclusion(number, checkpoint.size)) ?? [];
  const moved = { number, inclusion, checkpoint, content };
  const isThere = isInTree(crypto, moved, blockHash(crypto, content.header));
  return isThere ? formatProof(crypto, moved) : null;
}

/**
 * Adds a witness's signature to a proof. Returns the same proof under the witness's checkpoint,
 * whose size may differ from that of the proof's own checkpoint. `fetch` reads the necessary tiles
 * from any orderer or gateway. Rejects with `NOT_CERTIFIED` until the witness has signed the block.
 */
export async function addWitness(
  proof: string,
  checkpoint: string,
  fetch: LightFetch,
  crypto: Crypto = nobleCrypto,
): Promise<string> {
  try {
    const given = parseTransactionProof(crypto, proof);
    const signed = orThrow(parseCheckpoint(checkpoint));
    const { number, content } = given;
    const { size } = signed;
    if (number >= size) {
      const message = `The witness has signed ${size} blocks, and block ${number} is not among them yet.`;
      throw cairnError('NOT_CERTIFIED', { message });
    }
    // Drop the voter changes (handovers) that happened after this checkpoint, because the voters
    // that they introduce did not sign it.
    const handovers = content.handovers.filter(
      (handover) => orThrow(parseProof(crypto, handover)).number < size,
    );
    const next = { ...given, content: { ...content, handovers } };
    const isSame = signed.origin === given.checkpoint.origin;
    const moved = isSame && (await moveProof(signed, next, new TreeSource(crypto, fetch)));
    if (moved) return moved;
    const why = `the witness signed a history with a different block ${number}`;
    throw new LedgerError('FALSE_PROOF', why);
  } catch (error) {
    throw unverified('The signature of the witness cannot be added', error);
  }
}

/**
 * Adds the proofs of the voter changes (handovers) between the trusted state and the proof's
 * signers. Rejects with `PIN_NEEDED` if no chain of handovers connects them.
 */
async function withHandoversSince(
  root: Root,
  proof: TransactionProof,
  tree: TreeSource,
): Promise<string> {
  const { found } = await tree.certify(root, proof.checkpoint);
  if (!(found instanceof LedgerError)) {
    const content = { ...proof.content, handovers: found.handovers };
    return formatProof(tree.crypto, { ...proof, content });
  }
  const { code, message } = found;
  if (code !== 'OTHER_HISTORY' && code !== 'TOO_FEW_SIGNATURES') throw found;
  throw stateTooOld(root, `does not lead to the current voters (${message})`);
}

/** Converts any proof of a transaction to one that verifies against this trusted state. */
export async function proofSince(root: Root, text: string, tree: TreeSource): Promise<string> {
  const proof = parseTransactionProof(tree.crypto, text);
  const { checkpoint } = root;
  // A checkpoint without signatures cannot be embedded in a proof.
  const isOld = checkpoint !== null && proof.number < checkpoint.size;
  if (!isOld || checkpoint.signatures.length === 0) return withHandoversSince(root, proof, tree);
  const old = { ...proof, content: { ...proof.content, handovers: [] } };
  const moved = await moveProof(checkpoint, old, tree).catch(nullIfMissing);
  if (moved !== null) return moved;
  if (proof.checkpoint.origin !== checkpoint.origin) {
    throw stateTooOld(root, 'contains blocks that `cairn recover` has since discarded');
  }
  throw new LedgerError('FALSE_PROOF', `the trusted state has a different block ${proof.number}`);
}

export interface AddHandoversOptions {
  /** The bytes of the genesis block. */
  readonly genesis: Uint8Array;
  /** The output of `cairn channel info --state` that the proof's recipient has. */
  readonly state: string;
  readonly fetch: LightFetch;
  readonly crypto?: Crypto;
}

/**
 * Adds the proofs of voter changes (handovers) that a recipient with this trusted state needs, for
 * example after `addWitness`. Rejects with `PIN_NEEDED` if the state is too old.
 */
export async function addHandovers(
  proof: string,
  { genesis, state, fetch, crypto = nobleCrypto }: AddHandoversOptions,
): Promise<string> {
  try {
    const root = parseState(crypto, trustFromGenesis(crypto, genesis), state);
    const tree = new TreeSource(crypto, fetch);
    return await withHandoversSince(root, parseTransactionProof(crypto, proof), tree);
  } catch (error) {
    throw unverified('No handovers can be added', error);
  }
}

function stateTooOld({ trust }: Root, why: string): CairnError {
  const { channel } = trust.config;
  const message = `The given state of ${channel} ${why}. Get a new one from an administrator: \`cairn channel info -c ${channel} --state\`.`;
  return cairnError('PIN_NEEDED', { channel, message });
}
