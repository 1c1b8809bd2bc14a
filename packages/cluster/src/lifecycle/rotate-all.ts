/**
 * Rotates the key of every orderer after a key theft. Otherwise an attacker who collects keys over
 * time could obtain a majority of some earlier set of voters.
 *
 * `keys/rotations.json` lists the remaining orderers. It is honored for only a day, because a later
 * run of the same command is probably a response to a new theft.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { removeFile } from '@cairn/platform/files';
import { clusterMismatch, parseJsonFile, readTextOrFail, writeSecret } from '@cairn/toolkit';
import { z } from 'zod';
import { readClusterFile, requireClusterFile } from '../directory/cluster-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';

const roundSchema = z.object({
  /**
   * The orderer whose key was stolen. Null if that is unknown, in which case every key is rotated
   * twice.
   */
  first: z.string().nullable(),
  left: z.array(z.string()),
  savedAtMs: z.number().default(0),
});

type Round = z.output<typeof roundSchema>;

/** Leaves enough time for a step that must be performed on another machine. */
const RESUME_WINDOW_MS = 24 * 60 * 60 * 1000;

const pathOf = (clusterDir: ClusterDirectory): string =>
  join(clusterDir.keysDirectory, 'rotations.json');

/**
 * Returns the saved progress of rotating all keys, or null if that rotation is finished or the file
 * is unreadable. Ignoring the file is safe, because starting over rotates at least the keys that
 * were left.
 */
function readSavedRound(clusterDir: ClusterDirectory, names: readonly string[]): Round | null {
  try {
    const path = pathOf(clusterDir);
    const round = parseJsonFile(path, readTextOrFail(path), roundSchema, clusterMismatch);
    const left = round.left.filter((name) => names.includes(name));
    return left.length === 0 ? null : { ...round, left };
  } catch {
    return null;
  }
}

const isHalfDone = (clusterDir: ClusterDirectory, name: string): boolean =>
  existsSync(clusterDir.rotation(name));

export function unfinishedRotations(clusterDir: ClusterDirectory) {
  const names = readClusterFile(clusterDir)?.orderers.map(({ name }) => name) ?? [];
  const halfDone = names.filter((name) => isHalfDone(clusterDir, name));
  const round = readSavedRound(clusterDir, names);
  const command = 'cairn orderer rotate-key';
  if (round === null)
    return halfDone.map((name) => ({ names: [name], command: `${command} ${name}` }));
  const { first, left } = round;
  // If the orderer named `first` has been removed in the meantime, suggest a command that starts
  // over with another orderer.
  const named = first === null || names.includes(first) ? first : left[0]!;
  const open = names.filter((name) => left.includes(name) || halfDone.includes(name));
  return [{ names: open, command: `${command}${named === null ? '' : ` ${named}`} --all` }];
}

export interface RoundSteps {
  /** Throws if the orderer cannot leave its channels at the moment. */
  check(name: string): Promise<unknown>;
  /** Rotates one key. Returns false if the command must be run again later. */
  rotate(name: string, left: number): Promise<boolean>;
  note(sentence: string): void;
}

/**
 * Rotates the keys of all orderers, or resumes doing so. `first` is the orderer whose key was
 * stolen, or null if unknown.
 */
export async function rotateAll(
  clusterDir: ClusterDirectory,
  first: string | null,
  { check, rotate, note }: RoundSteps,
): Promise<void> {
  const names = requireClusterFile(clusterDir).orderers.map(({ name }) => name);
  const halfDone = names.filter((name) => isHalfDone(clusterDir, name));
  const kept = readSavedRound(clusterDir, names);
  let left: readonly string[];
  if (kept?.first === first && Math.abs(Date.now() - kept.savedAtMs) < RESUME_WINDOW_MS) {
    note(
      'Resuming the unfinished rotation. If a key was stolen after it began, run this command again once all keys are rotated.',
    );
    left = [...halfDone.filter((name) => name !== kept.left[0]), ...kept.left];
  } else {
    if (existsSync(pathOf(clusterDir))) {
      note(
        kept === null
          ? `Cannot resume from ${pathOf(clusterDir)}. Starting a new rotation of all keys.`
          : 'The unfinished rotation is more than a day old or began with a different orderer. Starting a new rotation of all keys.',
      );
    }
    // Skip the up-front check if an interrupted rotation has left one orderer outside its channels,
    // because the check would fail for the other orderers. Each orderer is still checked just
    // before its key is rotated.
    if (halfDone.length === 0) for (const name of names) await check(name);
    const others = names.filter((name) => name !== first);
    // An interrupted rotation may have generated its new key before the theft. Finish that rotation
    // first, and then rotate that orderer's key again along with the other keys.
    left = [...halfDone, ...(first === null ? [...names, ...names] : [first, ...others])];
  }
  for (const [at, name] of left.entries()) {
    const round: Round = { first, left: left.slice(at), savedAtMs: Date.now() };
    writeSecret(pathOf(clusterDir), `${JSON.stringify(round)}\n`);
    if (!(await rotate(name, left.length - at))) return;
  }
  removeFile(pathOf(clusterDir));
}
