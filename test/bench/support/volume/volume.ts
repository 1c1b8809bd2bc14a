/**
 * An emulated network volume for any program: ext4 on a loop device, over a FUSE file that delays
 * its replies. Writes stay in memory, so any number of volumes can share one image.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Workspace } from '../workspace.ts';
import { run, sourceOf } from './tools.ts';

const SECTOR_BYTES = 512;
const BURST_MS = 100;

const UNTHROTTLED = { readUs: 0, writeUs: 0, flushUs: 0, iops: 1e9, megabytesPerSecond: 1e9 };
/** The baseline limits of an AWS gp3 volume. */
const LIMITS = { iops: 3_000, megabytesPerSecond: 125 };

/** With the emulation's own overhead, a read takes about 1 ms, and a durable write about 2 ms. */
const PROFILES = {
  /** Has no volatile cache, so every write waits. */
  cloud: { ...LIMITS, readUs: 850, writeUs: 1_800, flushUs: 0, hasJournal: true },
  /** Only a flush waits. Without a journal, every kind of sync costs one flush. */
  flat: { ...LIMITS, readUs: 850, writeUs: 0, flushUs: 1_650, hasJournal: false },
};

export type Profile = keyof typeof PROFILES;
export const PROFILE_NAMES = Object.keys(PROFILES) as Profile[];

const formatSpeed = ({ readUs, writeUs, flushUs, iops, megabytesPerSecond }: typeof UNTHROTTLED) =>
  [readUs, writeUs, flushUs, iops, megabytesPerSecond, BURST_MS].join(' ');

/** Creates a sparse image, with a copy of the files in the directory `contents`. */
export async function createImage(
  path: string,
  profile: Profile,
  gibibytes: number,
  contents?: string,
): Promise<void> {
  await run('mkfs.ext4', [
    ...['-q', '-b', '4096', '-N', '65536', '-E', 'lazy_itable_init=0,lazy_journal_init=0'],
    ...(PROFILES[profile].hasJournal ? [] : ['-O', '^has_journal']),
    ...(contents === undefined ? [] : ['-d', contents]),
    ...[path, `${gibibytes}G`],
  ]);
}

export interface VolumePlan {
  /** The directory that `compileVolumeTools` has filled. */
  readonly tools: string;
  /** An image that was created for the same profile. */
  readonly image: string;
  readonly profile: Profile;
  /** It cannot change later, because a file keeps the value with which it was opened. */
  readonly readAheadKb: number;
}

export interface ReadCounters {
  readonly requests: number;
  readonly bytes: number;
  readonly waitedMs: number;
}

export interface Volume {
  /** The mount point. */
  readonly path: string;
  /** Turns the profile's delays and limits on or off. They are off at first. */
  setThrottled(isThrottled: boolean): void;
  readCounters(): ReadCounters;
  /** Evicts a file from the page cache, including the pages that these processes have mapped. */
  evict(file: string, pids?: readonly number[]): Promise<void>;
  /** Frees the memory that deleted files occupy. */
  trim(): Promise<void>;
}

/** Mounts a private copy of an image until the workspace is cleaned up, or this process exits. */
export async function mountVolume(workspace: Workspace, plan: VolumePlan): Promise<Volume> {
  const profile = PROFILES[plan.profile];
  const words = [sourceOf('guard.sh'), plan.tools, plan.image, formatSpeed(UNTHROTTLED)];
  const guard = spawn('/bin/sh', words, { stdio: ['pipe', 'pipe', 'inherit'], detached: true });
  const exited = once(guard, 'exit').then(() => null);
  workspace.defer(() => {
    guard.stdin.destroy();
    return exited;
  });
  const output = await Promise.race([once(guard.stdout, 'data'), exited]);
  if (output === null) throw new Error(`Cannot mount ${plan.image}. The cause is printed above.`);
  const [, number, pid, directory] = /^(\d+) (\d+) (.+)/.exec(String(output[0]))!;
  const [device, path, speedFile] = [
    `/sys/block/loop${number}`,
    `${directory}/mount`,
    `${directory}/speed`,
  ];
  writeFileSync(
    `${device}/queue/write_cache`,
    profile.flushUs > 0 ? 'write back' : 'write through',
  );
  writeFileSync(`${device}/queue/read_ahead_kb`, String(plan.readAheadKb));
  return {
    path,
    setThrottled(isThrottled) {
      writeFileSync(`${speedFile}.new`, formatSpeed(isThrottled ? profile : UNTHROTTLED));
      renameSync(`${speedFile}.new`, speedFile);
      process.kill(Number(pid), 'SIGHUP');
    },
    readCounters() {
      const fields = readFileSync(`${device}/stat`, 'utf8').trim().split(/ +/).map(Number);
      return { requests: fields[0]!, bytes: fields[2]! * SECTOR_BYTES, waitedMs: fields[3]! };
    },
    async evict(file, pids = []) {
      await run(join(plan.tools, 'evict'), [file, ...pids.map(String)]);
    },
    async trim() {
      await run('sync', ['--file-system', path]);
      await run('fstrim', [path]);
    },
  };
}
