/**
 * Authenticates REST API callers by their bearer token. The users file lists permanent tokens. The
 * optional access file beside it lists identity providers, and tokens that expire or have mixed
 * rights.
 *
 * Both files are checked for changes after each request has arrived, so removing a user takes effect
 * immediately. While either file is unusable, every request gets a retryable error. An earlier
 * version is never used instead, because the new one may revoke a token.
 */
import { createHash } from 'node:crypto';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { WatchedFile } from '@cairn/http';
import { parseJsonFile } from '@cairn/toolkit';
import { fullAccess, type Rejection, rejection } from '@cairn/transport';
import type { z } from 'zod';
import { expired, type Identity, unauthenticated } from './identity.ts';
import { Issuers } from './issuers.ts';
import { accessFileBeside, type HttpToken, httpAccessSchema, httpUsersSchema } from './settings.ts';

export interface HttpUsersEvents {
  readonly changed: () => void;
  /** Called when a file becomes unusable. All requests are rejected until it is fixed. */
  readonly unusable: (reason: string, file: string) => void;
  readonly recovered?: () => void;
  readonly keysUnavailable: (issuer: string, reason: string) => void;
}

/** Tools such as `tar` and `install` delete a file before they write its replacement. */
const REPLACEMENT_WAIT_MS = 2_000;
const REPLACEMENT_POLL_MS = 50;

const watchJson = <Schema extends z.ZodType>(path: string, schema: Schema) =>
  new WatchedFile(path, (text) => parseJsonFile(path, text, schema, (fault) => new Error(fault)));

const watchFiles = (path: string) => ({
  users: watchJson(path, httpUsersSchema),
  access: watchJson(accessFileBeside(path), httpAccessSchema),
});

type Files = ReturnType<typeof watchFiles>;

const anonymous: Identity = { principal: null, access: fullAccess, expiresAtMs: null };

const NO_TOKEN_MESSAGE = 'This API requires a token: send "Authorization: Bearer TOKEN".';

export class HttpUsers {
  readonly #files: Files | null;
  readonly #events: HttpUsersEvents;
  readonly #issuers: Issuers;
  /** The value of `performance.now()` before the last check began. */
  #checkedAtMs = 0;
  #byToken: ReadonlyMap<string, Identity> | 'open' | 'closed' = 'open';
  #hasIssuers = false;
  #hasAccessFile = false;
  /** Until this time, an access file that has disappeared may be in the middle of a replacement. */
  #replacementDueAtMs = 0;

  constructor(path: string | null, events: HttpUsersEvents) {
    this.#files = path === null ? null : watchFiles(path);
    this.#events = events;
    this.#issuers = new Issuers(events.keysUnavailable);
    this.refresh();
  }

  /** Returns each reason why an API with this users file would reject valid tokens. */
  static async problemsOf(path: string): Promise<string[]> {
    const problems: string[] = [];
    const users = new HttpUsers(path, {
      changed: () => {},
      unusable: (reason) => problems.push(`The REST API rejects every request: ${reason}`),
      keysUnavailable: (issuer, reason) =>
        problems.push(`Cannot load the keys of ${issuer} from ${reason}`),
    });
    await users.#issuers.refreshIfDue();
    return problems;
  }

  /** True if callers needed no token at the last check. */
  get isOpen(): boolean {
    return this.#byToken === 'open';
  }

  /** True if a file was unusable at the last check. */
  get isClosed(): boolean {
    return this.#byToken === 'closed';
  }

  /** The number of issuers whose latest key refresh failed. */
  get failingKeyRefreshes(): number {
    return this.#issuers.failingCount;
  }

  /** Call this regularly. It also refreshes the keys of issuers when they are due. */
  poll(): void {
    this.refresh();
    if (this.#files?.access.isMissing && !this.#awaitsReplacement) this.#issuers.configure([], '');
    void this.#issuers.refreshIfDue();
  }

  get #awaitsReplacement(): boolean {
    return !this.#hasAccessFile && performance.now() < this.#replacementDueAtMs;
  }

