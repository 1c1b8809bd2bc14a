/** Starts a Fabric peer with its sample configuration, and deploys the benchmark's chaincode. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { parse, stringify } from 'yaml';
import { startGuarded } from '../../support/guarded-process.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { startChaincode } from './chaincode.ts';
import type { Network, Service } from './network.ts';
import { CHANNEL } from './wire.ts';

export const CHAINCODE = 'writer';
const START_TIMEOUT_MS = 60_000;

export interface Peer {
  readonly pid: number;
  readonly address: string;
  close(): Promise<void>;
}

const run = promisify(execFile);

/** An external builder that only tells the peer where the chaincode service listens. */
const builderScripts = {
  detect: 'true',
  build: 'cp "$1/connection.json" "$3"',
  release: 'mkdir -p "$2/chaincode/server" && cp "$1/connection.json" "$2/chaincode/server"',
};

function writeSettings(network: Network, folder: string, ports: readonly number[]): void {
  const [address, chaincodeListenAddress, operations] = ports.map((port) => `127.0.0.1:${port}`);
  const tls = (name: string) => ({ file: join(network.peer, 'tls', name) });
  const core = parse(readFileSync(join(network.samples, 'core.yaml'), 'utf8'));
  Object.assign(core.peer, {
    address,
    listenAddress: address,
    chaincodeListenAddress,
    localMspId: 'OrgMSP',
    mspConfigPath: join(network.peer, 'msp'),
    fileSystemPath: join(folder, 'data'),
    tls: {
      enabled: true,
      cert: tls('server.crt'),
      key: tls('server.key'),
      rootcert: tls('ca.crt'),
    },
  });
  Object.assign(core.peer.gossip, { bootstrap: address, externalEndpoint: address });
  // The default of 500 would reject requests instead of showing how long they queue.
  core.peer.limits.concurrency.gatewayService = 20_000;
  core.vm = {};
  core.chaincode.externalBuilders = [{ name: 'service', path: folder }];
  core.ledger.snapshots.rootDir = join(folder, 'snapshots');
  core.operations.listenAddress = operations;
  writeFileSync(join(folder, 'core.yaml'), stringify(core));
  mkdirSync(join(folder, 'bin'));
  for (const [name, script] of Object.entries(builderScripts)) {
    writeFileSync(join(folder, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
}

async function writePackage(folder: string, port: number): Promise<string> {
  const files = {
    'connection.json': { address: `127.0.0.1:${port}`, dial_timeout: '10s', tls_required: false },
    'metadata.json': { type: 'service', label: CHAINCODE },
  };
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(folder, name), JSON.stringify(content));
  }
  await run('tar', ['czf', 'code.tar.gz', 'connection.json'], { cwd: folder });
  await run('tar', ['czf', 'package.tar.gz', 'metadata.json', 'code.tar.gz'], { cwd: folder });
  return join(folder, 'package.tar.gz');
}

export async function startPeer(network: Network, service: Service): Promise<Peer> {
  const folder = mkdtempSync(join(network.folder, 'peer-'));
  const [chaincodePort, ...ports] = await freePorts(4);
  writeSettings(network, folder, ports);
  const command = join(network.programs, 'peer');
  const environment = { FABRIC_CFG_PATH: folder, FABRIC_LOGGING_SPEC: 'warn' };
  const outputFile = join(folder, 'log');
  const node = await startGuarded({
    command,
    parameters: ['node', 'start'],
    outputFile,
    environment,
  });
  const env = { ...environment, CORE_PEER_MSPCONFIGPATH: network.user };
  const cli = async (...words: string[]) => (await run(command, words, { env })).stdout.trim();
  const tryJoin = () =>
    cli('channel', 'join', '-b', service.genesis).then(
      () => true,
      () => false,
    );
  await until('the peer has joined', tryJoin, START_TIMEOUT_MS);

  const lifecycle = (...words: string[]) => cli('lifecycle', 'chaincode', ...words);
  const file = await writePackage(folder, chaincodePort!);
  const packageId = await lifecycle('calculatepackageid', file);
  const chaincode = await startChaincode(chaincodePort!, packageId);
  await lifecycle('install', file);
  const definition = [
    ...['-C', CHANNEL, '-n', CHAINCODE, '-v', '1', '--sequence', '1'],
    ...['-o', `127.0.0.1:${service.ports[0]}`, '--tls', '--cafile', network.tlsAuthority],
  ];
  await lifecycle('approveformyorg', ...definition, '--package-id', packageId);
  await lifecycle('commit', ...definition);
  return {
    pid: node.pid,
    address: `localhost:${ports[0]}`,
    async close() {
      await node.kill();
      chaincode.forceShutdown();
    },
  };
}
