/** Reads the local cluster's `cluster.json`, and checks whether its orderers respond. */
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
