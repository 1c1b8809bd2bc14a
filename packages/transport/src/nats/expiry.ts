/** Reports when NATS credentials and certificates expire, after which new connections fail. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import { type DetailedPeerCertificate, connect as startTls, type TLSSocket } from 'node:tls';
import { readInput, wasReplaced } from '@cairn/platform';
import type { NatsCredentials } from './credentials.ts';
import { connectByName, lookUp } from './name-lookup.ts';
import { endGracefully, hostOf } from './tls.ts';
import type { NatsTls } from './tls-settings.ts';

/** Warnings start this many days before expiry. */
export const EXPIRY_WARNING_DAYS = 14;

const NEVER = Number.POSITIVE_INFINITY;
const PROBE_TIMEOUT_MS = 2_000;
const DEFAULT_PORT = 4222;
const INFO_BYTES_MAX = 64 * 1024;

/**
 * Returns the expiry time of the credentials' JWT. Returns `Infinity` if the JWT never expires, or
 * if the credentials have no JWT, in which case only the server knows when they expire.
 */
export function credentialsExpireMs(credentials: NatsCredentials): number {
  const file = credentials.kind === 'credsFile' ? credentials.credsFile : '';
  const inFile = /-----BEGIN NATS USER JWT-----\s+([\w.=-]+)/.exec(file)?.[1];
  const token = credentials.kind === 'jwt' ? credentials.jwt : inFile;
  const claims = Buffer.from(token?.split('.')[1] ?? '', 'base64url').toString('utf8');
  const seconds = Number(/"exp":\s*(\d+)/.exec(claims)?.[1] ?? 0);
  return seconds > 0 ? seconds * 1000 : NEVER;
}

/** Returns the earliest expiry in a PEM file. Rereads the file, which may have been renewed. */
export function certificateFileExpiresMs(path: string): number {
  try {
    return certificatesExpireMs(`${readInput(path)}`);
  } catch {
    return NEVER;
  }
}

/** Returns the earliest expiry time of the certificates in a PEM string. */
export function certificatesExpireMs(pem: string): number {
  const parts = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return Math.min(NEVER, ...parts.map((part) => Date.parse(new X509Certificate(part).validTo)));
}

export interface Expiry {
  /** The item that expires, worded as the start of a sentence. */
  readonly what: string;
  readonly expiresMs: number;
  /** The recommended action, as a complete sentence. */
  readonly remedy: string;
}

const DAY_MS = 86_400_000;
const CHECK_INTERVAL_MS = 3_600_000;

/** Returns a warning for each item that has expired or expires within `EXPIRY_WARNING_DAYS`. */
export function expiryWarnings(endings: readonly Expiry[], nowMs: number): readonly string[] {
  return endings
    .filter(({ expiresMs }) => expiresMs - nowMs < EXPIRY_WARNING_DAYS * DAY_MS)
    .map(({ what, expiresMs, remedy }) => {
      const isOver = expiresMs <= nowMs;
      const when = isOver ? 'expired on' : 'can be used for new connections until';
      return `${what} ${when} ${dayOf(expiresMs)}. ${remedy}`;
    });
}

/** Emits each warning immediately, and then once a day for as long as the process runs. */
export function warnOfExpiries(
  look: () => readonly Expiry[],
  warn: (sentence: string) => void,
): void {
  const said = new Map<string, string>();
  const check = (): void => {
    const today = dayOf(Date.now());
    for (const sentence of expiryWarnings(look(), Date.now())) {
      if (said.get(sentence) !== today) warn(sentence);
      said.set(sentence, today);
    }
  };
  check();
  setInterval(check, CHECK_INTERVAL_MS).unref();
}

export interface ServedCertificate {
  readonly name: string;
  readonly expiresMs: number;
}

export interface NatsProbeResult {
  /** The first line that the server sends. A NATS server sends `INFO` and a JSON object. */
  readonly greeting: string;
  /** The certificate in the server's chain that expires first, or null without TLS. */
  readonly certificate: ServedCertificate | null;
}

