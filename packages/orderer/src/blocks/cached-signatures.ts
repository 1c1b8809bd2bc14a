/**
 * Caches verification results, so that each signature is verified only once.
 *
 * Clients resend submissions and leaders resend appends mostly when the CPU is overloaded, and
 * verifying the duplicates would prolong the overload. A duplicate may arrive while the original is
 * still being verified. Calls complete in order, so the original's result is available in time.
 */
import type { SignedMessage } from '@cairn/ledger';
import type { Signatures } from '../ports.ts';

interface CacheEntry {
  isValid: boolean;
}

/** The cache holds at least this many of the most recent signatures, at about 300 bytes each. */
const CACHED_SIGNATURES_MIN = 20_000;

const cacheKeyOf = ({ author, message, signature }: SignedMessage): string =>
  latin1(author) + latin1(signature) + latin1(message);

const latin1 = ({ buffer, byteOffset, length }: Uint8Array): string =>
  Buffer.from(buffer, byteOffset, length).toString('latin1');

export class CachedSignatures implements Signatures {
  readonly #signatures: Signatures;
  /** The current generation of the cache. When it is full, it replaces `#older`. */
  #newest = new Map<string, CacheEntry>();
  #older = new Map<string, CacheEntry>();

  constructor(signatures: Signatures) {
    this.#signatures = signatures;
  }

  verify(signed: readonly SignedMessage[], done: (isValid: readonly boolean[]) => void): void {
    const unknown: SignedMessage[] = [];
    const begun: CacheEntry[] = [];
    const checks = signed.map((each) => {
      const text = cacheKeyOf(each);
      const known = this.#newest.get(text) ?? this.#older.get(text);
      if (known !== undefined) return known;
      const fresh: CacheEntry = { isValid: false };
      this.#remember(text, fresh);
      unknown.push(each);
      begun.push(fresh);
      return fresh;
    });
    this.#signatures.verify(unknown, (isValid) => {
      for (const [at, known] of begun.entries()) known.isValid = isValid[at] === true;
      done(checks.map((known) => known.isValid));
    });
  }

  #remember(text: string, known: CacheEntry): void {
    if (this.#newest.size === CACHED_SIGNATURES_MIN) {
      this.#older = this.#newest;
      this.#newest = new Map();
    }
    this.#newest.set(text, known);
  }
}
