/**
 * Runs three clustered NATS servers with one file-based JetStream stream of three replicas. It uses
 * the default settings, optionally with the garbage collector tuned as in Cairn's broker.
 *
 * JetStream acknowledges before it syncs, while Cairn syncs first. The client connects to the
 * stream's leader, so that no message needs an extra hop.
 */
import { join } from 'node:path';
import { connect, type JetStreamManager, RetentionPolicy, StorageType } from 'nats';
import { startNatsServer, type TestNatsServer } from '../../support/nats-server.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { type Cluster, withRoles } from './cairn-cluster.ts';

export const SUBJECT = 'bench.transactions';
export const STREAM = 'bench';
const NAMES = ['server1', 'server2', 'server3'];
const START_TIMEOUT_MS = 30_000;

/** Returns the name of one of several streams, subjects or channels. The first has no suffix. */
export const numbered = (name: string, at: number): string => (at === 0 ? name : `${name}-${at}`);

export interface JetStreamOptions {
  /** Defaults to 1. The client connects to the leader of the first. */
  readonly streams?: number;
  readonly folder: string;
  /** The servers' `GOGC`, or 0 for Go's default. */
  readonly garbagePercent: number;
}

export async function startJetStream({
  folder,
  garbagePercent,
  streams = 1,
}: JetStreamOptions): Promise<Cluster> {
  const clusterPorts = await freePorts(NAMES.length);
  const servers: TestNatsServer[] = [];
  const environment = garbagePercent > 0 ? { GOGC: String(garbagePercent) } : {};
  const stop = async () => {
    await Promise.all(servers.map((server) => server.stop()));
  };
  try {
    for (const [i, name] of NAMES.entries()) {
      const configuration = configurationOf(name, join(folder, name), clusterPorts, i);
      servers.push(await startNatsServer({ configuration, environment }));
    }
    const urls = servers.map(({ url }) => url);
    for (let at = 1; at < streams; at++) await createStream(urls, at);
    const leader = await createStream(urls, 0);
    const leading = servers[NAMES.indexOf(leader)];
    if (leading === undefined) throw new Error(`The stream is led by ${leader}, who is unknown.`);
    const members = servers.map(({ pid }, i) => ({ name: NAMES[i]!, pid }));
    return { url: leading.url, processes: withRoles(members, leader), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

function configurationOf(
  name: string,
  directory: string,
  clusterPorts: readonly number[],
  own: number,
): string {
  const routes = clusterPorts.map((port) => `"nats-route://127.0.0.1:${port}"`);
  return `
    server_name: ${name}
    jetstream { store_dir: "${directory}", max_file_store: 100GB, max_memory_store: 1GB }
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
