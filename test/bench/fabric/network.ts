/** Starts both ordering services for the same organizations, with certificates from Fabric's tools. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { startCluster } from '../../support/cluster.ts';
import { cairnProgram, environmentWithoutSettings } from '../../support/command.ts';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { until } from '../../support/until.ts';
import type { NamedProcess } from '../support/cpu-time.ts';
import { freePorts } from '../support/free-ports.ts';

export interface Service {
  readonly ports: readonly number[];
  readonly processes: readonly NamedProcess[];
  close(): Promise<void>;
}

const names = ['o1', 'o2', 'o3'];

const implicit = (Rule: string) => ({ Type: 'ImplicitMeta', Rule });
const Policies = {
  Readers: implicit('ANY Readers'),
  Writers: implicit('ANY Writers'),
  Admins: implicit('ANY Admins'),
};

function organization(ID: string, MSPDir: string) {
  const member = { Type: 'Signature', Rule: `OR('${ID}.member')` };
  return { Name: ID, ID, MSPDir, Policies: { Readers: member, Writers: member, Admins: member } };
}

async function end(processes: readonly GuardedProcess[]): Promise<void> {
  for (const each of processes) each.signal('SIGKILL');
  await Promise.all(processes.map(({ ended }) => ended));
}

export class Network {
  readonly tlsAuthority: string;
  /** The folder with the certificate and the key of the application. */
  readonly user: string;
  readonly #programs: string;
  readonly #folder: string;

  constructor(programs: string, folder: string) {
    this.#programs = programs;
    this.#folder = folder;
    this.tlsAuthority = this.#of('o1', 'tls/ca.crt');
    this.user = join(folder, 'peerOrganizations/org/users/User1@org/msp');
    const Specs = names.map((Hostname) => ({ Hostname, SANS: ['localhost', '127.0.0.1'] }));
    const organizations = {
      OrdererOrgs: [{ Name: 'Orderer', Domain: 'ord', Specs }],
      PeerOrgs: [{ Name: 'Org', Domain: 'org', Users: { Count: 1 } }],
    };
    const file = join(folder, 'crypto.yaml');
    writeFileSync(file, stringify(organizations));
    execFileSync(join(programs, 'cryptogen'), ['generate', '--config', file, '--output', folder]);
  }

  #of(name: string, path: string): string {
    return join(this.#folder, `ordererOrganizations/ord/orderers/${name}.ord`, path);
  }

  /** Uses the defaults of Fabric's sample configuration, and V2_0, which every release supports. */
  #genesis(folder: string, ports: readonly number[], BatchTimeout: string): string {
    const Consenters = names.map((name, at) => {
      const certificate = this.#of(name, 'tls/server.crt');
      const certificates = { ClientTLSCert: certificate, ServerTLSCert: certificate };
      return { Host: '127.0.0.1', Port: ports[at], ...certificates };
    });
    const common = { Capabilities: { V2_0: true }, Policies };
    const orderers = organization('OrdererMSP', join(this.#folder, 'ordererOrganizations/ord/msp'));
    const Orderer = {
      ...common,
      OrdererType: 'etcdraft',
      EtcdRaft: { Consenters },
      BatchTimeout,
      BatchSize: { MaxMessageCount: 500, AbsoluteMaxBytes: '10 MB', PreferredMaxBytes: '2 MB' },
      Policies: { ...Policies, BlockValidation: implicit('ANY Writers') },
      Organizations: [{ ...orderers, OrdererEndpoints: ports.map((port) => `127.0.0.1:${port}`) }],
    };
    const Organizations = [organization('OrgMSP', join(this.#folder, 'peerOrganizations/org/msp'))];
    const Trial = { ...common, Orderer, Application: { ...common, Organizations } };
    writeFileSync(join(folder, 'configtx.yaml'), stringify({ Profiles: { Trial } }));
    const block = join(folder, 'trial.block');
    const words = ['-configPath', folder, '-profile', 'Trial', '-channelID', 'trial'];
    execFileSync(join(this.#programs, 'configtxgen'), [...words, '-outputBlock', block], {
      stdio: 'pipe',
    });
    return block;
  }

  async etcdraft(batchTimeout: string): Promise<Service> {
    const folder = mkdtempSync(join(this.#folder, 'etcdraft-'));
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
        command: join(this.#programs, 'orderer'),
        parameters: [],
        outputFile: join(own, 'log'),
        environment: { FABRIC_CFG_PATH: own, FABRIC_LOGGING_SPEC: 'warn' },
      });
      const words = ['channel', 'join', '-o', admin, '-c', 'trial', '-b', block];
      const osnadmin = join(this.#programs, 'osnadmin');
      await until(`${name} has joined`, async () => spawnSync(osnadmin, words).status === 0);
      return orderer;
    };
    const orderers = await Promise.all(names.map(start));
    const processes = orderers.map(({ pid }, at) => ({ name: `orderer${at + 1}`, pid }));
    return { ports, processes, close: () => end(orderers) };
  }

  /** `program`: `bin/cairn.js` of a built checkout. */
  async cairn(batchTimeout: string, program = cairnProgram): Promise<Service> {
    const folder = mkdtempSync(join(this.#folder, 'cairn-'));
    const channels = { trial: 'channel: trial\n' };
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
    return { ports, processes, close: () => end(adapters).then(() => cluster.close()) };
  }
}
