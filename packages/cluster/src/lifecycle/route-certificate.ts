/**
 * The certificate with which an organization's NATS server opens routes. Cairn issues one if there is
 * none, and reissues only its own. It never overwrites a key, a CA, or the operator's certificate.
 */
import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname } from 'node:path';
import { readTextOrFail, usageError } from '@cairn/toolkit';
import { readMachines } from '../directory/machines-file.ts';
import { certificatesIn } from '../directory/organization-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { hostOf } from '../directory/routes.ts';
import {
  type CertificateFault,
  createRequest,
  ensureAuthority,
  findCertificateFault,
  signRequest,
} from './authority.ts';

/** The subject that distinguishes Cairn's certificates from the operator's. */
const COMMON_NAME = 'cairn-managed-route';

const textOf = (path: string): string => (existsSync(path) ? readTextOrFail(path) : '');

/** `cairn deploy` gives each machine its own certificate, so the directory's is then unused. */
export const usesRouteCertificate = (clusterDir: ClusterDirectory): boolean =>
  !readMachines(clusterDir)?.some(({ runsNats }) => runsNats);

const isManaged = ({ natsCertificate }: ClusterDirectory): boolean =>
  !existsSync(natsCertificate) ||
  certificatesIn(textOf(natsCertificate))[0]?.subject === `CN=${COMMON_NAME}`;

const exportCommand = (clusterDir: ClusterDirectory): string =>
  `"cairn organization export --out ${organizationOf(clusterDir)}.yaml"`;

/** Returns how to get a new route certificate. */
export function adviseOnCertificate(clusterDir: ClusterDirectory): string {
  const { authority, authorityKey, natsCertificate, natsKey } = clusterDir;
  const isOffline = existsSync(authority) && !existsSync(authorityKey);
  const run = `${isOffline ? `put ${authorityKey} back, and ` : ''}run ${exportCommand(clusterDir)}`;
  return isManaged(clusterDir)
    ? `To get a new certificate, ${run}.`
    : `Install a new certificate, and restart NATS. To have Cairn issue one instead, delete ${natsCertificate} and ${natsKey}, then ${run}.`;
}

/** Returns how to get a new CA. */
export const adviseOnAuthority = (clusterDir: ClusterDirectory): string =>
  `To replace the CA, rename ${dirname(clusterDir.authority)}, run ${exportCommand(clusterDir)}, and send that file to every other organization.${usesRouteCertificate(clusterDir) ? '' : ' Your clients trust this CA too, so first read "NATS certificates" in docs/reference/deployment.md.'}`;

/** Returns null if the key is missing, damaged or encrypted. */
function readKey(path: string): KeyObject | null {
  const pem = textOf(path);
  try {
    return createPrivateKey(pem);
  } catch {
    return null;
  }
}

/** Returns the CA certificates as PEM text, after checking that they are valid. */
function readAuthority(clusterDir: ClusterDirectory): string {
  const { authority } = clusterDir;
  const advice = adviseOnAuthority(clusterDir);
  const certificates = certificatesIn(textOf(authority));
  if (certificates.length === 0)
    throw usageError(`There is no PEM certificate in ${authority}. Restore that file. ${advice}`);
  const expired = certificates.find(isExpired);
  if (expired !== undefined)
    throw usageError(`${authority} expired on ${expired.validTo}. ${advice}`);
  return certificates.join('');
}

const isExpired = ({ validTo }: X509Certificate): boolean => Date.parse(validTo) < Date.now();

/**
 * Returns the CA certificates, after checking that other servers will accept the server at `route`.
 * `issued` is a certificate that has not been stored yet.
 */
