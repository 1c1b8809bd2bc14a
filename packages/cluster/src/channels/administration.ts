/** Administrative requests to orderers. */

import {
  type AdministrationPorts,
  administer,
  askOrderer,
  discoverOrderers,
} from '@cairn/client/administration';
import { requireDiscovery } from '@cairn/client/internal';
import { type CairnError, cairnError, type JoinReply, jsonIn } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import { knownOrganizations } from '../directory/organizations.ts';
import type { Observer } from '../observer.ts';

/** A connection, and the means to follow and cancel the work that uses it. */
export interface Administration extends Connection {
  readonly observer: Observer;
}

export function noReplyError(orderer: string): CairnError {
  const message = `${orderer} did not respond. Start it first, or run "cairn status" to list all orderers.`;
  return cairnError('NO_ANSWER', { message });
}

export async function requestFrom(
  orderer: string,
  verb: Parameters<typeof administer>[1],
  body: object,
  ports: AdministrationPorts,
): Promise<unknown> {
  const message = await administer(orderer, verb, body, ports);
  if (message !== null) return jsonIn(message);
  throw noReplyError(orderer);
}

/** Returns the orderers in the directory and in its organization files, running or not. */
export function listedOrderers({ clusterDir }: Connection): string[] {
  const own = readClusterFile(clusterDir)?.orderers.map(({ name }) => name) ?? [];
  const shared = knownOrganizations(clusterDir).flatMap(({ orderers }) => Object.keys(orderers));
  return [...new Set([...own, ...shared])];
}

export async function ordererNames(connection: Connection): Promise<string[]> {
  const known = listedOrderers(connection);
  const names = [...new Set([...known, ...(await discoverOrderers(connection))])];
  if (names.length === 0) await requireDiscovery(connection);
  return names;
}

/** Queries each orderer about the channel, and returns the replies of those that respond. */
export async function queryOrderers(
  names: readonly string[],
  channel: string,
  connection: Connection,
): Promise<JoinReply[]> {
  const replies = await Promise.all(names.map((name) => askOrderer(name, channel, connection)));
  return replies.filter((reply) => reply !== null);
}

/** Channels are processed concurrently, because most of the time is spent waiting for orderers. */
const CONCURRENCY = 8;

/** Runs `work` on all items with bounded concurrency. Continues after failures and returns them. */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>,
  concurrency = CONCURRENCY,
): Promise<readonly unknown[]> {
  const failures: unknown[] = [];
  const waiting = items.values();
  const runWorker = async (): Promise<void> => {
    for (const item of waiting) await work(item).catch((error) => failures.push(error));
  };
  await Promise.all(Array.from({ length: concurrency }, runWorker));
  return failures;
}

/** Like `forEachConcurrently`, but returns the results in order, or throws the first failure. */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  concurrency: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const keep = async ([at, item]: [number, Item]) => {
    results[at] = await work(item);
  };
  const failures = await forEachConcurrently([...items.entries()], keep, concurrency);
  if (failures.length > 0) throw failures[0];
  return results;
}
