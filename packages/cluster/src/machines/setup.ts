/**
 * Records the machines in a cluster directory, for `cairn init --machines`. A directory that was
 * deployed by hand keeps its keys, certificates and settings.
 */
import { createPrivateKey } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { ordererFileSchema } from '@cairn/daemon/config';
import { clusterMismatch, readTextOrFail, usageError, writeSecret } from '@cairn/toolkit';
import { readClusterFile } from '../directory/cluster-file.ts';
import { knownChannels } from '../directory/genesis.ts';
import { withFileLock } from '../directory/lock.ts';
import {
  isUndeployed,
  type Machine,
  type MachineAddress,
  natsUrlOf,
  readMachines,
  writeMachines,
} from '../directory/machines-file.ts';
import { certificatesIn } from '../directory/organization-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { readHttpUsers, writeHttpUsers } from '../directory/user-lists.ts';
import { ensureAuthority } from '../lifecycle/authority.ts';
import { type ClusterSpec, type InitReport, prepareCluster } from '../lifecycle/init.ts';
import { setSharedVariables, sharedVariables, type Variables } from './environment.ts';
import { AUTHORITY_PATH } from './layout.ts';
import { isNatsListed, moveNatsAddress } from './nats-addresses.ts';
import { ensurePrometheusFiles, writeTargets } from './prometheus.ts';
import { targetsOf } from './rollout.ts';

/** NATS needs no quorum, so three servers survive as many failures as five voters do. */
export const NATS_SERVERS = 3;

export interface MachinesSpec extends ClusterSpec {
  /** Undefined keeps the recorded machines. */
  readonly machines: readonly MachineAddress[] | undefined;
  readonly httpsCertFile?: string | undefined;
}

export async function prepareMachines(clusterDir: ClusterDirectory, spec: MachinesSpec) {
  const { machines: addresses, httpsCertFile } = spec;
  const https = httpsCertFile === undefined ? null : readHttpsCertificate(httpsCertFile);
  if (addresses !== undefined) requireDeployable(clusterDir, addresses, spec.orderers);
  const orderers = addresses?.length ?? spec.orderers;
  const options = { startsOrderers: false, hasRemoteSeeds: true };
  const report: InitReport = await prepareCluster(clusterDir, { ...spec, orderers }, options);
  return await withFileLock(clusterDir, async () => {
    const names = report.cluster.orderers.map(({ name }) => name);
    const recorded = readMachines(clusterDir) ?? [];
    const machines =
      addresses === undefined ? recorded : assign(clusterDir, names, addresses, recorded);
    if (!existsSync(clusterDir.sharedEnvironment)) writeDefaultSettings(clusterDir, machines);
    for (const { name, host } of recorded)
      moveNatsAddress(clusterDir, host, machines.find((it) => it.name === name)?.host ?? host);
    if (https !== null) enableHttps(clusterDir, https);
    if (machines.some(({ runsNats }) => runsNats)) await ensureAuthority(clusterDir);
    ensurePrometheusFiles(clusterDir);
    writeMachines(clusterDir, machines);
    writeTargets(clusterDir, targetsOf(clusterDir));
    const open = `The REST API accepts anonymous requests. To require tokens, run "cairn user add NAME --http".`;
    const warnings = readHttpUsers(clusterDir).tokensRequired ? [] : [open];
    return { ...report, machines, warnings: [...report.warnings, ...warnings] };
  });
}

function requireDeployable(
  clusterDir: ClusterDirectory,
  addresses: readonly MachineAddress[],
  orderers: number | undefined,
): void {
  const { directory } = clusterDir;
  const hosts = addresses.map(({ host }) => host);
  const repeated = hosts.find((host, at) => hosts.indexOf(host) !== at);
  if (repeated !== undefined) throw usageError(`--machines lists ${repeated} twice.`);
  const count = readClusterFile(clusterDir)?.orderers.length ?? orderers ?? hosts.length;
  if (count !== hosts.length) {
    throw usageError(
      `--machines must list one machine for each of the ${count} orderers, but lists ${hosts.length}. To add a machine to a deployment, run "cairn orderer add NAME --machine HOST".`,
    );
  }
  if (existsSync(clusterDir.data('')) && readdirSync(clusterDir.data('')).length > 0) {
    throw clusterMismatch(
      `${directory} holds the data of a local cluster, which the machines would not receive. Choose another --dir.`,
    );
  }
}

