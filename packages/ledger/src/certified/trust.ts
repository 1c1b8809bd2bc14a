/**
 * A `Trust` is the set of voters, from one verified configuration, whose cosignatures a reader
 * accepts. `walkHandovers` advances from those voters to their successors by following handovers. A
 * handover is the proof of a config block that changes the voters, signed by the previous voters.
 *
 * Invariant: The configuration of a `Trust` comes from the genesis block, from a block certified by
 * a majority of the voters of an earlier `Trust`, or from a block that the application trusts.
 */
import { verifierOf } from '../blocks/authors.ts';
import { type Block, decodeBlock, rootOf, verifySignature } from '../blocks/block.ts';
import { verifyInclusion } from '../blocks/merkle.ts';
import type { ChannelConfig, Node } from '../config/config.ts';
import { configOf, decodeGenesis } from '../config/genesis.ts';
import { votersOf } from '../config/membership.ts';
import type { Crypto } from '../crypto.ts';
import { equalBytes, utf8 } from '../encoding/bytes.ts';
import { decodeKey } from '../encoding/nkey.ts';
import { errorsOf, LedgerError, orThrow, stateError } from '../errors.ts';
import type { BlockNumber, Hash } from '../names.ts';
import { blockLeaf } from './block-tree.ts';
import {
  type Checkpoint,
  type Cosignature,
  type Cosigner,
  cosignaturesOf,
  cosignerName,
  formatOrigin,
  isCosignerName,
  type SignedCheckpoint,
} from './checkpoint.ts';
import { TwoHistoriesError } from './evidence.ts';
import { formatNoteKey, keyIdOf, type SignatureType, signatureTypes } from './note.ts';
import { type ParsedProof, parseProof } from './proof-file.ts';
import { hasMajority, majorityOf, votingGroups } from './quorum.ts';

export interface Trust {
  readonly channelId: Hash;
  /** First line of the checkpoints that these voters sign. */
  readonly origin: string;
  readonly block: Block;
  readonly number: BlockNumber;
  readonly config: ChannelConfig;
  readonly cosigners: readonly Cosigner[];
}

/** Creates the initial `Trust` from a genesis block that the application trusts. */
export function trustGenesis(crypto: Crypto, bytes: Uint8Array): Trust | LedgerError {
  const genesis = decodeGenesis(crypto, bytes);
  if (genesis instanceof LedgerError) return genesis;
  const { block, config } = genesis;
  const origin = formatOrigin({ channel: config.channel, history: block.hash });
  return { channelId: block.hash, origin, ...votersAt(crypto, block, config) };
}

/** Returns the `Trust` for the voters of a config block that the caller has verified. */
export function trustAfter(crypto: Crypto, trust: Trust, block: Block): Trust | LedgerError {
  const config = configOf(block);
  return config instanceof LedgerError ? config : { ...trust, ...votersAt(crypto, block, config) };
}

const votersAt = (crypto: Crypto, block: Block, config: ChannelConfig) => ({
  block,
  number: block.header.number,
  config,
  cosigners: cosignersAmong(crypto, votersOf(config)),
});

export const cosignersAmong = (crypto: Crypto, nodes: readonly Node[]): readonly Cosigner[] =>
  nodes.map(({ name, key }) => ({ name: cosignerName(name), verifier: verifierOf(crypto, key) }));

/**
 * Returns the voters' cosignatures on a checkpoint. Fails with `OTHER_HISTORY` for a different
 * origin, `BAD_COSIGNATURE` for an invalid signature, or `TOO_FEW_SIGNATURES` if fewer than
 * `needed` voters have signed.
 */
