/**
 * Destroys old signing seeds, because anyone who obtains one could sign as a former voter. A seed
 * is kept as long as a channel may need it: for its blocks, or to certify a membership change that
 * no member can prove yet.
 */

import { randomBytes } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { orThrow, parseConfig } from '@cairn/ledger';
import { readInput, seedIn } from '@cairn/platform';
import { overwriteFile, removeFile } from '@cairn/platform/files';
import { dataSetAsideMs } from '@cairn/store';
import { describeGaps, type Inventory } from '../channels/inventory.ts';
import { isForeignOutage, isOutsideChannel, isRemovedLedger } from '../channels/roles.ts';
import { type ConfirmedState, clientOf } from '../channels/state.ts';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import { publicKeyOfSeed } from '../directory/keys.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';
import { hasDataFile } from '../directory/stored-data.ts';
import { listUsers } from '../directory/user-lists.ts';
import type { Observer } from '../observer.ts';

export function destroyFile(path: string): void {
  overwriteFile(path, randomBytes(statSync(path).size));
  removeFile(path);
}

interface OldKey {
  readonly name: string;
  readonly key: string;
}

/** Returns why a channel may still need the key, or null. */
export async function whyKeyIsNeeded(
  { name, key }: OldKey,
  { states, gaps }: Inventory,
  connection: Connection,
): Promise<string | null> {
  const { clusterDir } = connection;
  const requests = states.map((state) => {
    if (state.kind === 'confirmed') return findUnprovedChanges(state, key, connection);
    const isUnrelated =
      isForeignOutage(state, clusterDir) && isOutsideChannel(name, state, clusterDir);
    if (isUnrelated || isRemovedLedger(state, clusterDir)) return [];
    return [`possible changes of ${state.channel}, which has no leader`];
  });
  const needing = (await Promise.all(requests)).flat();
  if (needing.length > 0) return `it is still needed to certify ${needing.join(', ')}`;
  return gaps.length > 0 ? describeGaps(gaps) : null;
}

/**
 * Destroys every copy of the seed in the cluster directory. Returns null, or the reason why the
 * seed must be kept.
 */
export async function destroyOldKey(
  { name, key }: OldKey,
  inventory: Inventory,
  connection: Connection,
): Promise<string | null> {
  const { clusterDir } = connection;
  const why = await whyKeyIsNeeded({ name, key }, inventory, connection);
  if (why !== null) return why;
  const data = dataDirectoryOf(clusterDir, name);
  // The orderer may have started without some of its channels, so it does not report them.
  if (hasDataFile(data) && dataSetAsideMs(data) !== null)
    return `a channel in the damaged data file that ${name} set aside may need it`;
  const seeds = readdirSync(clusterDir.directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.nk(\.|$)/.test(entry.name))
    .map(({ parentPath, name }) => join(parentPath, name));
  const copies = seeds.filter((path) => {
    const seed = seedIn(`${readInput(path)}`);
    return seed !== null && publicKeyOfSeed(seed) === key;
  });
  // A mistaken copy can put any other seed into the orderer's file.
  const foreign = seedFilesOfOthers(name, clusterDir).find((path) => copies.includes(path));
  if (foreign !== undefined) return `it is also the seed in ${foreign}`;
  for (const path of copies) destroyFile(path);
  return null;
}

function seedFilesOfOthers(own: string, clusterDir: ClusterDirectory): string[] {
  const identities = [...(readClusterFile(clusterDir)?.orderers ?? []), ...listUsers(clusterDir)];
  return [administratorName, ...identities.map(({ name }) => name)]
    .filter((name) => name !== own)
    .flatMap((name) => [clusterDir.signingSeed(name), clusterDir.loginSeed(name)]);
}

/** Lists the unproved membership changes that this key can certify, according to the leader. */
async function findUnprovedChanges(state: ConfirmedState, key: string, connection: Connection) {
  const {
    channel: name,
    config,
    info: { unproved = [] },
  } = state;
  if (config.nodes.some((node) => node.key === key)) return [`the blocks of ${name}`];
  const channel = clientOf(state, connection);
  const judged = unproved.map(async ({ block: number }) => {
    const [transaction] = (await channel.block(number)).transactions;
    const { nodes, outgoing } = orThrow(parseConfig(transaction!.payload)).config;
    const isNeeded = nodes.some((node) => outgoing.includes(node.id) && node.key === key);
    return isNeeded ? [`block ${number} of ${name}`] : [];
  });
  return (await Promise.all(judged)).flat();
}

export function warnKeyKept(observer: Observer, path: string, why: string): void {
  const remedy = `Keep the key until "cairn status" lists every channel of the cluster and reports no problems. Then destroy the key with "shred -u ${path}".`;
  observer.onWarning(`${path} was kept because ${why}. ${remedy}`);
}