/** A host with an orderer's name gets that orderer. The other hosts take the rest in order. */
function assign(
  clusterDir: ClusterDirectory,
  names: readonly string[],
  addresses: readonly MachineAddress[],
  recorded: readonly Machine[],
): Machine[] {
  const { NATS_ROUTES: routes } = sharedVariables(clusterDir);
  const isNamed = (address: MachineAddress, name: string) =>
    address.host === (recorded.find((it) => it.name === name)?.host ?? name);
  const rest = addresses.filter((address) => !names.some((name) => isNamed(address, name)));
  const assigned = names.map((name): Machine => {
    const address = addresses.find((each) => isNamed(each, name)) ?? rest.shift()!;
    const present = recorded.find((each) => each.name === name);
    if (present === undefined) {
      const isListed = isNatsListed(clusterDir, address.host);
      return { name, ...address, runsNats: isListed ?? addresses.indexOf(address) < NATS_SERVERS };
    }
    // A mistyped host can be corrected until the machine has been deployed.
    const mayMove = !existsSync(clusterDir.package) || isUndeployed(clusterDir, name);
    if (present.host === address.host || mayMove) return withAddress(clusterDir, present, address);
    throw clusterMismatch(
      `${name} is deployed on ${present.host}. To move it, run "cairn orderer replace ${name} --machine ${address.host}".`,
    );
  });
  if (routes !== undefined && !assigned.some(({ runsNats }) => runsNats)) {
    throw usageError(
      `NATS_ROUTES in ${clusterDir.sharedEnvironment} lists none of these machines. Use the same host names in --machines.`,
    );
  }
  return [...assigned, ...recorded.filter(({ name }) => !names.includes(name))];
}

/** A machine that was installed by hand may be in the routes only under its corrected host. */
export function withAddress(
  clusterDir: ClusterDirectory,
  machine: Machine,
  address: MachineAddress,
): Machine {
  const isListed = address.host !== machine.host && isNatsListed(clusterDir, address.host) === true;
  return { ...machine, ...address, runsNats: machine.runsNats || isListed };
}

function writeDefaultSettings(clusterDir: ClusterDirectory, machines: readonly Machine[]): void {
  // A deployment that already has channels may have anonymous callers, which must keep working.
  if (knownChannels(clusterDir).length === 0)
    writeHttpUsers(clusterDir, { ...readHttpUsers(clusterDir), tokensRequired: true });
  const servers = machines.filter(({ runsNats }) => runsNats);
  const routes: Variables =
    organizationOf(clusterDir) === null
      ? { NATS_ROUTES: `[${servers.map(({ host }) => `nats://${host}:6222`).join(',')}]` }
      : { NATS_ROUTE_CA_FILE: '/etc/cairn/nats/route-ca.pem' };
  setSharedVariables(clusterDir, {
    ...routes,
    CAIRN_NATS_SERVERS: servers.map(natsUrlOf).join(','),
    CAIRN_NATS_TLS_CA_FILE: AUTHORITY_PATH,
    CAIRN_OPERATIONS_HOST: '0.0.0.0',
    CAIRN_HTTP_USERS_FILE: '/etc/cairn/http-users.json',
  });
}

interface HttpsCertificate {
  readonly pem: string;
  readonly hosts: readonly string[];
}

function readHttpsCertificate(path: string): HttpsCertificate {
  const pem = readTextOrFail(path);
  const [certificate] = certificatesIn(pem);
  let hasKey = false;
  try {
    hasKey = certificate?.checkPrivateKey(createPrivateKey(pem)) === true;
  } catch {
    // The key is missing, damaged or encrypted.
  }
  if (certificate === undefined || !hasKey) {
    throw usageError(
      `${path} must hold a certificate chain, followed by its unencrypted private key, in PEM format.`,
    );
  }
  if (Date.parse(certificate.validTo) < Date.now())
    throw usageError(`The certificate in ${path} expired on ${certificate.validTo}.`);
  const names = certificate.subjectAltName?.match(/(?<=(?:^|, )DNS:)[^,]+/g) ?? [];
  return {
    pem,
    hosts: names.filter((name) => ordererFileSchema.shape.hosts.safeParse([name]).success),
  };
}

/** Opens the REST API to other machines, unless `cairn.env` already decides that. */
function enableHttps(clusterDir: ClusterDirectory, { pem, hosts }: HttpsCertificate): void {
  const present = sharedVariables(clusterDir);
  if (!readHttpUsers(clusterDir).tokensRequired && present.CAIRN_HTTP_HOST === undefined) {
    throw clusterMismatch(
      'HTTPS would open the REST API to anonymous requests from other machines. Run "cairn user add NAME --http" first.',
    );
  }
  writeSecret(clusterDir.httpsCertificate, pem);
  const allHosts = [...new Set([...(present.CAIRN_HOSTS?.split(',') ?? []), ...hosts])].join(',');
  const defaults = {
    CAIRN_HTTP_HOST: '0.0.0.0',
    CAIRN_HTTP_ACCESS_LOG_FILE: '/var/log/cairn/access.log',
  };
  const wanted = Object.entries({
    ...Object.fromEntries(Object.entries(defaults).filter(([name]) => !(name in present))),
    ...(allHosts !== '' && { CAIRN_HOSTS: allHosts }),
    CAIRN_HTTP_TLS_CERT_FILE: '/etc/cairn/https.pem',
    CAIRN_HTTP_TLS_KEY_FILE: '/etc/cairn/https.pem',
  });
  setSharedVariables(
    clusterDir,
    Object.fromEntries(wanted.filter(([name, value]) => present[name] !== value)),
  );
}
