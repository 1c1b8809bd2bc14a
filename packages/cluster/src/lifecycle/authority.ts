/**
 * The certificate authority of the NATS servers, for deployed machines and for the routes between
 * organizations. The options of `openssl` are those that LibreSSL on macOS supports too.
 */
import { execFile } from 'node:child_process';
import { createPublicKey, generateKeyPairSync, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { errnoOf, removeTree, writeFile } from '@cairn/platform/files';
import { clusterMismatch, readTextOrFail, saveToTempFile, writeSecret } from '@cairn/toolkit';
import { certificatesIn } from '../directory/organization-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';

const AUTHORITY_DAYS = 3_650;
/** The longest lifetime that macOS accepts for a server's certificate. */
const SERVER_DAYS = 825;
const RENEW_BEFORE_DAYS = 180;
const DAY_MS = 86_400_000;

/** Runs `openssl` with a temporary configuration file, and returns its output. */
async function openssl(configuration: string, words: (path: string) => string[], input = '') {
  const path = saveToTempFile('openssl.cnf', configuration);
  try {
    const running = promisify(execFile)('openssl', words(path));
    running.child.stdin?.on('error', () => {}).end(input);
    return (await running).stdout;
  } catch (error) {
    if (errnoOf(error) === 'ENOENT')
      throw clusterMismatch('There is no "openssl" on the PATH. Install OpenSSL or LibreSSL.');
    const { stderr = '' } = error as { stderr?: string };
    throw clusterMismatch(`openssl could not create a certificate: ${stderr.trim()}`);
  } finally {
    await removeTree(dirname(path));
  }
}

function ensureKey(path: string): void {
  if (existsSync(path)) return;
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  writeSecret(path, privateKey.export({ type: 'pkcs8', format: 'pem' }));
}

/** Returns a signing request for the key in `keyPath`, which is generated if it is missing. */
export function createRequest(keyPath: string, commonName: string): Promise<string> {
  ensureKey(keyPath);
  const configuration = `[req]
prompt = no
distinguished_name = subject
[subject]
CN = ${commonName}
`;
  return openssl(configuration, (path) => [
    'req',
    '-new',
    '-sha256',
    '-key',
    keyPath,
    '-config',
    path,
  ]);
}

/** Creates the authority unless its certificate exists. Its key may be kept offline. */
export async function ensureAuthority({ authority, authorityKey }: ClusterDirectory) {
  if (existsSync(authority)) return;
  ensureKey(authorityKey);
  const configuration = `[req]
prompt = no
distinguished_name = subject
x509_extensions = extensions
[subject]
CN = cairn-ca-${randomBytes(4).toString('hex')}
[extensions]
basicConstraints = critical, CA:TRUE
keyUsage = critical, keyCertSign
subjectKeyIdentifier = hash
`;
  const request = ['req', '-new', '-x509', '-sha256', '-days', `${AUTHORITY_DAYS}`];
  const words = (path: string) => [...request, '-key', authorityKey, '-config', path];
  writeFile(authority, await openssl(configuration, words));
}

export interface TlsFiles {
  /** The content of the server's certificate file, and the public part of its key, in PEM format. */
  readonly certificate: string;
  readonly publicKey: string;
}

export interface CertificateFault {
  readonly reason: string;
  /** True if the server can still start with the certificate. */
  readonly isUsable: boolean;
}

/** Returns why a server needs a new certificate, or null. */
export function findCertificateFault(
  { certificate, publicKey }: TlsFiles,
  host: string,
  authorities: string,
  nowMs: number,
): CertificateFault | null {
  const unusable = (reason: string) => ({ reason, isUsable: false });
  const chain = certificatesIn(certificate);
  const [own] = chain;
  if (own === undefined || publicKey === '') return unusable('it has none');
  if (!own.publicKey.equals(createPublicKey(publicKey))) return unusable('its key does not match');
  const issuers = certificatesIn(authorities);
  if (!chain.some((each) => issuers.some((issuer) => each.verify(issuer.publicKey))))
    return unusable('another authority issued it');
  if (!(isIP(host) ? own.checkIP(host) : own.checkHost(host, { subject: 'never' })))
    return unusable(`it is not valid for ${host}`);
  const leftMs = Date.parse(own.validTo) - nowMs;
  if (leftMs <= 0) return unusable(`it expired on ${own.validTo}`);
  if (leftMs > RENEW_BEFORE_DAYS * DAY_MS) return null;
  return { reason: `it expires on ${own.validTo}`, isUsable: true };
}

/** The request contributes only its key, so a machine cannot choose the names in its certificate. */
export function signRequest(
  clusterDir: ClusterDirectory,
  request: string,
  hosts: readonly string[],
) {
  const extensions = `basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature
extendedKeyUsage = serverAuth, clientAuth
authorityKeyIdentifier = keyid, issuer
subjectAltName = ${hosts.map((host) => `${isIP(host) ? 'IP' : 'DNS'}:${host}`).join(', ')}
`;
  // Reading the key first reports a missing file more clearly than openssl does.
  readTextOrFail(clusterDir.authorityKey);
  const words = (path: string) => [
    ...['x509', '-req', '-sha256', '-days', `${SERVER_DAYS}`, '-extfile', path],
    ...['-CA', clusterDir.authority, '-CAkey', clusterDir.authorityKey],
    ...['-set_serial', `0x01${randomBytes(15).toString('hex')}`],
  ];
  return openssl(extensions, words, request);
}
