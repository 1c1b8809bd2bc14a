/** Verifies JWT access tokens from OIDC providers, and derives permissions from their claims. */
import { resolve } from 'node:path';
import { type Rejection, rejection, type UserAccess } from '@cairn/transport';
import type { JWTPayload } from 'jose';
import { expired, type Identity, unauthenticated } from './identity.ts';
import { IssuerKeys } from './issuer-keys.ts';
import { ALGORITHMS, type KeySet } from './key-set.ts';
import { ALL_CHANNELS, type IssuerSettings } from './settings.ts';

/** The only claims that are defined as lists separated by spaces. Microsoft Entra ID uses `scp`. */
const SCOPE_CLAIMS = ['scope', 'scp'];
const CLOCK_SKEW_MS = 30_000;
const CACHED_TOKENS_MAX = 10_000;
/** RFC 9068 requires `at+jwt`, but most providers send `JWT`. */
const ACCESS_TOKEN_TYPE = /^(application\/)?(at\+)?jwt$/i;
/** The largest time that a `Date` can hold. */
const TIME_MAX_MS = 8.64e15;

interface Issuer {
  readonly settings: IssuerSettings;
  readonly sourceId: string;
  readonly keys: IssuerKeys;
}

interface Verified {
  readonly identity: Identity & { readonly expiresAtMs: number };
  readonly keys: IssuerKeys;
  readonly verifiedWith: KeySet;
}

export class Issuers {
  readonly #failed: (issuer: string, reason: string) => void;
  #byName: ReadonlyMap<string, Issuer> = new Map();
  /** Verified tokens by hash, oldest first. A signature check costs far more than a hash. */
  readonly #verified = new Map<string, Verified>();

  constructor(failed: (issuer: string, reason: string) => void) {
    this.#failed = failed;
  }

