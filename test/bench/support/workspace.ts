/** The temporary directory of one run of a benchmark, and the cleanup of all that the run starts. */
import { say } from '../bench.ts';
import { makeFolder } from './folder.ts';
import { describeMachine, isMemory } from './machine.ts';

export interface Workspace {
  readonly folder: string;
  /** Runs `cleanUp` at the end, in the reverse order of registration. */
  defer(cleanUp: () => unknown): void;
}

/** Describes the machine, and runs `work` with a new directory in `parent`. */
export async function withWorkspace<Result>(
  parent: string,
  work: (workspace: Workspace) => Promise<Result>,
): Promise<Result> {
  const { path, remove } = makeFolder(parent);
  return withCleanUp(path, (workspace) => {
    workspace.defer(remove);
    for (const line of describeMachine(parent)) say(line);
    if (isMemory(path)) say('WARNING: this folder is in memory, not on a disk.');
    return work(workspace);
  });
}

/** Runs `work` in a directory that outlives it. */
export async function withCleanUp<Result>(
  folder: string,
  work: (workspace: Workspace) => Promise<Result>,
): Promise<Result> {
  const cleanUps: (() => unknown)[] = [];
  try {
    return await work({ folder, defer: (cleanUp) => void cleanUps.push(cleanUp) });
  } finally {
    for (const cleanUp of cleanUps.toReversed()) await cleanUp();
  }
}