export function certifiersOf(
  crypto: Crypto,
  trust: Trust,
  checkpoint: SignedCheckpoint,
  needed = majorityOf(trust.cosigners.length),
): Cosignature[] | LedgerError {
  if (checkpoint.origin !== trust.origin) {
    const other = checkpoint.origin.slice(0, 150);
    const message = `the checkpoint belongs to ${other}, not to ${trust.origin}`;
    return new LedgerError('OTHER_HISTORY', message);
  }
  const cosignatures = cosignaturesOf(crypto, checkpoint, trust.cosigners);
  if (cosignatures instanceof LedgerError) return cosignatures;
  if (!isLogSignatureValid(crypto, trust, checkpoint)) {
    return new LedgerError('BAD_COSIGNATURE', 'the signature of the responding orderer is invalid');
  }
  if (cosignatures.length >= needed) return cosignatures;
  return new LedgerError(
    'TOO_FEW_SIGNATURES',
    `${cosignatures.length} of the ${trust.cosigners.length} voters of block ${trust.number} signed the checkpoint, but ${needed} must sign`,
  );
}

/**
 * Verifies the signatures that orderers added in the role of the log (see `signAsLog`). Signatures
 * by keys that do not belong to the trusted voters are ignored.
 */
function isLogSignatureValid(
  crypto: Crypto,
  { cosigners }: Trust,
  { origin, text, signatures }: SignedCheckpoint,
): boolean {
  return signatures.every(({ name, keyId, signature }) => {
    if (name !== origin) return true;
    const signer = cosigners.find(({ verifier: { publicKey } }) => {
      const id = keyIdOf(crypto, { name, type: signatureTypes.log, publicKey });
      return equalBytes(id, keyId);
    });
    return signer?.verifier.verify(utf8(text), signature) ?? true;
  });
}

const badHandover = errorsOf('BAD_HANDOVER', 'a handover to new voters is invalid: ');

/** Whether the proof's checkpoint includes this block hash at the proof's block number. */
export function isInTree(crypto: Crypto, proof: ParsedProof, blockHash: Hash): boolean {
  const { number: index, inclusion, checkpoint } = proof;
  const { size: treeSize, root } = checkpoint;
  const leaf = blockLeaf(crypto, blockHash);
  return verifyInclusion(crypto, { leaf, index, treeSize, proof: inclusion, root });
}

/** Like `successorsOf`, but takes the text of a proof file and parses it first. */
export function applyHandover(
  crypto: Crypto,
  trust: Trust,
  text: string,
): Trust | LedgerError | null {
  const proof = parseProof(crypto, text);
  return proof instanceof LedgerError ? proof : successorsOf(crypto, trust, proof);
}

/**
 * Returns the `Trust` for the new voters in a handover (the proof of a membership change). Returns
 * null if the handover is not for a later configuration, or was not signed by a majority of the
 * trusted voters.
 */
function successorsOf(
  crypto: Crypto,
  trust: Trust,
  handover: ParsedProof,
): Trust | LedgerError | null {
  const block = configBlockIn(crypto, handover);
  if (block instanceof LedgerError) return block;
  if (handover.number <= trust.number) return null;
  const certifiers = certifiersOf(crypto, trust, handover.checkpoint);
  if (!(certifiers instanceof LedgerError)) return trustAfter(crypto, trust, block);
  return certifiers.code === 'TOO_FEW_SIGNATURES' ? null : certifiers;
}

/** Returns a proof's config block after checking its inclusion. Does not verify signatures. */
export function configBlockIn(crypto: Crypto, proof: ParsedProof): Block | LedgerError {
  const { content, number } = proof;
  if (content.kind !== 'config') return badHandover('it contains no config block');
  const block = decodeBlock(crypto, content.block);
  if (block instanceof LedgerError) return block;
  if (block.header.number !== number) return badHandover('its config block has the wrong number');
  if (!equalBytes(block.header.transactionsRoot, rootOf(crypto, block))) {
    return badHandover('the configuration does not hash to the root in its block');
  }
  if (isInTree(crypto, proof, block.hash)) return block;
  return badHandover('its tree has a different block at that position');
}

/**
 * Returns true if a majority of voters signed a trusted state's checkpoint, and false if only the
 * application vouches for it. Returns an error if the state's text, signatures and configuration
 * are inconsistent.
 *
 * A majority of the outgoing voters is also sufficient, because they sign the checkpoint whose last
 * block is the membership change.
 */
