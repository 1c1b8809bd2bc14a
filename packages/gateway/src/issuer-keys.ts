/**
 * The public keys of one identity provider. The last keys stay in use during an outage, and callers
 * cannot make the gateway flood the provider. `createRemoteJWKSet` of jose guarantees neither.
 */
import { readAtMost, readTextFile } from '@cairn/platform';
import { parseEditedJson } from '@cairn/platform/edited-json';
import type { JSONWebKeySet, JWTVerifyGetKey } from 'jose';

const REFRESH_EVERY_MS = 5 * 60_000;
/** The pause after a failed refresh, and after a refresh that a caller's token caused. */
const COOLDOWN_MS = 30_000;
const KEYS_KEPT_MS = 24 * 3_600_000;
const FETCH_TIMEOUT_MS = 5_000;
const KEY_SET_BYTES_MAX = 1024 * 1024;

export type KeySource = { readonly uri: string } | { readonly file: string };

export class IssuerKeys {
  readonly #source: KeySource;
  readonly #failed: (reason: string) => void;
  #keys: { readonly text: string; readonly find: JWTVerifyGetKey } | null = null;
  #loadedAtMs = 0;
  #dueAtMs = 0;
  #cooldownEndsAtMs = 0;
  #refreshing: Promise<void> | null = null;
  /** True if the latest refresh failed. */
  isFailing = false;

  constructor(source: KeySource, failed: (reason: string) => void) {
    this.#source = source;
    this.#failed = failed;
  }

  /** Null without usable keys. The function stays the same for as long as the keys do. */
  get current(): JWTVerifyGetKey | null {
    const isUsable = performance.now() - this.#loadedAtMs < KEYS_KEPT_MS;
    return isUsable ? (this.#keys?.find ?? null) : null;
  }

  async refreshIfDue(): Promise<void> {
    if (performance.now() >= this.#dueAtMs) await this.#refresh();
  }

  /** Looks for a key that the provider has added since the last refresh. Never rejects. */
  async refreshOnDemand(): Promise<void> {
    if (this.#refreshing === null && performance.now() >= this.#cooldownEndsAtMs) {
      this.#cooldownEndsAtMs = performance.now() + COOLDOWN_MS;
      void this.#refresh();
    }
    await this.#refreshing;
  }

  #refresh(): Promise<void> {
    this.#refreshing ??= this.#load().finally(() => {
      this.#refreshing = null;
    });
    return this.#refreshing;
  }

  async #load(): Promise<void> {
    const source = this.#source;
    try {
      const text = 'uri' in source ? await download(source.uri) : readTextFile(source.file);
      if (text !== this.#keys?.text) this.#keys = { text, find: await parseKeySet(text) };
      this.#loadedAtMs = performance.now();
      this.#dueAtMs = this.#loadedAtMs + REFRESH_EVERY_MS;
      this.isFailing = false;
    } catch (error) {
      this.#dueAtMs = this.#cooldownEndsAtMs = performance.now() + COOLDOWN_MS;
      this.isFailing = true;
      // `fetch` reports the network error only as the cause.
      const { message, cause } = error as Error;
      const reason = 'uri' in source && cause instanceof Error ? cause.message : '';
      this.#failed(`${'uri' in source ? source.uri : source.file}: ${reason || message}`);
    }
  }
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

async function parseKeySet(text: string): Promise<JWTVerifyGetKey> {
  // Most gateways have no issuer, so jose is not loaded at startup.
  const { createLocalJWKSet } = await import('jose');
  let keySet: JSONWebKeySet;
  let find: JWTVerifyGetKey;
  try {
    keySet = parseEditedJson(text) as JSONWebKeySet;
    find = createLocalJWKSet(keySet);
  } catch (error) {
    const fault = error instanceof SyntaxError ? error.message : 'has no "keys" list';
    throw new Error(`expected a JSON Web Key Set, but the content ${fault}`);
  }
  // jose would reject such a key only when a token uses it, as if the token were invalid.
  if (keySet.keys.every(({ d }) => d === undefined)) return find;
  throw new Error('the key set contains a private key (field "d"). List only public keys');
}
