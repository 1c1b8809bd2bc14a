/**
 * The authors' signatures of one channel.
 *
 * A channel that names its writers has every signature verified before the rule about writers asks for
 * it, in threads of their own (`Signatures` in `ports.ts`). The answers are only kept here and in
 * the requests: the rule stands in the ledger alone, and verifies a signature itself if no answer is
 * there, as after a change of the settings.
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
  readonly #crypto: Crypto;
  readonly #channelId: Hash;
  readonly #verifyLater: Signatures['verify'];
  /** Blocks whose signatures are all valid, by their bytes. */
  readonly #authentic = new WeakSet<Uint8Array>();
  /** The key that verified the proposer's signature, by the bytes of the block. */
  readonly #proposerKeys = new WeakMap<Uint8Array, Uint8Array>();

  constructor(crypto: Crypto, channelId: Hash, verifyLater: Signatures['verify']) {
    this.#crypto = crypto;
    this.#channelId = channelId;
    this.#verifyLater = verifyLater;
  }

  /** What the author of the transaction at [start, end) signed; null without an author. */
  signedAt(bytes: Uint8Array, start: number, end: number): SignedMessage | null {
    const { author, signature, ...content } = readTransaction(bytes, start, end);
    if (author === undefined || signature === undefined) return null;
    const message = transactionSigningBytes(this.#crypto, this.#channelId, author, content);
    return { author, message, signature };
  }

  /** See `Signatures`. */
  verify(signed: readonly SignedMessage[], done: (isValid: readonly boolean[]) => void): void {
    this.#verifyLater(signed, done);
  }

  /** All signatures in the block with these bytes are valid. */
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

/** Verifies at once, in the caller's thread: for simulations, where the seed decides every order. */
export const signaturesHere = (crypto: Crypto): Signatures => ({
  verify: (signed, done) => done(signed.map((each) => authorsOf(crypto).verify(each))),
});
