/**
 * Identifies the mount of a file system, to tell whether it has stayed mounted since an earlier run.
 *
 * The boot id is not enough, because a volume that is detached loses its cached writes without a
 * reboot. Mount ids do not help either: they are reused, and differ in every container. But ext4 and
 * XFS create a directory in /sys/fs whenever they mount a device. Its inode number is new each time,
 * and is the same in every container.
 */
import { existsSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isLinux } from '@cairn/platform/system';

const FILE_SYSTEMS = ['ext4', 'xfs'];
/** Only ext4 has these counters. It counts a failed write of file data as a warning. */
const ERROR_COUNTERS = ['errors_count', 'warning_count'];

export interface MountState {
  /** Changes with every reboot, and whenever the volume is unmounted and mounted again. */
  readonly id: string;
  /** The number of errors that the kernel has counted on the file system. */
  readonly errors: number;
}

/** Returns null if the mount cannot be identified, as on macOS and on other file systems. */
export function readMountState(path: string): MountState | null {
  if (!isLinux()) return null;
  try {
    const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    const device = basename(readlinkSync(`/sys/dev/block/${deviceNumberOf(path)}`));
    const directory = FILE_SYSTEMS.map((type) => join('/sys/fs', type, device)).find(existsSync);
    if (directory === undefined) return null;
    const counters = ERROR_COUNTERS.map((name) => join(directory, name)).filter(existsSync);
    return {
      id: `${bootId} ${device} ${statSync(directory, { bigint: true }).ino}`,
      errors: counters.reduce((sum, counter) => sum + Number(readFileSync(counter, 'utf8')), 0),
    };
  } catch {
    return null;
  }
}

/** Returns `major:minor`. See makedev(3) for the encoding. */
function deviceNumberOf(path: string): string {
  const { dev } = statSync(path, { bigint: true });
  return `${(dev >> 8n) & 0xfffn}:${(dev & 0xffn) | ((dev >> 12n) & 0xfff00n)}`;
}
