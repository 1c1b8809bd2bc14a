/**
 * After a theft: another key for every orderer, because a thief who collects keys of different
 * times would have a majority of some earlier voters. `keys/rotations.json` names the orderers that
 * are left. Only for a day: given later, the same command answers another theft.
 */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseEditedJson } from '@cairn/ledger';
import { readTextOrFail, writeSecret } from '@cairn/toolkit';
import { z } from 'zod';
import { readClusterFile, requireClusterFile } from '../directory/cluster-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';

const roundSchema = z.object({
  /** The orderer whose key was stolen. Null: nobody knows which one it was, so each key is replaced twice. */
  first: z.string().nullable(),
  left: z.array(z.string()),
  savedAtMs: z.number().default(0),
});

type Round = z.output<typeof roundSchema>;

/** As long as a step may take that has to be done on another machine. */
const RECENT_MS = 24 * 60 * 60 * 1000;

const pathOf = (clusterDir: ClusterDirectory): string =>
  join(clusterDir.keysDirectory, 'rotations.json');

/** Null if nothing is left, and for a file that cannot be read: a new round replaces more keys, never fewer. */
function keptRound(clusterDir: ClusterDirectory, names: readonly string[]): Round | null {
  if (!existsSync(pathOf(clusterDir))) return null;
  try {
    const round = roundSchema.parse(parseEditedJson(readTextOrFail(pathOf(clusterDir))));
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
  const round = keptRound(clusterDir, names);
  const command = 'cairn orderer rotate-key';
  if (round === null)
    return halfDone.map((name) => ({ names: [name], command: `${command} ${name}` }));
  const { first, left } = round;
  // An orderer that was removed since cannot be named: another one begins a new round.
  const named = first === null || names.includes(first) ? first : left[0]!;
  return [
    {
      names: names.filter((name) => left.includes(name) || halfDone.includes(name)),
      command: named === null ? `${command} --all` : `${command} ${named} --all`,
    },
  ];
}

export interface RoundSteps {
  /** Throws if an orderer cannot be spared now. */
  ask(name: string): Promise<unknown>;
  /** Returns false if the command has to be repeated later. */
  rotate(name: string, left: number): Promise<boolean>;
  note(sentence: string): void;
}

/** `first`: as in the saved round. */
export async function rotateAll(
  clusterDir: ClusterDirectory,
  first: string | null,
  { ask, rotate, note }: RoundSteps,
): Promise<void> {
  const names = requireClusterFile(clusterDir).orderers.map(({ name }) => name);
  const halfDone = names.filter((name) => isHalfDone(clusterDir, name));
  const kept = keptRound(clusterDir, names);
  let left: readonly string[];
  if (kept?.first === first && Math.abs(Date.now() - kept.savedAtMs) < RECENT_MS) {
    note(
      'This goes on with the round that is not finished. If a key was stolen after that had begun, give the same command again when all keys are replaced.',
    );
    left = [...halfDone.filter((name) => name !== kept.left[0]), ...kept.left];
  } else {
    if (kept !== null) {
      note(
        'The unfinished round is over a day old or began with another orderer: a new one replaces all keys.',
      );
    }
    // While one is outside its channels, they can spare no other: each is asked again before its turn.
    if (halfDone.length === 0) for (const name of names) await ask(name);
    const others = names.filter((name) => name !== first);
    // The next key of a half-done rotation is as old as that, so it is finished, and then replaced with the others.
    left = [...halfDone, ...(first === null ? [...names, ...names] : [first, ...others])];
  }
  for (const [at, name] of left.entries()) {
    const round: Round = { first, left: left.slice(at), savedAtMs: Date.now() };
    writeSecret(pathOf(clusterDir), `${JSON.stringify(round)}\n`);
    if (!(await rotate(name, left.length - at))) return;
  }
  rmSync(pathOf(clusterDir), { force: true });
}
