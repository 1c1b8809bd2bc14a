/**
 * Decides which files a machine should have, and which of its services read each file. The table in
 * docs/operations/deploy.md lists the same files.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname, join, relative } from 'node:path';
import { clusterMismatch, readFileOrFail, readTextOrFail } from '@cairn/toolkit';
import { isSeq } from 'yaml';
import type { Machine } from '../directory/machines-file.ts';
import { settingOf } from '../directory/orderer-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { formatVariables, readEnvironmentText, variablesIn, variablesOf } from './environment.ts';
import type { Package } from './package.ts';
import { type FileAttributes, PRIVATE, PUBLIC } from './transfer.ts';

export type Service = 'nats' | 'orderer';

/** `reload` is a reload of NATS. The other effects restart a service. */
export type Effect = Service | 'reload';

export interface ManagedFile extends FileAttributes {
  readonly path: string;
  /** Null if the machine should not have the file. */
  readonly content: string | Uint8Array | null;
  /** Empty if the services notice a change by themselves. */
  readonly effects: readonly Effect[];
  /** True for a text file with `#` comments, which an operator might edit on the machine. */
  readonly isSettings: boolean;
}

/** A machine, and whether its orderer is still in the cluster. */
export interface MachineTarget extends Machine {
  readonly hasOrderer: boolean;
}

export const SHARED_ENVIRONMENT = '/etc/cairn/cairn.env';
export const AUTHORITY_PATH = '/etc/cairn/tls/ca.pem';
export const NATS_CONFIGURATION = '/etc/cairn/nats-tls.conf';
export const SYSUSERS_PATH = '/usr/lib/sysusers.d/cairn.conf';
export const loginPathOf = (name: string): string => `/etc/cairn/keys/${name}.nk`;
export const configPathOf = (name: string): string => `/etc/cairn/orderers/${name}.yaml`;

export const unitOf = ({ name }: Pick<Machine, 'name'>, service: Service): string =>
  service === 'nats' ? 'nats-server' : `cairn@${name}`;

export const dataPathOf = (clusterDir: ClusterDirectory, name: string): string =>
  variablesOf(clusterDir, name).CAIRN_DIRECTORY ?? `/var/lib/cairn/${name}`;

export const digestOf = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');

const ORDERER_ONLY: FileAttributes = { mode: '640', group: 'cairn' };

const settings = (path: string, content: string | null, ...effects: Effect[]): ManagedFile => ({
  ...PUBLIC,
  path,
  content,
  effects,
  isSettings: true,
});

/** systemd reads these files as root, and they can hold a password. */
const environmentFile = (...args: Parameters<typeof settings>): ManagedFile => ({
  ...settings(...args),
  ...PRIVATE,
});

