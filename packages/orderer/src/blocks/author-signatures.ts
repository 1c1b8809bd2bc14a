/**
 * Verifies the signatures of one channel ahead of time, and records the results.
 *
 * In a channel with a writers policy, worker threads (`Signatures` in `ports.ts`) verify each
 * author's signature before the policy is applied. During catch-up they also verify proposers'
 * signatures. The results are only a cache, kept here and in the pending client requests. The
 * ledger package alone defines the rules, and verifies a signature inline if no result exists, for
 * example after a configuration change.
 */
import {
  authorsOf,
  type Crypto,
  equalBytes,
  type Hash,
  type IsAuthentic,
  readTransaction,
  type SignedMessage,
  transactionSigningBytes,
} from '@cairn/ledger';
import type { Signatures } from '../ports.ts';

export class AuthorSignatures {
  /** See `Signatures`. */
  readonly verify: Signatures['verify'];
  readonly #crypto: Crypto;
  readonly #channelId: Hash;

  /** The bytes of blocks in which all authors' signatures are valid. */
  readonly #authentic = new WeakSet<Uint8Array>();
  /** Maps a block's bytes to the key with which its proposer's signature was verified. */
  readonly #proposerKeys = new WeakMap<Uint8Array, Uint8Array>();

  constructor(crypto: Crypto, channelId: Hash, verify: Signatures['verify']) {
    this.#crypto = crypto;
    this.#channelId = channelId;
    this.verify = verify;
  }

  /** Returns the signed message of the transaction at [start, end), or null if it has no author. */
  signedMessageAt(bytes: Uint8Array, start: number, end: number): SignedMessage | null {
    const { author, signature, ...content } = readTransaction(bytes, start, end);
    if (author === undefined || signature === undefined) return null;
    const message = transactionSigningBytes(this.#crypto, this.#channelId, author, content);
    return { author, message, signature };
  }

  /** Records that all authors' signatures in this block are valid. */
  noteAuthentic(block: Uint8Array): void {
    this.#authentic.add(block);
  }

  /** Records that the proposer's signature on this block is valid for this key. */
  noteSignedBy(block: Uint8Array, publicKey: Uint8Array): void {
    this.#proposerKeys.set(block, publicKey);
  }

  /** Returns true if the proposer's signature on this block was already verified with this key. */
  readonly isSignedBy = (block: Uint8Array, publicKey: Uint8Array): boolean => {
    const known = this.#proposerKeys.get(block);
    return known !== undefined && equalBytes(known, publicKey);
  };

  readonly isAuthentic: IsAuthentic = (bytes, start, end) => {
    if (this.#authentic.has(bytes)) return true;
    return authorsOf(this.#crypto).isSigned(readTransaction(bytes, start, end), this.#channelId);
  };
}

/** Verifies synchronously on the calling thread. Simulations use this to stay deterministic. */
export const inlineSignatures = (crypto: Crypto): Signatures => ({
  verify: (signed, done) => done(signed.map((each) => authorsOf(crypto).verify(each))),
});
