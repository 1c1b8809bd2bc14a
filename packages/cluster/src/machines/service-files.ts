/**
 * Validates the files that the services will read, before any machine is contacted. Wherever it can,
 * it loads a file with the code that the orderer uses. `preflight.ts` has the checks that need a machine.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { type OrdererConfig, parseOrdererFile } from '@cairn/daemon/config';
import { HttpUsers } from '@cairn/gateway';
import { Certificate } from '@cairn/http/certificate';
import { decodeGenesis, decodeSeed, LedgerError, nobleCrypto } from '@cairn/ledger';
import { seedIn } from '@cairn/platform';
import { version } from '@cairn/platform/version';
import { clusterMismatch, genesisIn, readFileOrFail, readTextOrFail } from '@cairn/toolkit';
import { publicKeyOfSeed } from '../directory/keys.ts';
import { certificatesIn } from '../directory/organization-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { readHttpAccess, readHttpUsers } from '../directory/user-lists.ts';
import { checkSettings, variablesOf } from './environment.ts';
import { configPathOf, filesOf, type MachineTarget, type ManagedFile } from './layout.ts';
import type { Package } from './package.ts';

/** Throws for the first file that a service would reject. Returns warnings. */
export function checkServiceFiles(
  clusterDir: ClusterDirectory,
  targets: readonly MachineTarget[],
  release: Package | null,
): string[] {
  const orderers = targets.filter(({ hasOrderer }) => hasOrderer);
  const isPackageNewer = release?.version.localeCompare(version, 'en', { numeric: true }) === 1;
  const warnings = orderers.flatMap(({ name }) => checkSettings(clusterDir, name, isPackageNewer));
  checkAuthority(clusterDir);
  checkHttpUsers(clusterDir);
  const natsUsers = targets.some(({ runsNats }) => runsNats) ? clusterDir.natsUsers : null;
  if (natsUsers !== null && organizationOf(clusterDir) !== null) checkRouteAuthorities(clusterDir);
  for (const target of orderers) {
    const key = readLoginKey(clusterDir.loginSeed(target.name));
    // NATS accepts an empty or truncated list, and then lets everyone in or locks the orderer out.
    if (natsUsers !== null && !readTextOrFail(natsUsers).includes(key)) {
      throw clusterMismatch(
        `${natsUsers} does not list the login key of ${target.name}. Run "cairn init" to regenerate the file.`,
      );
    }
    checkNamedFiles(clusterDir, target, filesOf(clusterDir, target, release, target.host));
  }
  return [...new Set(warnings)];
}

function checkAuthority({ authority }: ClusterDirectory): void {
  if (!existsSync(authority)) return;
  const text = readTextOrFail(authority);
  if (certificatesIn(text).length !== text.match(/-----BEGIN CERTIFICATE/g)?.length)
    throw clusterMismatch(`${authority} must hold intact certificates in PEM format. Restore it.`);
  try {
    // The machines receive decoded text, but this CLI and openssl read the file itself.
    new X509Certificate(readFileOrFail(authority));
  } catch {
    throw clusterMismatch(`OpenSSL cannot read ${authority}. Save it as plain UTF-8 text.`);
  }
}

/** NATS rejects an empty list too, but cannot say that the organization has yet to be exported. */
function checkRouteAuthorities({ natsRouteAuthorities: path }: ClusterDirectory): void {
  if (certificatesIn(readTextOrFail(path)).length > 0) return;
  throw clusterMismatch(
    `${path} lists no certificate authority. Run "cairn organization export" as docs/guides/organizations.md describes, or "cairn init" if you already have.`,
  );
}

/** Returns why the authority cannot issue certificates. `openssl` signs with the first one in the file. */
export function findAuthorityKeyProblems({ authority, authorityKey }: ClusterDirectory): string[] {
  // openssl asks for the passphrase of an encrypted key.
  if (readTextOrFail(authorityKey).includes('ENCRYPTED')) return [];
  try {
    const key = createPrivateKey(readFileOrFail(authorityKey));
    if (new X509Certificate(readFileOrFail(authority)).checkPrivateKey(key)) return [];
  } catch {
    // A damaged key needs the same remedy as a wrong one.
  }
  return [
    `${authorityKey} is not the private key of the first certificate in ${authority}. Restore both files.`,
  ];
}

