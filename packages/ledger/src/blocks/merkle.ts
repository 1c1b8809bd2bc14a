/**
 * The RFC 6962 Merkle tree over a block's transactions.
 *
 *   leaf = hash(0x00 | transaction)      node = hash(0x01 | left | right)
 *
 * On a level with an odd number of nodes, the last node is promoted unchanged. This produces the
 * same tree as the RFC's split at the largest power of two.
 */

import type { Crypto } from '../crypto.ts';
import { ByteWriter } from '../encoding/byte-writer.ts';
import { concatBytes, equalBytes, viewOf } from '../encoding/bytes.ts';
import { assert, LedgerError } from '../errors.ts';
import { HASH_BYTES } from '../limits.ts';
import { asHash, type Hash } from '../names.ts';
import type { BodyIndex } from './body.ts';

const NODE_PREFIX = 0x01;
const PAIR_BYTES = 2 * HASH_BYTES;
const NODE_INPUT_BYTES = 1 + PAIR_BYTES;

export function merkleLeaves(crypto: Crypto, bytes: Uint8Array, body: BodyIndex): Uint8Array {
  const leaves = new Uint8Array(body.count * HASH_BYTES);
  for (let i = 0; i < body.count; i++) {
    const slice = bytes.subarray(body.starts[i]! - 1, body.ends[i]!);
    crypto.sha256Into(slice, leaves, i * HASH_BYTES);
  }
  return leaves;
}

/**
 * Computes the root of `count` leaves. The root of an empty tree is the hash of the empty string
 * (RFC 6962 section 2.1). Uses a single buffer that holds the hash input (0x01 and a pair of nodes)
 * followed by the current level, which each pass halves in place.
 */
export function merkleRoot(crypto: Crypto, leaves: Uint8Array, count: number): Hash {
  assert(leaves.length === count * HASH_BYTES, 'leaves must be 32 bytes each');
  if (count === 0) return asHash(crypto.sha256(leaves));
  if (count === 1) return asHash(leaves.slice());
  const buffer = new Uint8Array(NODE_INPUT_BYTES + leaves.length);
  buffer[0] = NODE_PREFIX;
  buffer.set(leaves, NODE_INPUT_BYTES);
  const input = buffer.subarray(0, NODE_INPUT_BYTES);
  for (let width = count; width > 1; width = (width + 1) >>> 1)
    hashLevel(crypto, buffer, input, width);
  return asHash(buffer.slice(NODE_INPUT_BYTES, NODE_INPUT_BYTES + HASH_BYTES));
}

/** Node i is computed from nodes 2i and 2i + 1, so no node is overwritten before it is read. */
function hashLevel(crypto: Crypto, buffer: Uint8Array, input: Uint8Array, width: number): void {
  const pairs = width >>> 1;
  for (let i = 0; i < pairs; i++) {
    const left = NODE_INPUT_BYTES + i * PAIR_BYTES;
    buffer.copyWithin(1, left, left + PAIR_BYTES);
    crypto.sha256Into(input, buffer, NODE_INPUT_BYTES + i * HASH_BYTES);
  }
  if (width % 2 === 0) return;
  const last = NODE_INPUT_BYTES + (width - 1) * HASH_BYTES;
  buffer.copyWithin(NODE_INPUT_BYTES + pairs * HASH_BYTES, last, last + HASH_BYTES);
}

export function nodeHash(crypto: Crypto, left: Uint8Array, right: Uint8Array): Hash {
  assert(left.length === HASH_BYTES && right.length === HASH_BYTES, 'tree nodes must be hashes');
  const input = new ByteWriter(NODE_INPUT_BYTES).u8(NODE_PREFIX).put(left).put(right);
  return asHash(crypto.sha256(input.finish()));
}

/**
 * Inclusion and consistency proofs (RFC 6962 section 2.1). The leaf range under each proof hash
 * depends only on the tree sizes, so the prover and the verifier compute the same ranges. Sizes are
 * safe integers and may exceed 32 bits, because the same code handles the tree over a channel's
 * entire history.
 */

/** Leaves from `start` up to, but not including, `end`. */
export interface LeafRange {
  readonly start: number;
  readonly end: number;
}

/** A sibling subtree of the audit path. `isBefore` is true for a left sibling. */
interface SiblingRange extends LeafRange {
  readonly isBefore: boolean;
}

