/** Validates the certificate files and builds the TLS options for connecting to NATS. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { checkServerIdentity } from 'node:tls';
import { readInput, shownPath } from '@cairn/platform';
import { cairnError } from '../protocol/rejections.ts';
import { systemReasonOf } from './credentials.ts';
import type { NatsTls } from './tls-settings.ts';

/** TLS options in the form that the NATS library and Node.js accept. */
type TlsOptions = { readonly [Name in keyof NatsTls]?: NonNullable<NatsTls[Name]> } & {
  readonly checkServerIdentity?: (host: string, certificate: never) => Error | undefined;
};

/**
 * Returns TLS options for the NATS library, which rereads the files on each connection so that
 * certificates can be renewed. Returns null if the server decides whether to use TLS. Throws
 * `CREDENTIALS_INVALID` for unusable files.
 */
export function tlsOptionsOf(servers: readonly string[], tls: NatsTls = {}): TlsOptions | null {
  const { caFile, certFile, keyFile, handshakeFirst = false } = tls;
  const isWanted = handshakeFirst || servers.some((server) => /^\s*tls:/i.test(server));
  if (!isWanted && (caFile ?? certFile ?? keyFile) === undefined) return null;
  checkFiles(tls);
  const addresses = servers.map(hostOf).filter((host) => isIP(host) !== 0);
  return {
    ...(caFile !== undefined && { caFile }),
    ...(certFile !== undefined && { certFile }),
    ...(keyFile !== undefined && { keyFile }),
    ...(handshakeFirst && { handshakeFirst }),
    ...(addresses.length > 0 && { checkServerIdentity: identityCheck(addresses) }),
  };
}

const SOCKET_END_TIMEOUT_MS = 500;

/**
 * Lets the server finish a probe's TLS handshake, because the server logs an error if the handshake
 * is interrupted.
 */
export const endGracefully = (socket: Socket): Promise<void> =>
  finished(socket.end().resume(), { signal: AbortSignal.timeout(SOCKET_END_TIMEOUT_MS) }).catch(
    () => {},
  );

/** The host in an address, without scheme, login and port. */
export const hostOf = (server: string): string =>
  server
    .trim()
    .replace(/^[a-z]+:\/\//i, '')
    .replace(/^.*@/, '')
    .replace(/\/$/, '')
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1');

/**
 * When a server is addressed by IP, the NATS library checks its certificate against the name
 * "localhost". This check requires the certificate to contain one of the IP addresses instead.
 */
const identityCheck = (addresses: readonly string[]) => (host: string, certificate: never) => {
  const names = host === 'localhost' ? addresses : [host];
  const errors = names.map((name) => checkServerIdentity(name, certificate));
  return errors.includes(undefined) ? undefined : errors[0];
};

function checkFiles({ caFile, certFile, keyFile }: NatsTls): void {
  if ((certFile === undefined) !== (keyFile === undefined)) {
    throw invalid('A client certificate needs both files: certificate and key.');
  }
  if (caFile !== undefined) read(caFile, 'certificate', (pem) => new X509Certificate(pem));
  if (certFile === undefined || keyFile === undefined) return;
  const certificate = read(certFile, 'certificate', (pem) => new X509Certificate(pem));
  const key = read(keyFile, 'private key', createPrivateKey);
  if (!certificate.checkPrivateKey(key)) {
    throw invalid(`The key in ${keyFile} does not belong to the certificate in ${certFile}.`);
  }
}

function read<T>(path: string, what: string, parse: (pem: Buffer) => T): T {
  const pem = readPemFile(path);
  try {
    return parse(pem);
  } catch {
    // OpenSSL cannot read PEM files that have a byte order mark or are encoded as UTF-16.
    const advice = pem[0]! < 0x80 ? '' : ': save it as plain text without a byte order mark';
    throw invalid(`${path} holds no ${what} in PEM format${advice}.`);
  }
}

export function readPemFile(path: string): Buffer {
  try {
    return readInput(path);
  } catch (error) {
    throw invalid(`Cannot read ${shownPath(path)}: ${systemReasonOf(error as Error)}.`);
  }
}

const invalid = (message: string) => cairnError('CREDENTIALS_INVALID', { message });
