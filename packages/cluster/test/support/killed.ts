/**
 * Ends the work of a command at one of its writes, as SIGKILL does: that write is done by half, and nothing follows. The
 * command runs in this process, because hundreds of processes would take minutes.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

class Killed extends Error {
  override readonly name = 'Killed';
}

type Change = (...parameters: never[]) => unknown;

/** Functions that change the disk; a command calls no others. */
const CHANGES = [
  ...['appendFileSync', 'chmodSync', 'copyFileSync', 'ftruncateSync', 'linkSync', 'mkdirSync'],
  ...['renameSync', 'rmSync', 'symlinkSync', 'unlinkSync', 'writeFileSync', 'writeSync'],
] as const;

const functions = fs as unknown as Record<string, Change>;

/** Whether the command was killed: false if it has fewer writes than `at`. */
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
      // The end of a process also ends its locks, which are released behind this.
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
