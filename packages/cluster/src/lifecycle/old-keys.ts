/**
 * Destroys old signing seeds, because anyone who obtains one could sign as a former voter. A seed
 * is kept as long as it is needed to certify a membership change that no member can prove yet.
 */

import { randomBytes } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { orThrow, parseConfig } from '@cairn/ledger';
import { readInput, seedIn } from '@cairn/platform';
import { overwriteFile, removeFile } from '@cairn/platform/files';
import { describeAllChannels } from '../channels/administration.ts';
import type { Connection } from '../connection.ts';
import { publicKeyOfSeed } from '../directory/keys.ts';
import type { Observer } from '../observer.ts';

export function destroyFile(path: string): void {
  overwriteFile(path, randomBytes(statSync(path).size));
  removeFile(path);
}

/**
 * Destroys every copy of the seed in the cluster directory. Returns null, or the reason why the
 * seed must be kept.
 */
export async function destroyOldKey(key: string, connection: Connection): Promise<string | null> {
  const asked = (await describeAllChannels(connection)).map(({ channel }) =>
    unprovedIn(channel, key, connection),
  );
  const needing = (await Promise.all(asked)).flat();
  if (needing.length > 0) return `it is still needed to certify ${needing.join(', ')}`;
  const { directory } = connection.clusterDir;
  const seeds = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.nk(\.|$)/.test(entry.name))
    .map(({ parentPath, name }) => join(parentPath, name));
  for (const path of seeds) {
    const seed = seedIn(`${readInput(path)}`);
    if (seed !== null && publicKeyOfSeed(seed) === key) destroyFile(path);
  }
  return null;
}

/** Lists the unproved membership changes that this key can certify, according to the leader. */
async function unprovedIn(name: string, key: string, { client }: Connection) {
  const channel = client.channel(name);
  // Wait for any election. The answer below comes from the leader, if there is one by then.
  await channel.height().catch(() => {});
  const { leader, unproved = [] } = await channel.info();
  if (leader === null) return [`possible changes of ${name}, which has no leader`];
  const judged = unproved.map(async ({ block: number }) => {
    const [transaction] = (await channel.block(number)).transactions;
    const { nodes, outgoing } = orThrow(parseConfig(transaction!.payload)).config;
    const isNeeded = nodes.some((node) => outgoing.includes(node.id) && node.key === key);
    return isNeeded ? [`block ${number} of ${name}`] : [];
  });
  return (await Promise.all(judged)).flat();
}

export function warnKeyKept(observer: Observer, path: string, why: string): void {
  const remedy = `Run "cairn status" for instructions. Afterwards, destroy the key with "shred -u ${path}".`;
  observer.onWarning(`${path} was kept because ${why}. ${remedy}`);
}