  refresh(): void {
    if (this.#files === null) return;
    this.#checkedAtMs = performance.now();
    // A rotation adds a token to the access file before it removes the token from the users file.
    // Reading in the opposite order therefore never misses the token.
    const isUsersChanged = this.#files.users.refresh();
    if (!this.#files.access.refresh() && !isUsersChanged) return;
    const { isMissing } = this.#files.access;
    if (isMissing && this.#hasAccessFile) {
      this.#replacementDueAtMs = this.#checkedAtMs + REPLACEMENT_WAIT_MS;
    }
    this.#hasAccessFile = !isMissing;
    const wasClosed = this.isClosed;
    this.#byToken = this.#load(this.#files);
    if (wasClosed && !this.isClosed) this.#events.recovered?.();
    this.#events.changed();
  }

  #load({ users, access }: Files): ReadonlyMap<string, Identity> | 'open' | 'closed' {
    const close = (reason: string, file: string) => {
      this.#events.unusable(reason.replace(/\s+/g, ' '), file);
      return 'closed' as const;
    };
    const added = access.isMissing ? { users: [], issuers: [] } : access.content;
    if (users.content instanceof Error) return close(users.content.message, users.path);
    if (added instanceof Error) return close(added.message, access.path);
    if (!users.content.tokensRequired && !access.isMissing) {
      const reason = `${access.path} exists, but "tokensRequired" is false in ${users.path}. Set it to true, or delete the access file to open the API to everyone.`;
      return close(reason, access.path);
    }
    // The file may be missing only while it is replaced, and the provider may be down by then, so
    // the cached keys are kept.
    if (!access.isMissing) this.#issuers.configure(added.issuers, dirname(access.path));
    this.#hasIssuers = added.issuers.length > 0;
    if (!users.content.tokensRequired) return 'open';
    // For a token in both files, the users file takes precedence, as it would after a rollback.
    const tokens: HttpToken[] = [...added.users, ...users.content.users];
    return new Map(tokens.map((token) => [token.tokenSha256, identityOf(token)]));
  }

  /**
   * A check costs system calls, so requests that arrived before a check began share its result.
   * That check has seen every change that was complete when those requests were sent.
   *
   * The result is a promise only if a signature must be verified, or if the access file has just
   * disappeared. The promise never rejects.
   */
  identify(
    authorization: string | undefined,
    arrivedAtMs = performance.now(),
  ): Identity | Rejection | Promise<Identity | Rejection> {
    if (arrivedAtMs >= this.#checkedAtMs) this.refresh();
    if (this.#byToken === 'open') return anonymous;
    if (this.#byToken === 'closed') return rejection('AUTH_UNAVAILABLE');
    const token = /^Bearer +([\w.~+/=-]+) *$/i.exec(authorization ?? '')?.[1];
    if (token === undefined) return unauthenticated(NO_TOKEN_MESSAGE);
    const hash = createHash('sha256').update(token).digest('hex');
    const user = this.#byToken.get(hash);
    if (user !== undefined) {
      const { expiresAtMs } = user;
      return expiresAtMs !== null && Date.now() >= expiresAtMs ? expired(expiresAtMs) : user;
    }
    if (!this.#hasIssuers || !token.includes('.')) {
      return this.#awaitsReplacement
        ? sleep(REPLACEMENT_POLL_MS).then(() => this.identify(authorization))
        : unauthenticated('The token does not belong to any user.');
    }
    return this.#issuers.cached(hash) ?? this.#verify(token, hash);
  }

  async #verify(token: string, hash: string): Promise<Identity | Rejection> {
    const result = await this.#issuers.verify(token, hash);
    // The files may have changed while the keys were being fetched.
    if (result !== null && this.#hasIssuers && !this.isClosed) return result;
    return await this.identify(`Bearer ${token}`);
  }
}

function identityOf({ name, maySubmit, channels, readChannels, expiresAt }: HttpToken): Identity {
  return {
    principal: { user: name },
    access: { maySubmit, channels, readChannels },
    expiresAtMs: expiresAt === undefined ? null : Date.parse(expiresAt),
  };
}
