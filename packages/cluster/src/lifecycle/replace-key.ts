/**
 * Replaces the signing key of a stopped orderer that has left its channels. The orderer becomes a
 * new Raft node but keeps its blocks. Every step is idempotent and leaves a seed in place.
 */

import { randomBytes } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import type { OrdererConfig } from '@cairn/daemon/config';
import { type ChannelConfig, proposersOf } from '@cairn/ledger';
import { linkFile, movePath, removeFile } from '@cairn/platform/files';
import { dataSetAsideMs, deriveDirectoryId, renumberData } from '@cairn/store';
import { readTextOrFail, rejected, writeSecret } from '@cairn/toolkit';
import { generateSeed, publicKeyOf } from '../directory/keys.ts';
import { readStoredConfigs } from '../directory/stored-data.ts';
import { destroyFile } from './old-keys.ts';

export interface SeedFiles {
  readonly seed: string;
  readonly next: string;
  /** The path of the old seed until it is destroyed. */
  readonly old: string;
}

export async function replaceSeed(directory: string, { seed, next, old }: SeedFiles) {
  // Reject a damaged seed before anything changes.
  publicKeyOf(next);
  await renumberData(directory, deriveDirectoryId(randomBytes(8)));
  // Give the new seed the same owner as the current seed, which release 0.6 did not do when it
  // generated the new seed.
  if (statSync(next).uid !== statSync(seed).uid) writeSecret(next, readTextOrFail(next), seed);
  // An interrupted attempt may have left this link behind.
  removeFile(old);
  linkFile(seed, old, 'hard');
  movePath(next, seed);
}

type Orderer = Pick<OrdererConfig, 'name' | 'directory'>;

/**
 * Performs the part of a key rotation that runs on the orderer's own machine. Returns the new
 * public key.
 */
export async function replaceKeyHere(
  orderer: Orderer & Pick<OrdererConfig, 'keys'>,
): Promise<string> {
  const seed = orderer.keys.signingSeedFile;
  // Operators name their own copies `.old`. Such a copy must not be destroyed, or be mistaken for
  // the sign of a finished replacement.
  const files = { seed, next: `${seed}.next`, old: `${seed}.cairn-replaced` };
  if (!isReplaced(files)) {
    await requireNoMember(orderer);
    generateSeed(files.next, seed);
    await replaceSeed(orderer.directory, files);
  }
  destroyFile(files.old);
  return publicKeyOf(seed);
}

/** Until the new seed is in place, `old` is a hard link to the seed that is in use. */
function isReplaced({ seed, next, old }: SeedFiles): boolean {
  if (!existsSync(old) || existsSync(next)) return false;
  return statSync(old, { bigint: true }).ino !== statSync(seed, { bigint: true }).ino;
}

/** Throws if the orderer is still a member of a channel, which would reject it with a new key. */
async function requireNoMember({ name, directory }: Orderer): Promise<void> {
  const channels = await readStoredConfigs(directory);
  // Any orderer that has run has data, so an empty directory must be the wrong one.
  if (channels === null) {
    throw rejected(
      `${directory} contains no data for ${name}, so nothing was changed. Run this command with the same environment variables as the orderer, such as CAIRN_DIRECTORY.`,
    );
  }
  // The current file lacks any channel that the orderer could not rejoin after the damage.
  if (dataSetAsideMs(directory) !== null) {
    throw rejected(
      `A channel in the damaged data file that ${name} set aside may need its key, so nothing was changed. Once "cairn status" lists every channel without problems, move the damaged-*.mdb files out of ${directory}, and try again.`,
    );
  }
  // A removed member keeps its vote until the membership change is complete.
  const needsKey = (config: ChannelConfig) =>
    [...config.members, ...proposersOf(config)].some((each) => each.name === name);
  const first = channels
    .map(({ config }) => config)
    .find((config) => !config.removed && needsKey(config));
  if (first === undefined) return;
  throw rejected(
    `According to its data, ${name} is still a member of ${first.channel}, so nothing was changed. Start it, run "cairn member remove ${name} -c ${first.channel}", and try again. If it was removed while it was down, delete its old blocks with "cairn member leave ${name} -c ${first.channel}".`,
  );
}
