/** The servers of a run: NATS, three orderers that prune, a gateway, archivers and a file server. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { freePorts } from '../../support/ports.ts';
import { startTcpProxy, type TcpProxy } from '../../support/tcp-proxy.ts';
import type { CairnCluster, Orderer } from '../support/cairn-cluster.ts';
import { cliOf, thisCheckout } from '../support/checkout.ts';
import { writeUsersFile } from '../support/gateway.ts';
import type { Workspace } from '../support/workspace.ts';
import { Service, type ServiceDefinition } from './service.ts';

export interface DeploymentPlan {
  readonly channels: readonly string[];
  /** The checkout that the servers run at first, or null to start with this one. */
  readonly previousRelease: string | null;
  /** How long the orderers keep blocks. */
  readonly keepMs: number;
  onCrash(error: Error): void;
}

export interface Deployment extends Pick<DeploymentPlan, 'channels' | 'previousRelease'> {
  readonly cluster: CairnCluster;
  readonly natsUrl: string;
  readonly gatewayUrl: string;
  /** The last orderer connects through `ordererLink`. */
  readonly orderers: readonly Service[];
  /** The gateway and the archivers. */
  readonly applications: readonly Service[];
  /** Stands in for a web server, so it is never upgraded. */
  readonly fileServer: Service;
  readonly ordererLink: TcpProxy;
  readonly clientLink: TcpProxy;
}

export async function deploy(
  workspace: Workspace,
  cluster: CairnCluster,
  { channels, previousRelease, keepMs, onCrash }: DeploymentPlan,
): Promise<Deployment> {
  for (const channel of channels) await cluster.addChannel(channel);
  await cluster.stopAll();
  const ordererLink = await startTcpProxy(cluster.broker.url);
  workspace.defer(() => ordererLink.close());
  const clientLink = await startTcpProxy(cluster.broker.url);
  workspace.defer(() => clientLink.close());
  setNatsUrl(cluster.orderers.at(-1)!, ordererLink.url);
  const [gatewayPort, archivePort] = (await freePorts(2)) as [number, number];
  const archive = join(cluster.folder, 'archive');
  mkdirSync(archive);
  const serviceOf = (definition: ServiceDefinition): Service => {
    const service = new Service(definition, onCrash);
    workspace.defer(() => service.kill());
    return service;
  };
  const fileServer = serviceOf(defineFileServer(cluster, archive, archivePort));
  const orderers = cluster.orderers.map((orderer) =>
    serviceOf(defineOrderer(orderer, urlOf(archivePort), keepMs)),
  );
  const applications = [
    defineGateway(cluster, gatewayPort),
    ...channels.map((channel, at) =>
      defineArchiver(cluster, `archiver${at + 1}`, channel, archive),
    ),
  ].map(serviceOf);
  await fileServer.start(thisCheckout);
  await Promise.all(orderers.map((orderer) => orderer.start(cluster.checkout)));
  for (const application of applications) await application.start(cluster.checkout);
  return {
    channels,
    previousRelease,
    cluster,
    natsUrl: cluster.broker.url,
    gatewayUrl: urlOf(gatewayPort),
    orderers,
    applications,
    fileServer,
    ordererLink,
    clientLink,
  };
}

/** Runs a command of this checkout and returns its output. Throws if the command fails. */
export async function runCommand(cluster: CairnCluster, ...words: string[]): Promise<string> {
  const command = await launchCli(cluster, 'commands', thisCheckout, words);
  const exitCode = await command.ended;
  if (exitCode === 0) return command.output();
  throw new Error(`cairn ${words.join(' ')} exited with code ${exitCode}:\n${command.output()}`);
}

/** Returns the first block that is still on disk, for each orderer and channel. */
export async function readKeptBlocks({ cluster, channels }: Deployment): Promise<number[]> {
  const scrapes = await Promise.all(cluster.orderers.map((orderer) => orderer.metrics()));
  return scrapes.flatMap((samples) =>
    channels.map((channel) => samples.get(`cairn_archive_kept_block{channel="${channel}"}`) ?? 0),
  );
}

const urlOf = (port: number): string => `http://127.0.0.1:${port}`;

async function statusOf(url: string): Promise<number> {
  const response = await fetch(url);
  await response.arrayBuffer();
  return response.status;
}

function setNatsUrl({ place }: Orderer, url: string): void {
  const config: object = JSON.parse(readFileSync(place.config, 'utf8'));
  writeFileSync(place.config, JSON.stringify({ ...config, nats: { servers: [url] } }));
}

function launchCli(
  { folder }: CairnCluster,
  logName: string,
  checkout: string,
  words: readonly string[],
): Promise<GuardedProcess> {
  return startGuarded({
    command: process.execPath,
    parameters: [cliOf(checkout), ...words, '--dir', folder],
    outputFile: join(folder, `${logName}.log`),
  });
}

function defineOrderer(orderer: Orderer, archiveUrl: string, keepMs: number): ServiceDefinition {
  return {
    name: orderer.name,
    async launch(checkout) {
      await orderer.startPruning(archiveUrl, checkout, keepMs);
      return orderer.current!;
    },
    isReady: async () => (await statusOf(`${orderer.place.operations}/readyz`)) === 200,
  };
}

function defineGateway(cluster: CairnCluster, port: number): ServiceDefinition {
  const usersFile = join(cluster.folder, 'http-users.json');
  writeUsersFile(usersFile, null);
  const options = ['--port', `${port}`, '--server', cluster.broker.url, '--users-file', usersFile];
  return {
    name: 'gateway',
    launch: (checkout) => launchCli(cluster, 'gateway', checkout, ['gateway', ...options]),
    isReady: async () => (await statusOf(`${urlOf(port)}/healthz`)) === 200,
  };
}

function defineArchiver(
  cluster: CairnCluster,
  name: string,
  channel: string,
  archive: string,
): ServiceDefinition {
  const options = ['--channel', channel, '--to', archive, '--server', cluster.broker.url, '--json'];
  return {
    name,
    launch: (checkout) => launchCli(cluster, name, checkout, ['archive', ...options]),
    isReady: async (archiver) => archiver.output().includes('"event":"archiving"'),
  };
}

function defineFileServer(cluster: CairnCluster, archive: string, port: number): ServiceDefinition {
  const words = ['archive', '--to', archive, '--serve', `127.0.0.1:${port}`];
  return {
    name: 'file server',
    launch: (checkout) => launchCli(cluster, 'file-server', checkout, words),
    isReady: async () => (await statusOf(urlOf(port))) > 0,
  };
}
