/** Verifies JWT access tokens from OIDC providers, and derives permissions from their claims. */
import { resolve } from 'node:path';
import { type Refusal, refusal, type UserAccess } from '@cairn/transport';
import type { JWTPayload, JWTVerifyGetKey } from 'jose';
import { expired, type Identity, unauthenticated } from './identity.ts';
import { IssuerKeys } from './issuer-keys.ts';
import { ALL_CHANNELS, type IssuerSettings } from './settings.ts';

const ALGORITHMS = ['RS256', 'PS256', 'ES256'];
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
  readonly verifiedWith: JWTVerifyGetKey;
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
  async verify(token: string, hash: string): Promise<Identity | Refusal | null> {
    const configured = this.#byName;
    const result = await verifyToken(token, configured).catch((error: Error) =>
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

async function verifyToken(
  token: string,
  issuers: ReadonlyMap<string, Issuer>,
): Promise<Verified | Refusal> {
  const { decodeJwt, errors, jwtVerify } = await import('jose');
  // The unverified claim only selects the keys.
  const found = issuers.get(decodeJwt(token).iss ?? '');
  if (found === undefined) throw new Error('its issuer is not listed in http-access.json');
  const { keys, settings } = found;
  const { issuer, audience, grants } = settings;
  const check = async (verifiedWith: JWTVerifyGetKey | null): Promise<Verified | Refusal> => {
    if (verifiedWith === null) return refusal('ISSUER_UNAVAILABLE');
    const { payload, protectedHeader } = await jwtVerify(token, verifiedWith, {
      issuer,
      audience,
      algorithms: ALGORITHMS,
      requiredClaims: ['sub', 'exp'],
      clockTolerance: CLOCK_SKEW_MS / 1_000,
    });
    const { sub: subject, exp = 0 } = payload;
    if (typeof subject !== 'string' || subject === '') throw new Error('it has no subject');
    if (!ACCESS_TOKEN_TYPE.test(protectedHeader.typ ?? 'JWT')) {
      throw new Error('its "typ" header is not that of an access token');
    }
    const access = grantedAccess(grants, payload);
    const expiresAtMs = Math.min(Math.floor(exp * 1_000), TIME_MAX_MS);
    const identity = { principal: { issuer, subject }, access, expiresAtMs };
    return { identity, keys, verifiedWith };
  };
  try {
    if (keys.current === null) await keys.refreshOnDemand();
    return await check(keys.current).catch(async (error) => {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await keys.refreshOnDemand();
      return await check(keys.current);
    });
  } catch (error) {
    if (error instanceof errors.JWTExpired) return expired((error.payload.exp ?? 0) * 1_000);
    throw error;
  }
}

function grantedAccess(grants: IssuerSettings['grants'], claims: JWTPayload): UserAccess {
  const matching = grants.filter(({ claim, value }) =>
    [[claim].flat().reduce(memberOf, claims)].flat().includes(value),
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
