/**
 * Verifies authors' signatures on transactions. A block by itself proves only that a transaction
 * was ordered, not who wrote it. Verifiers are cached by key, because creating one takes about a
 * millisecond.
 */

import type { Crypto, Verifier } from '../crypto.ts';
import { toHex } from '../encoding/bytes.ts';
import { decodeKey } from '../encoding/nkey.ts';
import { attempt, LedgerError, orThrow } from '../errors.ts';
import type { Hash } from '../names.ts';
import { type Transaction, transactionSigningBytes } from './transaction.ts';

const CACHED_VERIFIERS_MAX = 10_000;

export interface SignedMessage {
  readonly author: Uint8Array;
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
}

export class AuthorVerifier {
  readonly #crypto: Crypto;
  /** Maps each key to its verifier, or to an error if the key is invalid. */
  readonly #verifiers = new Map<string, Verifier | LedgerError>();
  /** Caches the orderers' verifiers by encoded key, because every block needs one. */
  readonly ordererVerifiers = new Map<string, Verifier>();

  constructor(crypto: Crypto) {
    this.#crypto = crypto;
  }

  /** Returns false if the transaction has no author, an invalid key or an invalid signature. */
  isSigned(transaction: Transaction, channelId: Hash): boolean {
    const { author, signature } = transaction;
    if (author === undefined || signature === undefined) return false;
    const message = transactionSigningBytes(this.#crypto, channelId, author, transaction);
    return this.verify({ author, message, signature });
  }

  verify({ author, message, signature }: SignedMessage): boolean {
    const verifier = this.verifierOf(author);
    return !(verifier instanceof LedgerError) && verifier.verify(message, signature);
  }

  verifierOf(publicKey: Uint8Array): Verifier | LedgerError {
    const key = toHex(publicKey);
    const known = this.#verifiers.get(key);
    if (known !== undefined) return known;
    const made = attempt(() => this.#crypto.createVerifier(publicKey));
    if (this.#verifiers.size >= CACHED_VERIFIERS_MAX) {
      this.#verifiers.clear();
      this.ordererVerifiers.clear();
    }
    this.#verifiers.set(key, made);
    return made;
  }
}

const verifiersByCrypto = new WeakMap<Crypto, AuthorVerifier>();

/** Returns the `AuthorVerifier` that is shared by all users of the same `Crypto`. */
export function authorsOf(crypto: Crypto): AuthorVerifier {
  const found = verifiersByCrypto.get(crypto) ?? new AuthorVerifier(crypto);
  verifiersByCrypto.set(crypto, found);
  return found;
}

/** Returns the verifier for an orderer's key (`U...`). */
export function verifierOf(crypto: Crypto, key: string): Verifier {
  const authors = authorsOf(crypto);
  const verifier =
    authors.ordererVerifiers.get(key) ?? orThrow(authors.verifierOf(orThrow(decodeKey(key))));
  authors.ordererVerifiers.set(key, verifier);
  return verifier;
}
