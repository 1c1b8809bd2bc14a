/** An open connection to the orderers of a cluster. */
import { existsSync } from 'node:fs';
import { type Client, createClient, realClock, realRandom } from '@cairn/client';
import type { AdministrationPorts, SurveyPorts } from '@cairn/client/administration';
import type { ServerTarget } from '@cairn/client/internal';
import { decodeSeed, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { readSeedFile } from '@cairn/toolkit';
import {
  type Bus,
  connectNatsBus,
  inboxPrefixOf,
  type Subjects,
  subjectsOf,
} from '@cairn/transport';
import { type ClusterFile, requireClusterFile } from './directory/cluster-file.ts';
import { savedChannelIds } from './directory/genesis.ts';
import { builtInLogin, organizationOf } from './directory/own-organization.ts';
import { administratorName, type ClusterDirectory, clientName } from './directory/paths.ts';
import { prefixInEffect } from './directory/prefix.ts';

export interface ConnectionTarget extends Pick<ServerTarget, 'servers'> {
  /** The subjects, which include the user name if it is known. */
  readonly subjects: Subjects;
  /** The local cluster if the command connects to it, otherwise null. */
  readonly cluster: ClusterFile | null;
  /** Comma-separated seed files to try as an operator, after the directory's administrator. */
  readonly signWith?: string | undefined;
}

interface Successor {
  readonly channel: string;
  readonly channelId: string;
  readonly genesis: Uint8Array;
}

/**
 * An open connection. Its `timeoutMs` is short, because it applies to requests to all orderers,
 * some of which may be down.
 */
export interface Connection extends ConnectionTarget, AdministrationPorts, SurveyPorts {
  readonly bus: Bus;
  readonly client: Client;
  readonly clusterDir: ClusterDirectory;
  /** Returns the id in the directory's genesis block. `client` sends it with every request. */
  readonly channelIdOf: (channel: string) => string | null;
  /** The ledgers that `channelIdOf` returns instead of deleted ones, by the deleted ledger's id. */
  readonly successors: Map<string, Successor>;
  /** Ports with the user's full timeout, for requests that a specific orderer must serve. */
  readonly patient: AdministrationPorts;
}

const QUERY_TIMEOUT_MS = 2_000;
const REPLY_TIMEOUT_MS = 10_000;

export function createConnection(
  bus: Bus,
  clusterDir: ClusterDirectory,
  { servers, subjects, cluster, signWith }: ConnectionTarget,
  timeoutMs = REPLY_TIMEOUT_MS,
  crypto = nodeCrypto,
): Connection {
  const { prefix, user } = subjects;
  // With another server, the directory may belong to an unrelated cluster with the same names.
  const isOwnCluster = cluster !== null || organizationOf(clusterDir) !== null;
  const savedIdOf = isOwnCluster ? savedChannelIds(clusterDir) : () => null;
  const successors = new Map<string, Successor>();
  const channelIdOf = (channel: string) => {
    const savedId = savedIdOf(channel);
    return savedId && (successors.get(savedId)?.channelId ?? savedId);
  };
  const ports = { clock: realClock, random: realRandom, crypto, timeoutMs, channelIdOf };
  const signers = () => {
    const own = [clusterDir.signingSeed(administratorName)].filter((path) => existsSync(path));
    const paths = [...own, ...(signWith?.split(',') ?? []).map((path) => path.trim())];
    return paths.map((path) => crypto.createSigner(orThrow(decodeSeed(readSeedFile(path)))));
  };
  const operator = { signers, random: realRandom };
  return {
    bus,
    operator,
    channelIdOf,
    successors,
    clusterDir,
    servers,
    subjects,
    cluster,
    clock: realClock,
    client: createClient(bus, { ...ports, prefix, user: user ?? undefined }),
    timeoutMs: Math.min(timeoutMs, QUERY_TIMEOUT_MS),
    patienceMs: timeoutMs,
    patient: { bus, subjects, clock: realClock, timeoutMs, operator },
  };
}

export type Work<T, Open = Connection> = (connection: Open) => Promise<T>;

/** Runs `work` on a second connection, which has an administrator's login if there is one. */
export type AsAdministrator = <T>(work: Work<T>) => Promise<T>;

export async function runAndClose<T, Open extends Connection>(
  connection: Open,
  work: Work<T, Open>,
): Promise<T> {
  try {
    return await work(connection);
  } finally {
    await connection.client.close();
  }
}

/**
 * Runs `work` connected as a built-in user of the local cluster, ignoring options and environment
 * variables. This is for managing its processes: other commands use the CLI's connection options.
 */
export async function withClusterUser<T>(
  clusterDir: ClusterDirectory,
  role: typeof clientName | typeof administratorName,
  work: Work<T>,
): Promise<T> {
  const cluster = requireClusterFile(clusterDir);
  const isClient = role === clientName;
  const user = builtInLogin(clusterDir, role);
  const nkeySeed = readSeedFile(isClient ? cluster.creds : clusterDir.loginSeed(user));
  const servers = [cluster.nats];
  const credentials = { kind: 'nkeySeed', nkeySeed } as const;
  const inboxPrefix = inboxPrefixOf(user);
  const bus = await connectNatsBus({ servers, name: 'cairn', inboxPrefix, credentials });
  const subjects = subjectsOf(prefixInEffect(clusterDir, cluster), isClient ? user : undefined);
  return await runAndClose(createConnection(bus, clusterDir, { servers, subjects, cluster }), work);
}
