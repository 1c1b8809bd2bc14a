/**
 * Simulates SIGKILL at one of a command's writes: that write is half done, and no others follow.
 * The command runs in this process, because hundreds of processes would take minutes.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

class Killed extends Error {
  override readonly name = 'Killed';
}

type Change = (...parameters: never[]) => unknown;

/** All the functions through which commands modify the disk. */
const CHANGES = [
  ...['appendFileSync', 'chmodSync', 'copyFileSync', 'ftruncateSync', 'linkSync', 'mkdirSync'],
  ...['renameSync', 'rmSync', 'symlinkSync', 'unlinkSync', 'writeFileSync', 'writeSync'],
] as const;

const functions = fs as unknown as Record<string, Change>;

/**
 * Kills the command at write number `at`. Returns false if the command finished before that write.
 */
export async function killedAt(at: number, command: () => Promise<unknown>): Promise<boolean> {
  const whole = new Map(CHANGES.map((name) => [name, functions[name]!]));
  let changes = 0;
  for (const [name, change] of whole) {
    functions[name] = (...parameters: never[]) => {
      changes++;
      if (changes < at) return change(...parameters);
      if (changes === at && name === 'writeFileSync') {
        const [path, content, options] = parameters as unknown as [string, string, object];
        change(...([path, content.slice(0, content.length / 2), options] as never[]));
      }
      // A process's exit releases its locks, so let the cleanup calls return normally.
      if (name === 'rmSync' || name === 'unlinkSync') return undefined;
      throw new Killed(`killed at ${name}`);
    };
  }
  syncBuiltinESMExports();
  try {
    await command();
  } catch (error) {
    if (!(error instanceof Killed)) throw error;
  } finally {
    for (const [name, change] of whole) functions[name] = change;
    syncBuiltinESMExports();
  }
  return changes >= at;
}
