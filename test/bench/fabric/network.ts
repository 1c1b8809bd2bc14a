/** Starts both ordering services for the same organizations, with certificates from Fabric's tools. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BlockSigner, createSigner } from '@cairn/fabric';
import { parse, stringify } from 'yaml';
import { startCluster } from '../../support/cluster.ts';
import { cairnProgram, environmentWithoutSettings } from '../../support/command.ts';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import type { NamedProcess } from '../support/cpu-time.ts';
import { CHANNEL } from './wire.ts';

export interface Service {
  readonly ports: readonly number[];
  readonly processes: readonly NamedProcess[];
  /** The path of the channel's first block. */
  readonly genesis: string;
  /** Resolves to the name of the killed orderer. */
  readonly killLeader?: () => Promise<string>;
  close(): Promise<void>;
}

const names = ['o1', 'o2', 'o3'];

function organization(ID: string, MSPDir: string) {
  const member = { Type: 'Signature', Rule: `OR('${ID}.member')` };
  return {
    Name: ID,
    ID,
    MSPDir,
    Policies: { Readers: member, Writers: member, Admins: member, Endorsement: member },
  };
}

async function end(processes: readonly GuardedProcess[]): Promise<void> {
  await Promise.all(processes.map((each) => each.kill()));
}

export class Network {
  readonly programs: string;
  /** The directory with Fabric's sample configuration. */
  readonly samples: string;
  readonly folder: string;
  readonly tlsAuthority: string;
  /** The directory with the peer's MSP and TLS files. */
  readonly peer: string;
  /** The MSP directory of the application, which also administers the peer. */
  readonly user: string;
  readonly signer: BlockSigner;
  readonly #isV2: boolean;

  constructor(programs: string, folder: string, { keys, isV2 }: { keys: string; isV2: boolean }) {
    this.programs = programs;
    this.samples = join(programs, '../config');
    this.folder = folder;
    this.#isV2 = isV2;
    this.tlsAuthority = this.#of('o1', 'tls/ca.crt');
    this.peer = join(folder, 'peerOrganizations/org/peers/peer.org');
    this.user = join(folder, 'peerOrganizations/org/users/User1@org/msp');
    // Fabric 2.5 does not know this field.
    const key = keys === 'ecdsa' ? {} : { PublicKeyAlgorithm: keys };
    const spec = (Hostname: string) => ({ Hostname, SANS: ['localhost', '127.0.0.1'], ...key });
    const Users = { Count: 1, ...key };
    const organizations = {
      OrdererOrgs: [{ Name: 'Orderer', Domain: 'ord', CA: key, Specs: names.map(spec) }],
      PeerOrgs: [{ Name: 'Org', Domain: 'org', CA: key, Specs: [spec('peer')], Users }],
    };
    const file = join(folder, 'crypto.yaml');
    writeFileSync(file, stringify(organizations, { aliasDuplicateObjects: false }));
    execFileSync(join(programs, 'cryptogen'), ['generate', '--config', file, '--output', folder]);
    // The administrator that cryptogen generates always has an ECDSA key.
    const admins = join(this.peer, 'msp/admincerts');
    rmSync(admins, { recursive: true });
    cpSync(join(this.user, 'signcerts'), admins, { recursive: true });
    const first = (name: string): Buffer =>
      readFileSync(join(this.user, name, readdirSync(join(this.user, name))[0]!));
    this.signer = createSigner('OrgMSP', first('signcerts'), first('keystore'));
  }

