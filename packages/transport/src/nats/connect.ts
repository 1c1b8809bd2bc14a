/** The first connection to NATS: credentials, retries, and errors, without the library. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CERTIFICATE_CODES, troubleOf } from '@cairn/platform';
import { errorRow } from '../protocol/error-table.ts';
import { type CairnError, cairnError } from '../protocol/refusals.ts';
import type { NatsCredentials } from './credentials.ts';
import { whatHasExpired } from './expiry.ts';
import type { NatsTls } from './tls.ts';

export interface NatsConnectOptions {
  /** `nats://host:port`, `tls://` or `host:port`, if need be with user and password. */
  readonly servers: readonly string[];
  readonly credentials: NatsCredentials;
  /** Shown by the server's monitoring. */
  readonly name: string;
  readonly tls?: NatsTls;
  /** How long the first connection is tried for. Default 5000. */
  readonly connectTimeoutMs?: number;
  /** Rejects with `NOT_ALLOWED` if the login may not receive replies, instead of timing out. */
  readonly requiresInbox?: boolean;
  readonly signal?: AbortSignal;
  /** For the log: permission violations, refused logins, and other errors of the server. */
  readonly onError?: (text: string) => void;
  /** Why the connection is lost, or cannot be restored; null when it is restored. */
  readonly onConnection?: (problem: string | null) => void;
}

/** The reason why an attempt failed. `detail` is part of a sentence. */
export type DialFailure =
  | { readonly kind: 'unreachable'; readonly detail: string; readonly isSlow?: boolean }
  | { readonly kind: 'notAuthenticated' }
  /** The server refuses the certificate of this client, or requires one. */
  | { readonly kind: 'certificateRefused'; readonly detail: string }
  | { readonly kind: 'notTrusted'; readonly detail: string; readonly isAuthorityUnknown?: boolean };

const connectTimeoutMsDefault = 5000;
const retryDelayMs = 150;
/** A busy machine can take longer for a handshake than client and server wait for it. */
const slowTimeoutMs = 15_000;

/**
 * Throws `NO_NATS` after the time given, and at once what waiting does not mend: a refused login or
 * certificate.
 */
export async function dialUntilConnected<T>(
  options: NatsConnectOptions,
  dial: () => Promise<T>,
  failureOf: (error: unknown) => DialFailure,
): Promise<T> {
  const startMs = performance.now();
  const timeoutMs = options.connectTimeoutMs ?? connectTimeoutMsDefault;
  let lastReported: DialFailure['kind'] | null = null;
  for (;;) {
    try {
      return await dial();
    } catch (error) {
      const failure = failureOf(error);
      const isSlow = failure.kind === 'unreachable' && failure.isSlow === true;
      const patienceMs = isSlow ? Math.max(timeoutMs, slowTimeoutMs) : timeoutMs;
      const isFinal =
        failure.kind !== 'unreachable' || performance.now() + retryDelayMs > startMs + patienceMs;
      const final = connectError(options, failure, error);
      if (options.signal?.aborted || isFinal) throw final;
      if (failure.kind !== lastReported) options.onError?.(final.message);
      lastReported = failure.kind;
    }
    // Ends early when aborted. Then the next failed attempt throws.
    await sleep(retryDelayMs, null, { signal: options.signal }).catch(() => {});
  }
}

export function connectError(
  options: NatsConnectOptions,
  failure: DialFailure,
  cause: unknown,
): CairnError {
  const expired = whatHasExpired({ ...options, credentials: credentialsOf(options) }, Date.now());
  const why = expired === null ? '' : ` ${expired}`;
  const where = options.servers.map(withoutSecrets).join(', ');
  switch (failure.kind) {
    case 'notAuthenticated': {
      const login =
        credentialsOf(options).kind === 'none' ? 'a client without a login' : 'this login';
      return cairnError(
        'NOT_AUTHENTICATED',
        { message: `NATS at ${where} refuses ${login}.${why}` },
        cause,
      );
    }
    case 'certificateRefused': {
      const message =
        options.tls?.certFile === undefined
          ? `NATS at ${where} requires a client certificate.`
          : `NATS at ${where} refuses the client certificate ${options.tls.certFile}: ${failure.detail}.${why}`;
      return cairnError('NOT_AUTHENTICATED', { message }, cause);
    }
    case 'notTrusted': {
      const fault = `The TLS connection to NATS at ${where} cannot be verified: ${failure.detail}.`;
      const advice = failure.isAuthorityUnknown ? ` ${errorRow('NATS_NOT_TRUSTED').whatToDo}` : '';
      return cairnError('NATS_NOT_TRUSTED', { message: `${fault}${advice}` }, cause);
    }
    case 'unreachable': {
      const message = `No NATS server answers at ${where} (${failure.detail}): is nats-server or \`cairn up\` running there?${why}`;
      return cairnError('NO_NATS', { message }, cause);
    }
  }
}

/** OpenSSL codes for a server that refuses the client certificate. */
const REFUSAL_CODES = /ALERT_.*(CERT|UNKNOWN_CA|ACCESS_DENIED)/;

interface SocketError {
  readonly code?: string;
  readonly message: string;
  /** The description that OpenSSL gives. */
  readonly reason?: string;
}

export function dialFailureOf(error: SocketError): DialFailure {
  const { code = '', message, reason = message } = error;
  if (REFUSAL_CODES.test(code)) {
    return { kind: 'certificateRefused', detail: reason.replace(/^.*alert /, '') };
  }
  if (CERTIFICATE_CODES.test(code)) {
    const isAuthorityUnknown = /SELF_SIGNED|^UNABLE_TO_/.test(code);
    return { kind: 'notTrusted', detail: message, isAuthorityUnknown };
  }
  const { cause, text } = troubleOf(error);
  const detail = cause === 'other' ? message : text;
  return { kind: 'unreachable', detail, isSlow: cause === 'silent' };
}

/** Scheme and user info. The last "@" ends them, also if a password has one unescaped. */
const beforeHost = /^([a-z][a-z0-9+.-]*:\/\/)?(.*)@/i;

export function withoutSecrets(server: string): string {
  return server.replace(beforeHost, '$1');
}

/** The credentials to use: those given, otherwise those in the first address that has some. */
export function credentialsOf(options: NatsConnectOptions): NatsCredentials {
  if (options.credentials.kind !== 'none') return options.credentials;
  for (const server of options.servers) {
    const userInfo = beforeHost.exec(server)?.[2] ?? '';
    if (userInfo !== '') return credentialsIn(userInfo);
  }
  return options.credentials;
}

function credentialsIn(userInfo: string): NatsCredentials {
  const [user = '', password] = userInfo.split(':').map(decodeURIComponent);
  return password === undefined
    ? { kind: 'token', token: user }
    : { kind: 'password', user, password };
}
