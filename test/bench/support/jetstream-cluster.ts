/**
 * Runs three clustered NATS servers with one file-based JetStream stream of three replicas. It uses
 * the default settings, optionally with the garbage collector tuned as in Cairn's broker.
 *
 * By default, JetStream acknowledges before it syncs, while Cairn syncs first. The client connects to
 * the stream's leader, so that no message needs an extra hop.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { connect, type JetStreamManager, RetentionPolicy, StorageType } from 'nats';
import { findNatsServer, startNatsServer, type TestNatsServer } from '../../support/nats-server.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { numbered, STREAM, SUBJECT } from './load.ts';
import { type PeerCluster, peerClusterOf } from './peer-cluster.ts';
import type { Workspace } from './workspace.ts';

const NAMES = ['server1', 'server2', 'server3'];
const START_TIMEOUT_MS = 30_000;

export interface JetStreamOptions {
  /** Defaults to 1. The client connects to the leader of the first. */
  readonly streams?: number;
  /** The servers' `GOGC`, or 0 for Go's default. */
  readonly garbagePercent?: number;
  /** Sets `sync_interval: always`. */
  readonly isSynced?: boolean;
  /** The servers' data, which may be left from an earlier run. Defaults to a new directory. */
  readonly folder?: string;
  /** A data directory for each server, instead of `folder`. */
  readonly directories?: readonly string[] | undefined;
}

export interface JetStreamCluster extends PeerCluster {
  runningServers(): readonly TestNatsServer[];
  /** Stops a server that did not lead the stream at first. */
  stopFollower(): Promise<{ directory: string; monitorUrl: string; restart(): Promise<void> }>;
}

/** Returns the version of nats-server, or null if it is too old for `isSynced`. */
export function syncedJetStreamVersion(): string | null {
  const version = execFileSync(findNatsServer(), ['--version'], { encoding: 'utf8' }).trim();
  return /v2\.\d\./.test(version) ? null : version;
}

export async function startJetStream(
  workspace: Workspace,
  options: JetStreamOptions = {},
): Promise<JetStreamCluster> {
  const { garbagePercent = 0, streams = 1, isSynced = false } = options;
  const { folder = join(workspace.folder, 'jetstream') } = options;
  const clusterPorts = await freePorts(2 * NAMES.length);
  const monitorPorts = clusterPorts.splice(NAMES.length);
  const servers: TestNatsServer[] = [];
  const environment = garbagePercent > 0 ? { GOGC: String(garbagePercent) } : {};
  workspace.defer(() => Promise.all(servers.map((server) => server.stop())));
  const directoryOf = (at: number) => options.directories?.[at] ?? join(folder, NAMES[at]!);
  const stopped = new Set<TestNatsServer>();
  const start = async (at: number): Promise<void> => {
    const shared = configurationOf(NAMES[at]!, directoryOf(at), clusterPorts, at, isSynced);
    const configuration = `${shared}\nhttp: "127.0.0.1:${monitorPorts[at]}"`;
    servers[at] = await startNatsServer({ configuration, environment });
  };
  for (const at of NAMES.keys()) await start(at);
  const urls = servers.map(({ url }) => url);
  for (let at = 1; at < streams; at++) await createStream(urls, at);
  const name = await createStream(urls, 0);
  const leader = NAMES.indexOf(name);
  if (leader < 0) throw new Error(`The stream is led by the unknown server ${name}.`);
  return {
    ...peerClusterOf(servers, leader),
    runningServers: () => servers.filter((server) => !stopped.has(server)),
    async stopFollower() {
      const at = (leader + 1) % NAMES.length;
      stopped.add(servers[at]!);
      await servers[at]!.stop();
      const monitorUrl = `http://127.0.0.1:${monitorPorts[at]}`;
      return { directory: directoryOf(at), monitorUrl, restart: () => start(at) };
    },
  };
}

function configurationOf(
  name: string,
  directory: string,
  clusterPorts: readonly number[],
  own: number,
  isSynced: boolean,
): string {
  const routes = clusterPorts.map((port) => `"nats-route://127.0.0.1:${port}"`);
  const sync = isSynced ? ', sync_interval: always' : '';
  return `
    server_name: ${name}
    jetstream { store_dir: "${directory}", max_file_store: 100GB, max_memory_store: 1GB${sync} }
    cluster {
      name: bench
      listen: "127.0.0.1:${clusterPorts[own]}"
      routes: [${routes.join(', ')}]
    }
  `;
}

/** Creates the stream, and returns the name of the server that leads it. */
async function createStream(servers: string[], at: number): Promise<string> {
  const connection = await connect({ servers, noAsyncTraces: true });
  try {
    const manager = await connection.jetstreamManager({ checkAPI: false });
    return await until('the stream has a leader', () => tryToCreate(manager, at), START_TIMEOUT_MS);
  } finally {
    await connection.close();
  }
}

/** Returns null while the cluster is still forming. */
async function tryToCreate(manager: JetStreamManager, at: number): Promise<string | null> {
  const name = numbered(STREAM, at);
  try {
    await manager.streams.add({
      name,
      subjects: [numbered(SUBJECT, at)],
      storage: StorageType.File,
      retention: RetentionPolicy.Limits,
      num_replicas: NAMES.length,
    });
    const { cluster } = await manager.streams.info(name);
    const areCurrent =
      cluster?.replicas?.filter(({ current }) => current).length === NAMES.length - 1;
    return areCurrent ? (cluster?.leader ?? null) : null;
  } catch {
    return null;
  }
}