/** `hostname` is the machine's own name, which can differ from the host that others use. */
export function filesOf(
  clusterDir: ClusterDirectory,
  target: MachineTarget,
  release: Package | null,
  hostname: string,
): ManagedFile[] {
  const { name, runsNats, hasOrderer } = target;
  const isOrganization = organizationOf(clusterDir) !== null;
  const pathOf = (local: string) => `/etc/cairn/${relative(clusterDir.directory, local)}`;
  const copy = (local: string, attributes: FileAttributes, ...effects: Effect[]): ManagedFile => ({
    ...attributes,
    path: pathOf(local),
    content: readFileOrFail(local),
    effects,
    isSettings: false,
  });
  // NATS cannot read a file that has a byte order mark.
  const copyForNats = (local: string, effect: Effect): ManagedFile => ({
    ...copy(local, PUBLIC, effect),
    content: readTextOrFail(local),
  });
  const environment = environmentOf(clusterDir, target, hostname);
  const files = [
    environmentFile(SHARED_ENVIRONMENT, environment, 'nats', 'orderer'),
    ...(existsSync(clusterDir.authority) ? [copyForNats(clusterDir.authority, 'nats')] : []),
  ];
  if (runsNats) files.push(copyForNats(clusterDir.natsUsers, 'reload'));
  // A reload would keep the routes of a removed organization open.
  if (runsNats && isOrganization) {
    const routes = [clusterDir.natsRoutes, clusterDir.natsRouteAuthorities];
    files.push(...routes.map((path) => copyForNats(path, 'nats')));
  }
  if (runsNats && release !== null) {
    const { natsTlsConfiguration: own } = clusterDir;
    const supplied = release.files[`nats/nats-${isOrganization ? 'organization' : 'tls'}.conf`];
    const unit = release.files['systemd/nats-server.service'];
    files.push(
      settings('/etc/cairn/nats-server.conf', release.files['nats/nats-server.conf'], 'nats'),
      settings(
        NATS_CONFIGURATION,
        withRouteAddress(existsSync(own) ? readTextOrFail(own) : supplied, target.host),
        'nats',
      ),
      settings('/etc/systemd/system/nats-server.service', unit, 'nats'),
    );
  }
  if (!hasOrderer) return files;
  if (release !== null) {
    const unit = release.files['systemd/cairn@.service'];
    files.unshift(settings(SYSUSERS_PATH, release.files['systemd/sysusers.conf']));
    files.push(settings('/etc/systemd/system/cairn@.service', unit, 'orderer'));
  }
  const [config, own] = [clusterDir.ordererFile(name), clusterDir.ordererEnvironment(name)];
  const pins = readdirSync(dirname(config))
    .filter((file) => file.startsWith(`${name}.`) && file.endsWith('.genesis'))
    .map((file) => join(dirname(config), file));
  const { httpAccess, httpsCertificate } = clusterDir;
  return [
    ...files,
    copy(clusterDir.loginSeed(name), PRIVATE, 'orderer'),
    ...pins.map((path) => copy(path, PUBLIC)),
    ...(existsSync(httpsCertificate) ? [copy(httpsCertificate, ORDERER_ONLY)] : []),
    // The access file comes first, so that a token that moves there is always in one of the files.
    existsSync(httpAccess)
      ? copy(httpAccess, ORDERER_ONLY)
      : { ...settings(pathOf(httpAccess), null), isSettings: false },
    copy(clusterDir.httpUsers, ORDERER_ONLY),
    environmentFile(pathOf(own), readEnvironmentText(own), 'orderer'),
    settings(configPathOf(name), readTextOrFail(config), 'orderer'),
  ];
}

/** Appends the settings that follow from the machine's host, unless the defaults already fit. */
function environmentOf(
  clusterDir: ClusterDirectory,
  target: MachineTarget,
  hostname: string,
): string {
  const { name, host, runsNats, hasOrderer } = target;
  const text = readEnvironmentText(clusterDir.sharedEnvironment);
  if (text === null) {
    const message = `${clusterDir.sharedEnvironment} is missing. Restore it, or run "cairn init" to write the default settings.`;
    throw clusterMismatch(message);
  }
  const shared = variablesIn(text);
  const own: Record<string, string> = {};
  if (runsNats && hostname !== host) {
    // NATS parses a variable as configuration syntax, so the inner quotes must reach it.
    if (shared.NATS_NAME === undefined) own.NATS_NAME = `"'${name}'"`;
    if (shared.NATS_ADDRESS === undefined) own.NATS_ADDRESS = `"'${host}:4222'"`;
  }
  if (hasOrderer && host !== name && isIP(host) === 0) {
    const inFile = settingOf(clusterDir, name, 'hosts');
    const hosts = shared.CAIRN_HOSTS?.split(',') ?? (isSeq(inFile) ? inFile.toJSON() : []);
    if (!hosts.includes(host)) own.CAIRN_HOSTS = [...hosts, host].join(',');
  }
  return `${text}${formatVariables(own)}`;
}

/**
 * By default, NATS servers tell each other IP addresses. No certificate covers those, so a server
 * that learns of a peer in this way retries a failing handshake many times a second.
 */
function withRouteAddress(configuration: string, host: string): string {
  if (/^\s*advertise\b/m.test(configuration)) return configuration;
  return configuration.replace(/^( *)port: 6222$/m, `$&\n$1advertise: "${host}:6222"`);
}
