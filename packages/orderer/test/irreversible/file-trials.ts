/** The irreversible steps on a data directory, with real files. */
import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  acceptLogLoss,
  asBackupWriter,
  downgradeData,
  downgradeTo,
  newBackupName,
  openLmdbDisk,
  removeAbandonedBackups,
  renumberData,
  restoreData,
} from '@cairn/store';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { failReads, lastRecordIn } from '@cairn/test/support/read-errors';
import { bitIn, crashOrderer, damageStructure, hashFiles, restart } from './crashed-orderer.ts';
import type { Trial } from './trial.ts';

type Crash = Awaited<ReturnType<typeof crashOrderer>>;

const WHOLE_FILE = { from: 0, to: Number.POSITIVE_INFINITY };

/** The step is done if it succeeds, and the next start then finds the expected channel. */
function trialOf(
  { directory, intact }: Crash,
  step: () => Promise<unknown>,
  obstacle: () => () => unknown,
  isExpected = (found: Crash['intact']): boolean => isDeepStrictEqual(found, intact),
): Trial {
  let isBlocked = true;
  let hasSucceeded = false;
  return {
    // The obstacle lasts for one attempt, so that the files can be compared afterward.
    async attempt() {
      const remove = isBlocked ? obstacle() : null;
      hasSucceeded = await step().then(
        () => true,
        () => false,
      );
      await remove?.();
    },
    lastCopy: () => hashFiles(directory),
    removeObstacle() {
      isBlocked = false;
    },
    isDone: async () => hasSucceeded && (isBlocked || isExpected(await restart(directory))),
  };
}

const failLastRecord = (log: string) => () => failReads(log, lastRecordIn(log));

const moveAway = (log: string) => () => {
  const elsewhere = join(temporaryFolder(), 'data.wal');
  renameSync(log, elsewhere);
  return () => renameSync(elsewhere, log);
};

const startTrial = (crash: Crash, obstacle: () => () => unknown): Trial =>
  trialOf(crash, () => restart(crash.directory), obstacle);

export async function replayWithUnreadableRecord(): Promise<Trial> {
  const crash = await crashOrderer();
  return startTrial(crash, failLastRecord(crash.log));
}

export async function replayWithUnreadableLog(): Promise<Trial> {
  const crash = await crashOrderer();
  return startTrial(crash, () => failReads(crash.log, WHOLE_FILE));
}

export async function startWithoutLog(): Promise<Trial> {
  const crash = await crashOrderer();
  return startTrial(crash, moveAway(crash.log));
}

export async function loseLogWithUnknownMembership(): Promise<Trial> {
  const crash = await crashOrderer(3);
  rmSync(crash.log);
  const flip = bitIn(crash.data, 'value of B', 50);
  const damage = () => {
    flip();
    return flip;
  };
  const isNewNode = ({ identity }: Crash['intact']) => identity !== crash.intact.identity;
  return trialOf(crash, () => restart(crash.directory), damage, isNewNode);
}

export async function acceptLossWhileLocked(): Promise<Trial> {
  const crash = await crashOrderer();
  const { directory, log, intact } = crash;
  rmSync(log);
  // A reader locks only a directory in which an orderer has run.
  mkdirSync(join(directory, 'lock'));
  const disk = await openLmdbDisk({ directory, fatal, readOnly: true, acceptLostLog() {} });
  return trialOf(
    crash,
    () => acceptLogLoss(directory, () => {}),
    () => () => disk.close(),
    ({ identity }) => identity !== intact.identity,
  );
}

export async function deleteUnreadableLeftover(): Promise<Trial> {
  const { directory, log } = await crashOrderer();
  const saved = join(temporaryFolder(), 'data.wal');
  cpSync(log, saved);
  await downgradeTo(directory, '0.9');
  renameSync(saved, log);
  const logs = () => Object.entries(hashFiles(directory)).filter(([name]) => name.endsWith('.wal'));
  let endFault = (): void => {};
  let isBlocked = true;
  return {
    async attempt() {
      if (isBlocked) endFault = failReads(log, WHOLE_FILE);
      await restart(directory).finally(endFault);
    },
    lastCopy: () => logs().map(([, hash]) => hash),
    removeObstacle() {
      isBlocked = false;
      renameSync(join(directory, logs()[0]![0]), log);
    },
    isDone: () => logs().length === 0,
  };
}

export async function salvageUnreadableFile(): Promise<Trial> {
  const crash = await crashOrderer();
  damageStructure(crash.data);
  return startTrial(crash, () => failReads(crash.data, WHOLE_FILE));
}

export async function salvageWithoutLog(): Promise<Trial> {
  const crash = await crashOrderer();
  damageStructure(crash.data);
  return startTrial(crash, moveAway(crash.log));
}

const isRenumberedFrom = ({ intact }: Crash) => {
  return ({ height, identity }: Crash['intact']) => height === intact.height && identity === 5;
};

export async function restoreUnreadableBackup(): Promise<Trial> {
  const [backup, target] = [await crashOrderer(), await crashOrderer()];
  const options = { from: backup.directory, to: target.directory, directoryId: 5 };
  return trialOf(
    target,
    () => restoreData({ ...options, replacedName: 'replaced-1.mdb' }),
    () => failReads(backup.data, WHOLE_FILE),
    isRenumberedFrom(backup),
  );
}

export async function renumberWithUnreadableRecord(): Promise<Trial> {
  const crash = await crashOrderer();
  const renumber = () => renumberData(crash.directory, 5);
  return trialOf(crash, renumber, failLastRecord(crash.log), isRenumberedFrom(crash));
}

export async function downgradeWithUnreadableRecord(): Promise<Trial> {
  const crash = await crashOrderer();
  return trialOf(crash, () => downgradeData(crash.directory, () => {}), failLastRecord(crash.log));
}

export function deleteBackupOfSilentWriter(): Trial {
  const folder = temporaryFolder();
  const copy = join(folder, `${newBackupName()}.part`);
  mkdirSync(copy);
  let giveUp = (): void => {};
  const writing = asBackupWriter(copy, () => new Promise<void>((resolve) => (giveUp = resolve)));
  return {
    attempt: () => removeAbandonedBackups(folder, { isOwn: true }),
    lastCopy: () => existsSync(copy),
    removeObstacle() {
      giveUp();
      return writing;
    },
    isDone: () => !existsSync(copy),
  };
}
