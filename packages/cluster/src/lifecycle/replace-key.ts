/**
 * Gives an orderer that does not run and has left its channels another signing key. It becomes a
 * new node with its blocks. It has a seed after every step, and each step can be repeated.
 */
import { randomBytes } from 'node:crypto';
import { chownSync, existsSync, linkSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { asHash, configOf, decodeBlock, orThrow } from '@cairn/ledger';
import type { OrdererConfig } from '@cairn/orderer/settings';
import { nodeCrypto } from '@cairn/platform';
import { drawDirectory, renumberData } from '@cairn/store';
import { refused, syncFile } from '@cairn/toolkit';
import { makeSeed, publicKeyOf } from '../directory/keys.ts';
import { readStore } from '../directory/stored-data.ts';
import { destroyFile } from './old-keys.ts';

export interface SeedFiles {
  readonly seed: string;
  readonly next: string;
  /** Where the old seed is until it is destroyed. */
  readonly old: string;
}

export async function replaceSeed(directory: string, { seed, next, old }: SeedFiles) {
  await renumberData(directory, drawDirectory(randomBytes(8)));
  const { uid, gid } = statSync(seed);
  chownSync(next, uid, gid);
  syncFile(next);
  // An interrupted attempt has left the same link.
  rmSync(old, { force: true });
  linkSync(seed, old);
  renameSync(next, seed);
  syncFile(dirname(seed));
}

type Orderer = Pick<OrdererConfig, 'name' | 'directory'>;

/** The part of a rotation that happens on the orderer's own machine. Returns the new public key. */
export async function replaceKeyHere(
  orderer: Orderer & Pick<OrdererConfig, 'keys'>,
): Promise<string> {
  const seed = orderer.keys.signingSeedFile;
  const files = { seed, next: `${seed}.next`, old: `${seed}.old` };
  const isReplaced = existsSync(files.old) && !existsSync(files.next);
  if (!isReplaced) {
    await requireNoMember(orderer);
    makeSeed(files.next);
    await replaceSeed(orderer.directory, files);
  }
  destroyFile(files.old);
  return publicKeyOf(seed);
}

/** A member that came back with another key would be refused by its own channels. */
async function requireNoMember({ name, directory }: Orderer): Promise<void> {
  const channels = await readStore(directory, (store) =>
    store.channels().filter(({ channelId }) => {
      const ledger = store.channel(asHash(channelId));
      const newest = ledger.block(ledger.load().configBlocks.at(-1)!.number)!;
      const { members, removed } = orThrow(configOf(orThrow(decodeBlock(nodeCrypto, newest))));
      return removed !== true && members.some((member) => member.name === name);
    }),
  );
  // An orderer that has ever run has data, so without any the command was given another directory.
  if (channels === null) {
    throw refused(
      `${directory} has no data of ${name}, so nothing was changed. Give this command the variables with which the orderer runs, such as CAIRN_DIRECTORY.`,
    );
  }
  const [first] = channels;
  if (first === undefined) return;
  throw refused(
    `${name} is a member of ${first.name} by its own data, so nothing was changed. Start it, and repeat this after "cairn member remove ${name} -c ${first.name}". If it was removed while it was down, "cairn member leave ${name} -c ${first.name}" deletes its old blocks.`,
  );
}
