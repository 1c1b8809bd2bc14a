/** Credentials, retries and errors for the initial NATS connection. Does not import the library. */
import { unescape as percentDecode } from 'node:querystring';
import { setTimeout as sleep } from 'node:timers/promises';
import { CERTIFICATE_CODES, classifyError } from '@cairn/platform';
import { errorRow } from '../protocol/error-table.ts';
import { type CairnError, cairnError } from '../protocol/rejections.ts';
import type { NatsCredentials } from './credentials.ts';
import { describeExpired } from './expiry.ts';
import type { NatsTls } from './tls-settings.ts';

export interface NatsConnectOptions {
  /** URLs of the form `nats://host:port`, `tls://...` or `host:port`, optionally with a login. */
  readonly servers: readonly string[];
  readonly credentials: NatsCredentials;
  /** Shown by the server's monitoring. */
  readonly name: string;
  readonly tls?: NatsTls;
  /** How long to retry the initial connection. Defaults to 5000. */
  readonly connectTimeoutMs?: number;
  /** Rejects with `NOT_ALLOWED` if the login may not receive replies, instead of timing out. */
  readonly requiresInbox?: boolean;
  readonly signal?: AbortSignal;
  /** Reports permission violations, rejected logins and other server errors, for logging. */
  readonly onError?: (text: string) => void;
  /**
   * Called with the reason when the connection is lost or a reconnect fails, and null on success.
   */
  readonly onConnection?: (problem: string | null) => void;
}

/** The reason why a connection attempt failed. `detail` is a sentence fragment. */
export type DialFailure =
  | { readonly kind: 'unreachable'; readonly detail: string; readonly isSlow?: boolean }
  | { readonly kind: 'notAuthenticated' }
  /** The server rejected this client's certificate, or requires one. */
  | { readonly kind: 'certificateRefused'; readonly detail: string }
  /**
   * This TLS alert is ambiguous, because in TLS 1.2, current servers also send it if the client
   * certificate is missing.
   */
  | { readonly kind: 'handshakeRefused' }
  | { readonly kind: 'notTrusted'; readonly detail: string; readonly isAuthorityUnknown?: boolean };

const connectTimeoutMsDefault = 5000;
const retryDelayMs = 150;
/** On a busy machine, a handshake can exceed the client's and the server's timeouts. */
const slowHandshakeTimeoutMs = 15_000;

/**
 * Retries until connected. Throws `NO_NATS` after the timeout, and throws immediately for errors
 * that waiting cannot fix, such as a rejected login or certificate.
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
      const patienceMs = isSlow ? Math.max(timeoutMs, slowHandshakeTimeoutMs) : timeoutMs;
      const isFinal =
        failure.kind !== 'unreachable' || performance.now() + retryDelayMs > startMs + patienceMs;
      const final = connectError(options, failure, error);
      if (options.signal?.aborted || isFinal) throw final;
      if (failure.kind !== lastReported) options.onError?.(final.message);
      lastReported = failure.kind;
    }
    // An abort ends the sleep early, and the next failed attempt then throws.
    await sleep(retryDelayMs, null, { signal: options.signal }).catch(() => {});
  }
}

export function connectError(
  options: NatsConnectOptions,
  failure: DialFailure,
  cause: unknown,
): CairnError {
  const credentials = credentialsOf(options);
  const expired = describeExpired({ ...options, credentials }, Date.now());
  const why = expired === null ? '' : ` ${expired}`;
  const where = options.servers.map(withoutSecrets).join(', ');
  const loginFailure = (what: string) =>
    cairnError('NOT_AUTHENTICATED', { message: `NATS at ${where} ${what}` }, cause);
  const certFile = options.tls?.certFile;
  switch (failure.kind) {
    case 'notAuthenticated':
      if (credentials.kind === 'none')
        return loginFailure(`refuses a client without a login.${why}`);
      return loginFailure(`refuses this login.${why}`);
    case 'certificateRefused':
      if (certFile === undefined) return loginFailure('requires a client certificate.');
      return loginFailure(`refuses the client certificate ${certFile}: ${failure.detail}.${why}`);
    case 'handshakeRefused':
      return loginFailure(
        "refuses the TLS handshake. Either it requires a client certificate, or it supports none of this client's cipher suites.",
      );
    case 'notTrusted': {
      const fault = `The TLS connection to NATS at ${where} cannot be verified: ${failure.detail}.`;
      const advice = failure.isAuthorityUnknown ? ` ${errorRow('NATS_NOT_TRUSTED').whatToDo}` : '';
      return cairnError('NATS_NOT_TRUSTED', { message: `${fault}${advice}` }, cause);
    }
    case 'unreachable': {
      const message = `No NATS server answers at ${where} (${failure.detail}). Check the address, and that nats-server is running there.${why}`;
      return cairnError('NO_NATS', { message }, cause);
    }
  }
}

/** OpenSSL error codes which indicate that the server rejected the client certificate. */
const CERTIFICATE_ALERT_CODES = /ALERT_.*(CERT|UNKNOWN_CA|ACCESS_DENIED)/;

/** `reason` is the description that OpenSSL gives. */
export function dialFailureOf(error: Error & { code?: string; reason?: string }): DialFailure {
  const { code = '', message, reason = message } = error;
  if (CERTIFICATE_ALERT_CODES.test(code)) {
    return { kind: 'certificateRefused', detail: reason.replace(/^.*alert /, '') };
  }
  if (code.endsWith('ALERT_HANDSHAKE_FAILURE')) return { kind: 'handshakeRefused' };
  if (CERTIFICATE_CODES.test(code)) {
    const isAuthorityUnknown = /SELF_SIGNED|^UNABLE_TO_/.test(code);
    return { kind: 'notTrusted', detail: message, isAuthorityUnknown };
  }
  const { cause, text } = classifyError(error);
  const detail = cause === 'other' ? message : text;
  return { kind: 'unreachable', detail, isSlow: cause === 'silent' };
}

/**
 * Matches the scheme and user info of a URL. The match extends to the last "@", because a password
 * can contain "@" too.
 */
const userInfoPattern = /^([a-z][a-z0-9+.-]*:\/\/)?(.*)@/i;

export function withoutSecrets(server: string): string {
  return server.replace(userInfoPattern, '$1');
}

/** Returns the explicit credentials, or else those in the first server URL that has any. */
export function credentialsOf(options: NatsConnectOptions): NatsCredentials {
  if (options.credentials.kind !== 'none') return options.credentials;
  for (const server of options.servers) {
    const userInfo = userInfoPattern.exec(server)?.[2] ?? '';
    if (userInfo === '') continue;
    // Unlike decodeURIComponent, `percentDecode` tolerates a literal "%". The parts after the user
    // name are joined again, because a password can contain ":".
    const [user = '', ...rest] = userInfo.split(':').map((part) => percentDecode(part));
    if (rest.length === 0) return { kind: 'token', token: user };
    return { kind: 'password', user, password: rest.join(':') };
  }
  return options.credentials;
}