/** Fetches a NATS server's greeting and certificate, unverified. Rejects with a system error. */
export const probeNatsServer = (server: string, tls: NatsTls = {}): Promise<NatsProbeResult> =>
  withSocket(server, async (socket, host) => {
    if (tls.handshakeFirst === true) {
      const secure = await secureSocket(socket, host, tls);
      return { greeting: await firstLineOf(secure), certificate: await certificateOn(secure) };
    }
    const greeting = await firstLineOf(socket);
    if (!/"tls_(required|available)":\s*true/.test(greeting))
      return { greeting, certificate: null };
    const certificate = await secureSocket(socket, host, tls).then(certificateOn, () => null);
    return { greeting, certificate };
  });

/** Fetches a web server's certificate without verifying it. Returns null if there is none. */
export async function certificateOfWebServer(address: string): Promise<ServedCertificate | null> {
  const { protocol, hostname, port } = new URL(address);
  if (protocol !== 'https:') return null;
  return await withSocket(`${hostname}:${port || 443}`, (socket, host) =>
    secureSocket(socket, host, {}).then(certificateOn),
  ).catch(() => null);
}

async function withSocket<T>(
  server: string,
  use: (socket: Socket, host: string) => Promise<T>,
): Promise<T> {
  const { host, port } = parseHostAndPort(server);
  // The timeout starts after the lookup, which can take longer.
  await lookUp(host);
  const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
  // An error can arrive after this function returns, and would crash the process if unhandled.
  const socket = connectByName({ host, port, signal }).on('error', () => {});
  try {
    return await use(socket, host);
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    socket.destroy();
  }
}

export function parseHostAndPort(server: string): { readonly host: string; readonly port: number } {
  const port = /:(\d+)\/?\s*$/.exec(server.replace(/^.*@/, ''))?.[1];
  return { host: hostOf(server), port: Number(port ?? DEFAULT_PORT) };
}

async function firstLineOf(socket: Socket): Promise<string> {
  let text = '';
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    text += String(chunk);
    if (text.includes('\r\n') || text.length > INFO_BYTES_MAX) break;
  }
  return text.split('\r\n')[0]!;
}

async function secureSocket(socket: Socket, host: string, tls: NatsTls): Promise<TLSSocket> {
  const [ca, cert, key] = [tls.caFile, tls.certFile, tls.keyFile].map((path) =>
    path ? readInput(path) : undefined,
  );
  const servername = isIP(host) === 0 ? host : '';
  const secure = startTls({ socket, rejectUnauthorized: false, servername, ca, cert, key });
  secure.on('error', () => {});
  await once(secure, 'secureConnect', { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
  return secure;
}

/** Returns the certificate in the server's chain that expires first, and ends the connection. */
async function certificateOn(socket: TLSSocket): Promise<ServedCertificate | null> {
  const chain: DetailedPeerCertificate[] = [];
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  // A root certificate is its own issuer.
  while (next?.valid_to !== undefined && !chain.includes(next)) {
    chain.push(next);
    next = next.issuerCertificate;
  }
  await endGracefully(socket);
  const found = chain.map(({ subject, valid_to: end }) => ({
    name: String(subject.CN ?? 'without a name'),
    expiresMs: Date.parse(end),
  }));
  return found.toSorted((left, right) => left.expiresMs - right.expiresMs)[0] ?? null;
}

export function describeExpired(
  { credentials, tls }: { readonly credentials: NatsCredentials; readonly tls?: NatsTls },
  nowMs: number,
): string | null {
  const login = credentialsExpireMs(credentials);
  if (login <= nowMs) return `Its credentials expired on ${dayOf(login)}: create new ones.`;
  const path = tls?.certFile;
  const certificate = path === undefined ? NEVER : certificateFileExpiresMs(path);
  if (certificate > nowMs) return null;
  const remedy = wasReplaced(path!)
    ? 'a new one was put in its place, but only the old file is mounted here: mount its directory'
    : 'renew it';
  return `The client certificate ${path} expired on ${dayOf(certificate)}: ${remedy}.`;
}

export const dayOf = (timeMs: number): string => new Date(timeMs).toISOString().slice(0, 10);