  #of(name: string, path: string): string {
    return join(this.folder, `ordererOrganizations/ord/orderers/${name}.ord`, path);
  }

  /** Uses Fabric's sample profile, with this network's organizations and addresses. */
  #genesis(folder: string, ports: readonly number[], BatchTimeout: string): string {
    const Consenters = names.map((name, at) => {
      const certificate = this.#of(name, 'tls/server.crt');
      const certificates = { ClientTLSCert: certificate, ServerTLSCert: certificate };
      return { Host: '127.0.0.1', Port: ports[at], ...certificates };
    });
    const samples = parse(readFileSync(join(this.samples, 'configtx.yaml'), 'utf8'), {
      merge: true,
    });
    const Trial = samples.Profiles.SampleAppChannelEtcdRaft;
    const orderers = organization('OrdererMSP', join(this.folder, 'ordererOrganizations/ord/msp'));
    const OrdererEndpoints = ports.map((port) => `127.0.0.1:${port}`);
    Trial.Orderer.Organizations = [{ ...orderers, OrdererEndpoints }];
    Trial.Orderer.EtcdRaft.Consenters = Consenters;
    Trial.Orderer.BatchTimeout = BatchTimeout;
    Trial.Application.Organizations = [
      organization('OrgMSP', join(this.folder, 'peerOrganizations/org/msp')),
    ];
    if (this.#isV2) Trial.Capabilities = { V2_0: true };
    writeFileSync(join(folder, 'configtx.yaml'), stringify({ Profiles: { Trial } }));
    const block = join(folder, 'trial.block');
    const words = ['-configPath', folder, '-profile', 'Trial', '-channelID', CHANNEL];
    execFileSync(join(this.programs, 'configtxgen'), [...words, '-outputBlock', block], {
      stdio: 'pipe',
    });
    return block;
  }

  async etcdraft(batchTimeout: string): Promise<Service> {
    const folder = mkdtempSync(join(this.folder, 'etcdraft-'));
    const all = await freePorts(9);
    const ports = all.slice(0, 3);
    const block = this.#genesis(folder, ports, batchTimeout);
    const start = async (name: string, at: number): Promise<GuardedProcess> => {
      const own = mkdtempSync(join(folder, name));
      const admin = `127.0.0.1:${all[3 + at]}`;
      const TLS = {
        Enabled: true,
        PrivateKey: this.#of(name, 'tls/server.key'),
        Certificate: this.#of(name, 'tls/server.crt'),
      };
      const identity = { LocalMSPDir: this.#of(name, 'msp'), LocalMSPID: 'OrdererMSP', TLS };
      const address = { ListenAddress: '127.0.0.1', ListenPort: ports[at] };
      const settings = {
        General: { ...identity, ...address, BootstrapMethod: 'none' },
        FileLedger: { Location: own },
        Consensus: { WALDir: join(own, 'wal'), SnapDir: join(own, 'snapshots') },
        ChannelParticipation: { Enabled: true, MaxRequestBodySize: '1 MB' },
        Admin: { ListenAddress: admin },
        Operations: { ListenAddress: `127.0.0.1:${all[6 + at]}` },
        Metrics: { Provider: 'disabled' },
      };
      writeFileSync(join(own, 'orderer.yaml'), stringify(settings));
      const orderer = await startGuarded({
        command: join(this.programs, 'orderer'),
        parameters: [],
        outputFile: join(own, 'log'),
        environment: { FABRIC_CFG_PATH: own, FABRIC_LOGGING_SPEC: 'warn' },
      });
      const words = ['channel', 'join', '-o', admin, '-c', CHANNEL, '-b', block];
      const osnadmin = join(this.programs, 'osnadmin');
      await until(`${name} has joined`, async () => spawnSync(osnadmin, words).status === 0);
      return orderer;
    };
    const orderers = await Promise.all(names.map(start));
    const processes = orderers.map(({ pid }, at) => ({ name: `orderer${at + 1}`, pid }));
    return { ports, processes, genesis: block, close: () => end(orderers) };
  }

  /** Starts Cairn as the ordering service. `program` is the path of a built `bin/cairn.js`. */
  async cairn(batchTimeout: string, program = cairnProgram): Promise<Service> {
    const folder = mkdtempSync(join(this.folder, 'cairn-'));
    const channels = { [CHANNEL]: `channel: ${CHANNEL}\n` };
    const cluster = await startCluster({ orderers: 3, channels, program });
    const ports = await freePorts(3);
    const block = this.#genesis(folder, ports, batchTimeout);
    const start = (name: string, at: number): Promise<GuardedProcess> => {
      const identity = ['--msp-dir', this.#of(name, 'msp'), '--tls-dir', this.#of(name, 'tls')];
      const address = ['--port', `${ports[at]}`, '--operations-port', '0'];
      const words = ['fabric', '--dir', cluster.directory, '--join', block];
      return startGuarded({
        command: process.execPath,
        parameters: [program, ...words, ...identity, ...address],
        outputFile: join(folder, `${name}.log`),
        environment: environmentWithoutSettings(),
      });
    };
    const adapters = await Promise.all(names.map(start));
    const processes = [
      ...adapters.map(({ pid }, at) => ({ name: `adapter${at + 1}`, pid })),
      ...cluster.names.map((name) => ({ name, pid: cluster.process(name).pid })),
      { name: 'nats', pid: cluster.natsPid },
    ];
    const killLeader = async (): Promise<string> => {
      const leader = await cluster.waitForLeader(CHANNEL);
      await cluster.kill(leader);
      return leader;
    };
    const close = () => end(adapters).then(() => cluster.close());
    return { ports, processes, genesis: block, killLeader, close };
  }
}