  /** Keeps the keys of unchanged sources, because the provider may be down at this moment. */
  configure(all: readonly IssuerSettings[], directory: string): void {
    const issuers = all.map((settings): [string, Issuer] => {
      const { issuer, jwksUri: uri, jwksFile = '' } = settings;
      const source = uri === undefined ? { file: resolve(directory, jwksFile) } : { uri };
      const sourceId = JSON.stringify(source);
      const before = this.#byName.get(issuer);
      const keys =
        before?.sourceId === sourceId
          ? before.keys
          : new IssuerKeys(source, (reason) => this.#failed(issuer, reason));
      return [issuer, { settings, sourceId, keys }];
    });
    this.#byName = new Map(issuers);
    this.#verified.clear();
    void this.refreshIfDue();
  }

  /** Never rejects. */
  async refreshIfDue(): Promise<void> {
    await Promise.all(Array.from(this.#byName.values(), ({ keys }) => keys.refreshIfDue()));
  }

  get failingCount(): number {
    return [...this.#byName.values()].filter(({ keys }) => keys.isFailing).length;
  }

  /** Returns null unless the token is in the cache, and is still valid. */
  cached(hash: string): Identity | null {
    const entry = this.#verified.get(hash);
    if (entry === undefined) return null;
    const { identity, keys, verifiedWith } = entry;
    const isValid = Date.now() < identity.expiresAtMs + CLOCK_SKEW_MS;
    if (isValid && keys.current === verifiedWith) return identity;
    this.#verified.delete(hash);
    return null;
  }

  /** Returns null if the configuration changed meanwhile, in which case the caller starts over. */
  async verify(token: string, hash: string): Promise<Identity | Rejection | null> {
    const configured = this.#byName;
    const result = await verifyToken(token, hash, configured).catch((error: Error) =>
      unauthenticated(`The token is not valid: ${error.message.slice(0, 200)}.`),
    );
    if (configured !== this.#byName) return null;
    if ('error' in result) return result;
    if (this.#verified.size >= CACHED_TOKENS_MAX) {
      this.#verified.delete(this.#verified.keys().next().value!);
    }
    this.#verified.set(hash, result);
    return result.identity;
  }
}

/** Throws if the token is invalid. */
async function verifyToken(
  token: string,
  hash: string,
  issuers: ReadonlyMap<string, Issuer>,
): Promise<Verified | Rejection> {
  // Most gateways have no issuer, so jose is not loaded at startup.
  const { decodeJwt } = await import('jose');
  // The unverified claim only selects the keys.
  const issuer = issuers.get(decodeJwt(token).iss ?? '');
  if (issuer === undefined) throw new Error('its issuer is not listed in http-access.json');
  const first = await verifyWithCurrentKeys(token, issuer);
  if (typeof first === 'object') return first;
  const areKeysNewer = await issuer.keys.refreshFor(hash);
  const second = await verifyWithCurrentKeys(token, issuer);
  if (typeof second === 'object') return second;
  if (second === 'unavailable') return rejection('ISSUER_UNAVAILABLE');
  if (areKeysNewer) throw new Error('it is not signed by any key of its issuer');
  const message =
    "The token's signing key is unknown, and the identity provider's keys have not been refreshed yet. Retry later.";
  return rejection('ISSUER_UNAVAILABLE', { message });
}

/** Tries every key that fits the token's header, because key ids are optional and can repeat. */
async function verifyWithCurrentKeys(
  token: string,
  { keys, settings }: Issuer,
): Promise<Verified | Rejection | 'unknownKey' | 'unavailable'> {
  const { decodeProtectedHeader, errors, jwtVerify } = await import('jose');
  const { alg = '', kid, typ } = decodeProtectedHeader(token);
  if (!ALGORITHMS.includes(alg))
    throw new Error(`its algorithm is not one of ${ALGORITHMS.join(', ')}`);
  if (!ACCESS_TOKEN_TYPE.test(typ ?? 'JWT')) {
    throw new Error('its "typ" header is not that of an access token');
  }
  const verifiedWith = keys.current;
  if (verifiedWith === null) return 'unavailable';
  const candidates = verifiedWith.filter(
    ({ id, algorithms }) => (kid ?? id) === id && algorithms.includes(alg),
  );
  for (const publicKey of candidates.flatMap((key) => key.publicKey ?? [])) {
    try {
      const { payload } = await jwtVerify(token, publicKey, {
        issuer: settings.issuer,
        audience: settings.audience,
        algorithms: ALGORITHMS,
        requiredClaims: ['sub', 'exp'],
        clockTolerance: CLOCK_SKEW_MS / 1_000,
      });
      return { identity: identityOf(payload, settings), keys, verifiedWith };
    } catch (error) {
      if (error instanceof errors.JWTExpired) return expired((error.payload.exp ?? 0) * 1_000);
      if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
    }
  }
  if (candidates.some(({ publicKey }) => publicKey === null)) return 'unavailable';
  if (kid === undefined || candidates.length === 0) return 'unknownKey';
  throw new Error('signature verification failed');
}

function identityOf(claims: JWTPayload, { issuer, grants }: IssuerSettings): Verified['identity'] {
  const { sub: subject, exp = 0 } = claims;
  if (typeof subject !== 'string' || subject === '') throw new Error('it has no subject');
  const expiresAtMs = Math.min(Math.floor(exp * 1_000), TIME_MAX_MS);
  return { principal: { issuer, subject }, access: grantedAccess(grants, claims), expiresAtMs };
}

/** Includes the whole text of a list of scopes, which a grant written for release 0.8 may specify. */
function valuesOf(claims: JWTPayload, path: readonly string[]): readonly unknown[] {
  const value = path.reduce(memberOf, claims);
  const isScope = path.length === 1 && SCOPE_CLAIMS.includes(path[0]!);
  return isScope && typeof value === 'string' ? [value, ...value.split(' ')] : [value].flat();
}

function grantedAccess(grants: IssuerSettings['grants'], claims: JWTPayload): UserAccess {
  const matching = grants.filter(({ claim, value }) =>
    valuesOf(claims, [claim].flat()).includes(value),
  );
  const channelsTo = (right: 'write' | 'read'): string[] | null => {
    const names = new Set(matching.flatMap((grant) => grant[right] ?? []));
    return names.has(ALL_CHANNELS) ? null : [...names];
  };
  const [channels, readChannels] = [channelsTo('write'), channelsTo('read')];
  return channels?.length === 0
    ? { maySubmit: false, channels: readChannels }
    : { maySubmit: true, channels, readChannels };
}

const memberOf = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, name)
    ? Reflect.get(value, name)
    : undefined;
