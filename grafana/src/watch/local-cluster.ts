/** Reads the local cluster's `cluster.json`, and asks its orderers for their state. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exitCodes, WatchError } from './errors.ts';

export interface LocalOrderer {
  readonly name: string;
  /** The URL of the operations listener. */
  readonly operations: string;
  /** The path of the log file. */
  readonly log: string;
}

export interface LocalCluster {
  readonly directory: string;
  readonly orderers: readonly LocalOrderer[];
  /** Omits the channels that applications have created. */
  readonly channels: readonly string[];
}

export interface ReplayOptions {
  readonly cluster: LocalCluster;
  readonly channel: string;
  /** The URL of the Prometheus that monitors the cluster. */
  readonly prometheus: string;
  /** Aborted when the user presses Ctrl-C. */
  readonly signal: AbortSignal;
  print(line: string): void;
}

const RESPONSE_TIMEOUT_MS = 5_000;

/** Throws a `WatchError` if the file is missing or invalid. */
export function readLocalCluster(directory: string): LocalCluster {
  const file = join(directory, 'cluster.json');
  if (!existsSync(file)) {
    const sentence = `There is no cluster in ${directory}; "npm start" creates and starts one.`;
    throw new WatchError(exitCodes.unavailable, sentence);
  }
  const cluster = parsed(readFileSync(file, 'utf8'));
  if (cluster !== null) return { directory, ...cluster };
  const sentence = `${file} is not a cluster file; remove it, and "npm start" recreates it.`;
  throw new WatchError(exitCodes.failed, sentence);
}

function parsed(text: string): Omit<LocalCluster, 'directory'> | null {
  try {
    const { orderers, channels } = JSON.parse(text) as LocalCluster;
    const isWhole = orderers.every(
      ({ name, operations, log }) => name && URL.canParse(operations) && log,
    );
    return isWhole && channels.length > 0 ? { orderers, channels } : null;
  } catch {
    return null;
  }
}

/** Returns the names of the orderers that do not respond. */
export async function silentOrderers({ orderers }: LocalCluster): Promise<string[]> {
  const areAlive = await Promise.all(orderers.map(({ operations }) => isAlive(operations)));
  return orderers.flatMap(({ name }, at) => (areAlive[at] ? [] : [name]));
}

async function isAlive(operations: string): Promise<boolean> {
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  const response = await fetch(new URL('/livez', operations), { signal }).catch(() => null);
  return response?.ok === true;
}

/** Returns the channel to show. Throws a `WatchError` if the wanted channel certainly does not exist. */
export async function chooseChannel(cluster: LocalCluster, wanted?: string): Promise<string> {
  const { channels, orderers } = cluster;
  if (wanted === undefined) return channels.includes('mychannel') ? 'mychannel' : channels[0]!;
  if (channels.includes(wanted)) return wanted;
  const reports = await Promise.all(orderers.map(({ operations }) => channelsAt(operations)));
  const names = [...new Set([...channels, ...reports.flatMap((report) => report ?? [])])].sort();
  // An orderer that does not respond may be the channel's only member.
  if (names.includes(wanted) || reports.includes(null)) return wanted;
  const sentence = `There is no channel "${wanted}" in this cluster; it has ${names.join(', ')}.`;
  throw new WatchError(exitCodes.notFound, sentence);
}

/** Returns the channels that an orderer stores, or null if it does not respond. */
async function channelsAt(operations: string): Promise<string[] | null> {
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  const text = await fetch(new URL('/metrics', operations), { signal })
    .then((response) => (response.ok ? response.text() : null))
    .catch(() => null);
  return text === null ? null : (text.match(/(?<=^cairn_channel_status\{channel=")[^"]+/gm) ?? []);
}