/** An unusable list would close the REST API on every machine at once. */
function checkHttpUsers(clusterDir: ClusterDirectory): void {
  // These two report a damaged file with its remedy. The API also compares the files.
  readHttpUsers(clusterDir);
  readHttpAccess(clusterDir);
  new HttpUsers(clusterDir.httpUsers, {
    changed: () => {},
    keysUnavailable: () => {},
    unusable: (reason) => {
      throw clusterMismatch(`The REST API would reject every request: ${reason}`);
    },
  });
}

function readLoginKey(path: string): string {
  const seed = seedIn(readTextOrFail(path));
  if (seed !== null && !(decodeSeed(seed) instanceof LedgerError)) return publicKeyOfSeed(seed);
  throw clusterMismatch(`${path} does not contain an intact user seed (SU...). Restore it.`);
}

const configOf = (clusterDir: ClusterDirectory, name: string): OrdererConfig =>
  parseOrdererFile(clusterDir.ordererFile(name), variablesOf(clusterDir, name));

/** Returns the absolute path that a setting refers to on the machine. */
const machinePathOf = (name: string, setting: string): string =>
  posix.resolve(posix.dirname(configPathOf(name)), setting);

const isDeployed = (path: string, files: readonly ManagedFile[]): boolean =>
  files.some((file) => file.path === path && file.content !== null);

/** Checks the deployed files that the orderer's settings refer to. */
function checkNamedFiles(
  clusterDir: ClusterDirectory,
  { name }: MachineTarget,
  files: readonly ManagedFile[],
): void {
  const config = configOf(clusterDir, name);
  if (config.name !== name) {
    throw clusterMismatch(
      `The settings of ${name} give it the name ${config.name}. Fix "name" in ${clusterDir.ordererFile(name)}, or remove CAIRN_NAME.`,
    );
  }
  const sourceOf = (setting: string): string | null => {
    const path = machinePathOf(name, setting);
    if (!isDeployed(path, files)) return null;
    return join(clusterDir.directory, posix.relative('/etc/cairn', path));
  };
  for (const pin of config.channels) {
    const path = sourceOf(pin.genesis);
    if (path === null) continue;
    const genesis = decodeGenesis(nobleCrypto, genesisIn(readFileOrFail(path)));
    if (genesis instanceof LedgerError || genesis.config.channel !== pin.name) {
      throw clusterMismatch(
        `${path} is not a genesis block of ${pin.name}. Replace it with a copy of ${clusterDir.genesis(pin.name)}.`,
      );
    }
  }
  const { tls } = config.http;
  if (tls === undefined) return;
  const [certFile, keyFile] = [sourceOf(tls.certFile), sourceOf(tls.keyFile)];
  if (certFile === null) return;
  if (keyFile !== null) new Certificate({ certFile, keyFile });
  else if (certificatesIn(readTextOrFail(certFile)).length === 0)
    throw clusterMismatch(`${certFile} must hold a certificate chain in PEM format.`);
}

/** Returns the files that an orderer reads, and that the operator must put on its machine. */
export function operatorFilesOf(
  clusterDir: ClusterDirectory,
  { name, hasOrderer }: MachineTarget,
  files: readonly ManagedFile[],
): string[] {
  if (!hasOrderer) return [];
  const { nats, http, channels } = configOf(clusterDir, name);
  const settings = [
    ...[nats.credentialsFile, nats.tls?.caFile, nats.tls?.certFile, nats.tls?.keyFile],
    ...[http.usersFile, http.tls?.certFile, http.tls?.keyFile],
    ...channels.map(({ genesis }) => genesis),
    ...readHttpAccess(clusterDir).issuers.map(
      ({ jwksFile }) => jwksFile && posix.resolve('/etc/cairn', jwksFile),
    ),
  ];
  const paths = settings.flatMap((setting) => (setting ? machinePathOf(name, setting) : []));
  return [...new Set(paths)].filter((path) => !isDeployed(path, files));
}