export function isSignedState(
  crypto: Crypto,
  trust: Trust,
  checkpoint: SignedCheckpoint,
): boolean | LedgerError {
  const cosigners = cosignersAmong(crypto, trust.config.nodes);
  const found = certifiersOf(crypto, { ...trust, cosigners }, checkpoint, 0);
  if (found instanceof LedgerError) return found;
  if (found.length === 0 && checkpoint.signatures.some(({ name }) => isCosignerName(name))) {
    const why = 'it is not signed by any voter in its configuration';
    return new LedgerError('TOO_FEW_SIGNATURES', why);
  }
  return votingGroups(trust.config).some((group) => hasMajority(group, found));
}

export function faultOfConfigBlock(crypto: Crypto, { block, config }: Trust): string | null {
  const { transactionsRoot, proposer } = block.header;
  if (!equalBytes(transactionsRoot, rootOf(crypto, block))) {
    return 'the configuration does not hash to the root in its block';
  }
  // If this block removes the leader that signed it, the leader's key is not in the configuration.
  const node = config.nodes.find(({ id }) => id === proposer);
  if (node === undefined || verifySignature(block, verifierOf(crypto, node.key))) return null;
  return 'the signature of its config block does not verify';
}

/**
 * Creates the error for a conflict between an unsigned trusted state and a checkpoint that the
 * voters signed. The voters never signed the trusted state, so the conflict is not evidence against
 * them.
 */
export function unsignedStateConflict(trust: Trust, { size }: SignedCheckpoint): LedgerError {
  return stateError(
    `has a different tree of ${size} blocks from the one that the voters signed. The state is not signed by a majority of voters, so it may be damaged. Get it again from an administrator: \`cairn channel info -c ${trust.config.channel} --state\``,
  );
}

/**
 * All verifiers use the same procedure to decide whether to accept a checkpoint:
 * 1. Accept it if it is the checkpoint of the trusted state, even without signatures.
 * 2. Accept it if a majority of the trusted voters signed it.
 * 3. Otherwise, find the first handover to a later configuration that a majority of the trusted
 *    voters signed, trust the voters of that configuration, and repeat step 2.
 * 4. Reject it if there are no more handovers.
 *
 * The initial voters are those of the trusted state or, if there is none, of the genesis block.
 * Keys that were replaced before the trusted state therefore cannot sign anything that is accepted.
 */

/** A trust anchor: the data that a reader trusts before it verifies any signature. */
export interface Root {
  readonly trust: Trust;
  /** The checkpoint of the trusted state, or null if the anchor is the genesis block. */
  readonly checkpoint: SignedCheckpoint | null;
}

export interface Certified {
  /** The voters that signed the checkpoint. */
  readonly trust: Trust;
  readonly cosignatures: readonly Cosignature[];
  /**
   * Of all the voter sets that verification relied on, the one whose majority takes the fewest
   * keys. Null if the checkpoint is the trusted state's own.
   */
  readonly weakest: Trust | null;
  /** The proofs of the membership changes (handovers) that lead to these voters, oldest first. */
  readonly handovers: readonly string[];
}

/**
 * Returns the latest time such that a majority of the voters signed at or after it, or undefined if
 * no majority has signed.
 */
export function majoritySignedAtMs({ cosignatures, trust }: Certified): number | undefined {
  const times = cosignatures.map(({ timeS }) => timeS * 1000).sort((left, right) => right - left);
  return times[quorumOf(trust) - 1];
}

/**
 * A checkpoint verification in progress. If too few trusted voters have signed, it yields a request
 * for the first handover (proof of a membership change) at or after block `from`. The caller
 * responds with the handover's text, or null if there is none.
 */
export type Walk = Generator<
  { readonly trust: Trust; readonly from: number },
  Certified | LedgerError,
  string | null
>;

/**
 * The maximum number of handovers in a proof. An online reader needs one request for each handover.
 */