export function readOwnAuthority(clusterDir: ClusterDirectory, route: string, issued?: string) {
  const authorities = readAuthority(clusterDir);
  if (!usesRouteCertificate(clusterDir)) return authorities;
  const { authority, natsCertificate, natsKey } = clusterDir;
  const invalid = (fault: string) => usageError(`${fault}. ${adviseOnCertificate(clusterDir)}`);
  const chain = certificatesIn(issued ?? textOf(natsCertificate));
  const [server, host, expired] = [chain[0], hostOf(route), chain.find(isExpired)];
  if (server === undefined) throw invalid(`There is no PEM certificate in ${natsCertificate}`);
  if (expired !== undefined) throw invalid(`${natsCertificate} expired on ${expired.validTo}`);
  if (
    !certificatesIn(authorities).some(({ ca, publicKey }) => ca && chain.at(-1)!.verify(publicKey))
  ) {
    throw invalid(`${natsCertificate} was not issued by a certificate authority in ${authority}`);
  }
  if (!(isIP(host) ? server.checkIP(host) : server.checkHost(host, { subject: 'never' }))) {
    throw invalid(`${natsCertificate} is for ${server.subjectAltName ?? 'no host'}, not ${host}`);
  }
  const key = readKey(natsKey);
  if (key === null || !server.checkPrivateKey(key)) {
    throw invalid(`${natsKey} is not the private key of ${natsCertificate}`);
  }
  return authorities;
}

/** Returns the worst reason for which Cairn's own certificate must be issued again, or null. */
function findFault(
  clusterDir: ClusterDirectory,
  hosts: readonly string[],
): CertificateFault | null {
  const { authority, natsCertificate, natsKey } = clusterDir;
  if (existsSync(natsKey) && readKey(natsKey) === null) {
    throw usageError(
      `${natsKey} is not an unencrypted private key in PEM format. Restore it, or delete it and run ${exportCommand(clusterDir)}.`,
    );
  }
  // Node.js derives the public key from a private one.
  const files = { certificate: textOf(natsCertificate), publicKey: textOf(natsKey) };
  const faults = hosts.flatMap(
    (host) => findCertificateFault(files, host, textOf(authority), Date.now()) ?? [],
  );
  return faults.find(({ isUsable }) => !isUsable) ?? faults[0] ?? null;
}

export interface RouteTls {
  /** The CA certificates, in PEM format. */
  readonly ca: string;
  readonly isNewAuthority: boolean;
  /** A new certificate, which the caller stores while NATS is stopped. */
  readonly issued: string | undefined;
  readonly warnings: readonly string[];
}

/**
 * Creates the CA and the server's key if they are missing, and issues a certificate for `routes` if
 * one is needed. Waits for `beforeNewAuthority` first, which may reject.
 */
export async function prepareRouteTls(
  clusterDir: ClusterDirectory,
  routes: readonly string[],
  beforeNewAuthority: () => Promise<void>,
): Promise<RouteTls> {
  const { authority, authorityKey, natsCertificate, natsKey } = clusterDir;
  // A new CA would not match the operator's certificate.
  const isNewAuthority = !existsSync(authority) && isManaged(clusterDir);
  if (isNewAuthority) {
    await beforeNewAuthority();
    await ensureAuthority(clusterDir);
  }
  const hosts = [...new Set(routes.map(hostOf))];
  const mayIssue = usesRouteCertificate(clusterDir) && isManaged(clusterDir);
  const fault = mayIssue ? findFault(clusterDir, hosts) : null;
  const warnings: string[] = [];
  let issued: string | undefined;
  if (fault !== null && existsSync(authorityKey)) {
    // This reports a damaged CA more clearly than openssl does.
    readAuthority(clusterDir);
    issued = await signRequest(clusterDir, await createRequest(natsKey, COMMON_NAME), hosts);
  } else if (fault !== null) {
    const message = `Your NATS server needs a new certificate, because ${fault.reason}. Put ${authorityKey} back and repeat this command, or install ${natsCertificate} and ${natsKey} yourself.`;
    if (!fault.isUsable) throw usageError(message);
    warnings.push(message);
  }
  return { ca: readOwnAuthority(clusterDir, routes[0]!, issued), isNewAuthority, issued, warnings };
}
