/**
 * Stores and finds the offline seeds, which are the only private signing keys that leave a machine.
 * After the loss of all machines, a channel can continue only with the seed of one of its voters.
 */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { decodeSeed, LedgerError, votersOf } from '@cairn/ledger';
import { seedIn } from '@cairn/platform';
import {
  clusterMismatch,
  formatList,
  readTextOrFail,
  usageError,
  writeSecret,
} from '@cairn/toolkit';
import { readAllChannelStates } from '../channels/inventory.ts';
import { isForeignOutage, isRemovedLedger } from '../channels/roles.ts';
import { requireConfirmed } from '../channels/state.ts';
import { publicKeyOfSeed } from '../directory/keys.ts';
import { findMachine } from '../directory/machines-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { sortedByName } from '../directory/user-lists.ts';
import type { DeployContext } from './quorum.ts';
import { seedPathOf } from './signing-seed.ts';
import { labelOf, quote, runScript } from './ssh.ts';

const CHANNELS_NAMED_MAX = 5;

/** The directory is never created, because its absence usually means that a drive is not mounted. */
export function requireOfflineDirectory(directory: string, clusterDir: ClusterDirectory): void {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory())
    throw usageError(`--offline-dir ${directory} is not a directory. Mount or create it first.`);
  if (`${realpathSync(directory)}/`.startsWith(`${realpathSync(clusterDir.directory)}/`))
    throw usageError('--offline-dir must be outside the cluster directory, which stays online.');
}

/** Returns the seeds in a directory by their public keys. macOS adds hidden files on some drives. */
export function readOfflineSeeds(directory: string): Map<string, string> {
  const seeds = readdirSync(directory)
    .filter((file) => /^[^.].*\.nk(?:\.|$)/.test(file))
    .map((file) => seedIn(readTextOrFail(join(directory, file))))
    .filter((seed): seed is string => seed !== null && !(decodeSeed(seed) instanceof LedgerError));
  return new Map(seeds.map((seed) => [publicKeyOfSeed(seed), seed]));
}

/**
 * Fetches a seed only for a channel that has none in the directory, because the seeds of a majority
 * can forge the ledger. Returns the new files. Earlier seeds stay, because older backups need them.
 */
export async function storeOfflineSeeds(directory: string, context: DeployContext) {
  const { clusterDir, observer, asAdministrator } = context;
  const stored = new Set(readOfflineSeeds(directory).keys());
  const states = await asAdministrator((connection) => readAllChannelStates(connection));
  const channels = states
    .filter((state) => !isRemovedLedger(state, clusterDir) && !isForeignOutage(state, clusterDir))
    .map((state) => ({ channel: state.channel, voters: votersOf(requireConfirmed(state).config) }));
  const paths: string[] = [];
  for (const { channel, voters } of channels) {
    if (voters.some(({ key }) => stored.has(key))) continue;
    const own = voters.filter(({ name }) => findMachine(clusterDir, name) !== undefined);
    const voter = chooseVoter(own, channels);
    if (voter === undefined) continue;
    const { name, key } = voter;
    const machine = findMachine(clusterDir, name)!;
    const reported = await runScript(machine, `report seed <${quote(seedPathOf(name))}`, observer);
    const seed = seedIn(reported('seed'));
    if (seed === null || publicKeyOfSeed(seed) !== key)
      throw clusterMismatch(`${labelOf(machine)} does not have the key that ${channel} lists.`);
    const path = join(directory, `${name}.${key.slice(0, 12)}.signing.nk`);
    writeSecret(path, `${seed}\n`);
    stored.add(key);
    paths.push(path);
  }
  const exposed = channels.filter(({ voters }) => {
    const count = voters.filter(({ key }) => stored.has(key)).length;
    return count > 1 && count > voters.length / 2;
  });
  if (exposed.length > 0) {
    const names = formatList(
      exposed.map(({ channel }) => channel),
      CHANNELS_NAMED_MAX,
    );
    observer.onWarning(
      `${directory} has the seeds of a majority of the voters of ${names}, which can forge that ledger. Keep them in separate places.`,
    );
  }
  return paths;
}

type Voter = { readonly name: string };

/**
 * Prefers the orderer that votes in the most channels, so that few seeds are needed. A stable choice
 * also keeps the seeds of several rotations from forming a majority.
 */
export function chooseVoter<T extends Voter>(
  candidates: readonly T[],
  channels: readonly { readonly voters: readonly Voter[] }[],
): T | undefined {
  const countOf = ({ name }: Voter) =>
    channels.filter(({ voters }) => voters.some((voter) => voter.name === name)).length;
  return sortedByName(candidates).toSorted((one, other) => countOf(other) - countOf(one))[0];
}