const SKIPPED_HANDOVERS_MAX = 255;

/** `signatures` is the minimum number of voter signatures, if more than a majority is required. */
export function* walkHandovers(
  crypto: Crypto,
  root: Root,
  checkpoint: SignedCheckpoint,
  signatures = 0,
): Walk {
  const isOwn = isSameTree(root.checkpoint, checkpoint);
  let { trust } = root;
  let weakest = trust;
  const handovers: string[] = [];
  for (let skipped = 0, from = trust.number + 1; ;) {
    const needed = isOwn ? signatures : Math.max(signatures, quorumOf(trust));
    const cosignatures = certifiersOf(crypto, trust, checkpoint, needed);
    if (!(cosignatures instanceof LedgerError)) {
      const other = contradictionOf(crypto, root, trust, checkpoint);
      return other ?? { trust, cosignatures, weakest: isOwn ? null : weakest, handovers };
    }
    if (cosignatures.code !== 'TOO_FEW_SIGNATURES') return cosignatures;
    let next: Trust | null = null;
    while (next === null) {
      const text = skipped > SKIPPED_HANDOVERS_MAX ? null : yield { trust, from };
      if (text === null) return cosignatures;
      const handover = parseProof(crypto, text);
      if (handover instanceof LedgerError) return handover;
      const successors = successorsOf(crypto, trust, handover);
      if (successors instanceof LedgerError) return successors;
      from = Math.max(from, handover.number + 1);
      if (successors === null) skipped++;
      else handovers.push(text);
      next = successors;
    }
    trust = next;
    if (quorumOf(trust) < quorumOf(weakest)) weakest = trust;
  }
}

const quorumOf = ({ cosigners }: Trust): number => majorityOf(cosigners.length);

const isSameTree = (known: Checkpoint | null, { origin, size, root }: Checkpoint): boolean =>
  known?.origin === origin && known.size === size && equalBytes(known.root, root);

/**
 * Runs a `Walk` to completion, serving its requests from the handovers in a proof file, which are
 * sorted oldest first.
 */
export function runWalk(handovers: readonly string[], walk: Walk): Certified | LedgerError {
  const texts = handovers.values();
  let step = walk.next();
  while (step.done !== true) step = walk.next(texts.next().value ?? null);
  return step.value;
}

/** Returns an error if the checkpoint has the size of the trusted state but a different root. */
function contradictionOf(
  crypto: Crypto,
  root: Root,
  { cosigners: later }: Trust,
  second: SignedCheckpoint,
): LedgerError | null {
  const { trust, checkpoint: first } = root;
  const { size, root: otherRoot } = second;
  if (first?.size !== size || equalBytes(first.root, otherRoot)) return null;
  if (isSignedState(crypto, trust, first) !== true) return unsignedStateConflict(trust, first);
  const cosigners = [...new Set([...trust.cosigners, ...later])];
  return new TwoHistoriesError(crypto, { cosigners, first, second, otherRoot, consistency: [] });
}

export function formatPolicy(crypto: Crypto, { origin, config, number }: Trust): string {
  const keyOf = (name: string, type: SignatureType, key: string): string =>
    formatNoteKey(crypto, { name, type, publicKey: orThrow(decodeKey(key)) });
  const voters = votersOf(config);
  // Witnesses and groups share a namespace, and an orderer could be named `voters` or `none`.
  const names = voters.map(({ name }) => cosignerName(name));
  const keys = new Set(config.nodes.map(({ key }) => key));
  const lines = [
    `# The voters of ${config.channel} since block ${number}`,
    ...[...keys].map((key) => `log ${keyOf(origin, signatureTypes.log, key)}`),
    ...voters.map(
      ({ key }, at) => `witness ${names[at]} ${keyOf(names[at]!, signatureTypes.cosignature, key)}`,
    ),
    `group voters ${majorityOf(voters.length)} ${names.join(' ')}`,
    'quorum voters',
  ];
  return `${lines.join('\n')}\n`;
}
