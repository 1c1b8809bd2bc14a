/**
 * The public keys of one identity provider. The last keys stay in use during an outage, and callers
 * cannot make the gateway flood the provider. `createRemoteJWKSet` of jose guarantees neither.
 */
import { WatchedFile } from '@cairn/http';
import { getOrCreate } from '@cairn/platform';
import { readAtMost } from '@cairn/toolkit';
import { findKeySetDefect, type KeySet, parseKeySet } from './key-set.ts';

const REFRESH_EVERY_MS = 5 * 60_000;
/** The pause after a failed refresh, and after a refresh that a caller's token caused. */
const COOLDOWN_MS = 30_000;
const KEY_CACHE_LIFETIME_MS = 24 * 3_600_000;
const FETCH_TIMEOUT_MS = 5_000;
const KEY_SET_BYTES_MAX = 1024 * 1024;
const UNMATCHED_TOKENS_MAX = 10_000;

export type KeySource = { readonly uri: string } | { readonly file: string };

export class IssuerKeys {
  /** A URL or a file. Checking a file is cheap, so a file is always due and has no cooldown. */
  readonly #source: string | WatchedFile<string>;
  readonly #failed: (reason: string) => void;
  #keys: { readonly text: string; readonly set: KeySet } | null = null;
  #loadedAtMs = 0;
  #dueAtMs = 0;
  #cooldownEndsAtMs = 0;
  #refreshing: Promise<void> | null = null;
  #failure: string | null = null;
  /** Loads are numbered in the order in which they start. */
  #lastStartedLoad = 0;
  #lastCompletedLoad = 0;
  /** For each token without a key, by hash, the last load that had started when it first arrived. */
  readonly #unmatched = new Map<string, number>();

  constructor(source: KeySource, failed: (reason: string) => void) {
    this.#source = 'uri' in source ? source.uri : new WatchedFile(source.file, (text) => text);
    this.#failed = failed;
  }

  /** True if the latest refresh failed, or returned a defective key set. */
  get isFailing(): boolean {
    return this.#failure !== null;
  }

  /** Null without keys. The array stays the same for as long as the keys do. */
  get current(): KeySet | null {
    const isFresh = performance.now() - this.#loadedAtMs < KEY_CACHE_LIFETIME_MS;
    return isFresh && this.#keys?.set.length ? this.#keys.set : null;
  }

  async refreshIfDue(): Promise<void> {
    if (this.#hasReached(this.#dueAtMs)) await this.#refresh();
  }

  /**
   * Looks for a key that the provider has added since the last refresh. Returns true if the current
   * keys are newer than the token. Only then does a missing key prove that the token is invalid.
   */
  async refreshFor(tokenHash: string): Promise<boolean> {
    const lastStarted = () => this.#lastStartedLoad;
    const arrivedAfter = getOrCreate(this.#unmatched, tokenHash, lastStarted, UNMATCHED_TOKENS_MAX);
    if (this.#refreshing === null && this.#hasReached(this.#cooldownEndsAtMs)) {
      this.#cooldownEndsAtMs = performance.now() + COOLDOWN_MS;
      void this.#refresh();
    }
    await this.#refreshing;
    return this.#lastCompletedLoad > arrivedAfter;
  }

  #hasReached(atMs: number): boolean {
    return this.#source instanceof WatchedFile || performance.now() >= atMs;
  }

  #refresh(): Promise<void> {
    this.#refreshing ??= this.#load().finally(() => {
      this.#refreshing = null;
    });
    return this.#refreshing;
  }

  async #load(): Promise<void> {
    const source = this.#source;
    const isRemote = typeof source === 'string';
    const load = ++this.#lastStartedLoad;
    let failure: string | null;
    try {
      const text = isRemote ? await download(source) : readKeyFile(source);
      // Even an empty set replaces the last keys, because it withdraws them.
      if (text !== this.#keys?.text) this.#keys = { text, set: parseKeySet(text) };
      this.#loadedAtMs = performance.now();
      if (this.#keys.set.length > 0) this.#lastCompletedLoad = load;
      failure = findKeySetDefect(this.#keys.set);
    } catch (error) {
      // `fetch` reports the network error only as the cause.
      const { message, cause } = error as Error;
      failure = (isRemote && cause instanceof Error && cause.message) || message;
    }
    if (failure === null) this.#dueAtMs = this.#loadedAtMs + REFRESH_EVERY_MS;
    else {
      this.#dueAtMs = this.#cooldownEndsAtMs = performance.now() + COOLDOWN_MS;
      if (failure !== this.#failure) this.#failed(`${isRemote ? source : source.path}: ${failure}`);
    }
    this.#failure = failure;
  }
}

function readKeyFile(file: WatchedFile<string>): string {
  file.refresh();
  if (file.content instanceof Error) throw file.content;
  return file.content;
}

async function download(uri: string): Promise<string> {
  // A redirect could lead to a plain HTTP address.
  const signal = AbortSignal.timeout(FETCH_TIMEOUT_MS);
  const { status, body } = await fetch(uri, { redirect: 'manual', signal });
  if (status !== 200) {
    await body?.cancel();
    throw new Error(`the provider returned status ${status}`);
  }
  const bytes = body === null ? '' : await readAtMost(body, KEY_SET_BYTES_MAX);
  if (bytes === null) throw new Error('the response is larger than 1 MiB');
  return bytes.toString();
}