/** Computes PATH (section 2.1.1), leaf first. Throws `BAD_PROOF_RANGE` unless index < size. */
export function inclusionRanges(index: number, size: number): SiblingRange[] {
  if (!isSize(index) || !isSize(size) || index >= size) throw badRange();
  return descendTo(index, size, ({ start, end }) => end - start === 1).siblingRanges;
}

/** Computes SUBPROOF (section 2.1.2). Throws `BAD_PROOF_RANGE` unless 1 <= oldSize <= size. */
export function consistencyRanges(oldSize: number, size: number): LeafRange[] {
  if (!isSize(oldSize) || !isSize(size) || oldSize < 1 || oldSize > size) throw badRange();
  const { siblingRanges, rest } = descendTo(oldSize - 1, size, ({ end }) => end === oldSize);
  // If the subtree is the entire old tree, the verifier already knows its root.
  return rest.start > 0 ? [rest, ...siblingRanges] : siblingRanges;
}

/**
 * Descends toward the leaf at `index` until `isRest` accepts the current subtree. Returns that
 * subtree and the siblings along the path, lowest first.
 */
function descendTo(index: number, size: number, isRest: (range: LeafRange) => boolean) {
  const siblingRanges: SiblingRange[] = [];
  let rest: LeafRange = { start: 0, end: size };
  while (!isRest(rest)) {
    const { start, end } = rest;
    const split = start + largestPowerOfTwoBelow(end - start);
    const isBefore = index >= split;
    const left = { start, end: split };
    const right = { start: split, end };
    siblingRanges.unshift({ ...(isBefore ? left : right), isBefore });
    rest = isBefore ? right : left;
  }
  return { siblingRanges, rest };
}

/** Returns the hashes of each level of the tree, from the leaves to the root. */
export function merkleLevels(crypto: Crypto, leaves: Uint8Array): Uint8Array[] {
  const buffer = concatBytes(Uint8Array.of(NODE_PREFIX), new Uint8Array(PAIR_BYTES), leaves);
  const input = buffer.subarray(0, NODE_INPUT_BYTES);
  const levels = [leaves];
  for (let width = leaves.length / HASH_BYTES; width > 1;) {
    hashLevel(crypto, buffer, input, width);
    width = (width + 1) >>> 1;
    levels.push(buffer.slice(NODE_INPUT_BYTES, NODE_INPUT_BYTES + width * HASH_BYTES));
  }
  return levels;
}

/** Returns the sibling hashes, leaf first. Throws `BAD_PROOF_RANGE` if `index` is out of range. */
export function inclusionProof(levels: readonly Uint8Array[], index: number): Hash[] {
  const count = levels[0]!.length / HASH_BYTES;
  if (!isSize(count) || !isSize(index) || index >= count) throw badRange();
  return levels.flatMap((hashes, level) => {
    const start = ((index >>> level) ^ 1) * HASH_BYTES;
    return start < hashes.length ? [asHash(hashes.slice(start, start + HASH_BYTES))] : [];
  });
}

export interface InclusionClaim {
  readonly leaf: Uint8Array;
  readonly index: number;
  readonly treeSize: number;
  readonly proof: readonly Uint8Array[];
  readonly root: Uint8Array;
}

/** Returns true only if `leaf` is at `index` in the tree with this size and root. */
export function verifyInclusion(crypto: Crypto, claim: InclusionClaim): boolean {
  const { leaf, index, treeSize, proof, root } = claim;
  if (!isSize(index) || !isSize(treeSize) || index >= treeSize) return false;
  if (!isHash(leaf) || !proof.every(isHash)) return false;
  // Every block that is read passes through this loop, so it hashes in place.
  const input = new Uint8Array(NODE_INPUT_BYTES);
  input[0] = NODE_PREFIX;
  const node = new Uint8Array(leaf);
  let used = 0;
  for (let width = 1; width < treeSize; width *= 2) {
    const position = Math.floor(index / width);
    const isRightChild = position % 2 === 1;
    // The last node of a level has no sibling, and is promoted unchanged.
    if (!isRightChild && (position + 1) * width >= treeSize) continue;
    const sibling = proof[used++];
    if (sibling === undefined) return false;
    input.set(isRightChild ? sibling : node, 1);
    input.set(isRightChild ? node : sibling, 1 + HASH_BYTES);
    crypto.sha256Into(input, node, 0);
  }
  return used === proof.length && equalBytes(node, root);
}

