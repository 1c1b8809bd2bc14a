/** Kills migrations, which the next start must finish or repeat. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { openDataDirectory, Store } from '@cairn/store';
import { fatal } from '../support/fatal.ts';
import { type Noted, requireIntact } from './intact.ts';

const child = fileURLToPath(new URL('migrate-child.js', import.meta.url));

export interface Kills {
  /** The number of migrations that the next start had to repeat. */
  readonly unfinished: number;
  readonly finished: number;
}

/** Migrates a fresh copy each time, and kills the process within `spreadMs` of its start. */
export async function killMigrations(
  noted: Noted,
  {
    from,
    scratch,
    times,
    spreadMs,
  }: { from: string; scratch: string; times: number; spreadMs: number },
): Promise<Kills> {
  let unfinished = 0;
  for (let time = 0; time < times; time += 1) {
    const directory = join(scratch, `kill-${time}`);
    mkdirSync(directory);
    copyFileSync(join(from, 'data.mdb'), join(directory, 'data.mdb'));
    await migrateAndKill(directory, Math.random() * spreadMs);
    if (await migrateHere(directory)) unfinished += 1;
    await requireIntact(noted, directory);
    rmSync(directory, { recursive: true });
  }
  return { unfinished, finished: times - unfinished };
}

async function migrateAndKill(directory: string, afterMs: number): Promise<void> {
  // The child exits with this process, when its standard input closes.
  const migrating = spawn(process.execPath, [child, directory, '77'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const ended = once(migrating, 'exit');
  await Promise.race([once(migrating.stdout, 'data'), ended]);
  await sleep(afterMs);
  migrating.kill('SIGKILL');
  const [code, signal] = await ended;
  if (signal !== 'SIGKILL') throw new Error(`the migration ended with ${code}`);
}

/** Opens the directory as the next start would. Returns whether it had to migrate. */
export async function migrateHere(directory: string): Promise<boolean> {
  let isMigrated = false;
  const disk = await openDataDirectory(
    { directory, mapBytes: 2 ** 36, fatal },
    {
      wallMs: () => 0,
      setAside: ({ error }) => fatal(error),
      numbers: () => ({ known: 77, fresh: 99 }),
      migrated: () => {
        isMigrated = true;
      },
    },
  );
  const { directory: number } = Store.open(disk, { directory: () => 1 });
  await disk.close();
  if (number !== 77) throw new Error(`the directory has number ${number}`);
  return isMigrated;
}