/** Splits concatenated hashes. If the length is wrong, the last one is short and never verifies. */
export function splitHashes(bytes: Uint8Array): Uint8Array[] {
  const hashes: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += HASH_BYTES) {
    hashes.push(viewOf(bytes, at, Math.min(at + HASH_BYTES, bytes.length)));
  }
  return hashes;
}

/**
 * Given a leaf's inclusion proof in any larger tree, computes the root of the smaller tree in which
 * that leaf is the last. The left siblings in the proof are exactly the complete subtrees that
 * precede the leaf.
 */
export function rootEndingWith(crypto: Crypto, claim: Omit<InclusionClaim, 'root'>): Uint8Array {
  const { leaf, index, treeSize, proof } = claim;
  return hashUpToRoots(crypto, leaf, inclusionRanges(index, treeSize), proof)[0];
}

/**
 * Hashes a subtree's root with its siblings, up to the top of the tree. Returns two roots: the root
 * of the smaller tree that ends with this subtree, and the root of the entire tree.
 */
function hashUpToRoots(
  crypto: Crypto,
  from: Uint8Array,
  siblingRanges: readonly SiblingRange[],
  siblings: readonly Uint8Array[],
): readonly [Uint8Array, Uint8Array] {
  let [ending, whole] = [from, from];
  for (const [at, sibling] of siblings.entries()) {
    const { isBefore } = siblingRanges[at]!;
    if (isBefore) ending = nodeHash(crypto, sibling, ending);
    whole = isBefore ? nodeHash(crypto, sibling, whole) : nodeHash(crypto, whole, sibling);
  }
  return [ending, whole];
}

export interface ConsistencyClaim {
  readonly oldSize: number;
  readonly newSize: number;
  readonly proof: readonly Uint8Array[];
  readonly oldRoot: Uint8Array;
  readonly newRoot: Uint8Array;
}

/** Verifies a consistency proof. Returns false for an empty old tree, which proves nothing. */
export function verifyConsistency(crypto: Crypto, claim: ConsistencyClaim): boolean {
  const roots = rootsIn(crypto, claim, claim.oldRoot);
  if (roots === null) return false;
  return equalBytes(roots[0], claim.oldRoot) && equalBytes(roots[1], claim.newRoot);
}

/**
 * Extracts the root of the first `oldSize` leaves from a consistency proof, regardless of the old
 * root that the reader expects. Returns null if the proof does not match the new root, or if
 * `oldSize` is a power of two, in which case the proof omits the old root.
 */
export function oldRootIn(
  crypto: Crypto,
  claim: Omit<ConsistencyClaim, 'oldRoot'>,
): Uint8Array | null {
  const { oldSize, newSize, newRoot } = claim;
  const roots = rootsIn(crypto, claim, oldSize === newSize ? newRoot : null);
  return roots !== null && equalBytes(roots[1], newRoot) ? roots[0] : null;
}

/** Computes the old and new roots from a proof. Returns null if the proof has the wrong length. */
function rootsIn(
  crypto: Crypto,
  { oldSize, newSize, proof, newRoot }: Omit<ConsistencyClaim, 'oldRoot'>,
  oldRoot: Uint8Array | null,
): readonly [Uint8Array, Uint8Array] | null {
  if (!isSize(oldSize) || !isSize(newSize) || oldSize > newSize) return null;
  if (oldSize === 0 && newSize > 0) return null;
  const { siblingRanges, rest } = descendTo(oldSize - 1, newSize, ({ end }) => end === oldSize);
  // If the old tree is a complete subtree, its root is the first node of the path, and the proof
  // omits it.
  const path = rest.start > 0 ? proof : oldRoot && [oldRoot, ...proof];
  const [from, ...siblings] = path ?? [];
  const isComplete =
    siblings.length === siblingRanges.length && [newRoot, ...(path ?? [])].every(isHash);
  return from !== undefined && isComplete
    ? hashUpToRoots(crypto, from, siblingRanges, siblings)
    : null;
}

function largestPowerOfTwoBelow(count: number): number {
  let power = 1;
  while (power * 2 < count) power *= 2;
  return power;
}

function isSize(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function isHash(bytes: Uint8Array): boolean {
  return bytes.length === HASH_BYTES;
}

function badRange(): LedgerError {
  return new LedgerError('BAD_PROOF_RANGE', 'the index or size is outside the tree');
}
