/**
 * Warns about a large read-ahead on the data volume. Linux reads that much around every page that
 * LMDB misses, so a few random reads use up the volume's bandwidth.
 *
 * Nothing is reported if sysfs does not have the value, as on macOS, ZFS and overlay file systems.
 */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readTextFile } from '@cairn/platform';
import { type Finding, finding } from './finding.ts';
import { nearestExistingPath } from './startup.ts';

const RECOMMENDED_KB = 128;
/** Many volumes have 256 or 512 KB by default. Tuning profiles, RAID and Btrfs set megabytes. */
const WARNING_KB = 1_024;
/** Device names such as `nvme1n1` can change at a reboot, but these attributes do not. */
const STABLE_ATTRIBUTES = ['dm/name', 'md/uuid', 'wwid', 'device/wwid', 'serial'];

interface ReadAheadSetting {
  readonly file: string;
  /** Completes the sentence "To keep the value after a reboot, ...". */
  readonly persistence: string;
}

/** `root` is the directory that contains `sys`, `proc` and `dev`. */
export function examineReadAhead(orderer: string, directory: string, root = '/'): Finding[] {
  const setting = unlessUnreadable(() =>
    findSetting(root, realpathSync(nearestExistingPath(directory))),
  );
  if (setting === null) return [];
  const kilobytes = Number(readText(setting.file));
  if (!(kilobytes >= WARNING_KB)) return [];
  const message = `The volume of ${directory} has a read-ahead of ${kilobytes} KB. Once the ledger is larger than memory, reads of old blocks can saturate the volume and delay writes.`;
  const remedy = `As root on the host, run "echo ${RECOMMENDED_KB} > ${setting.file}", and restart the orderer. To keep the value after a reboot, ${setting.persistence}. See docs/operations/disks.md.`;
  return [finding('read-ahead', orderer, 'warning', message, remedy)];
}

function findSetting(root: string, path: string): ReadAheadSetting | null {
  const number = formatDeviceNumber(statSync(path, { bigint: true }).dev);
  const device = join(root, 'sys/dev/block', number);
  if (existsSync(device)) return findDiskSetting(root, realpathSync(device));
  const mount = findMount(root, path);
  if (mount?.type === 'btrfs') return findBtrfsSetting(root, mount.source);
  const persistence = mount?.type.startsWith('nfs')
    ? `set "${mount.type}=${RECOMMENDED_KB}" in the [nfsrahead] section of /etc/nfs.conf`
    : 'set it whenever the volume is mounted, because the number in that path can change';
  return { file: join(root, 'sys/class/bdi', number, 'read_ahead_kb'), persistence };
}

/** Formats a Linux `dev_t` as `major:minor`. */
export function formatDeviceNumber(device: bigint): string {
  return `${(device >> 8n) & 0xfffn}:${(device & 0xffn) | ((device >> 12n) & 0xfff00n)}`;
}

/** A partition uses the value of its disk. A stacked device ignores the values of those below it. */
function findDiskSetting(root: string, device: string): ReadAheadSetting {
  const disk = existsSync(join(device, 'partition')) ? dirname(device) : device;
  const file = join(root, 'sys/block', basename(disk), 'queue/read_ahead_kb');
  const attribute = (name: string) => readText(join(disk, name));
  // LVM applies its own value whenever it activates a volume.
  if (attribute('dm/uuid').startsWith('LVM-')) {
    return {
      file,
      persistence: `run "lvchange --readahead ${RECOMMENDED_KB}k /dev/mapper/${attribute('dm/name')}"`,
    };
  }
  const stable = STABLE_ATTRIBUTES.find((name) => /^[\w.:-]+$/.test(attribute(name)));
  const match = stable ? `ATTR{${stable}}=="${attribute(stable)}"` : `KERNEL=="${basename(disk)}"`;
  const rule = `ACTION=="add|change", SUBSYSTEM=="block", ${match}, ATTR{queue/read_ahead_kb}="${RECOMMENDED_KB}"`;
  return { file, persistence: `add the line '${rule}' to /etc/udev/rules.d/99-cairn.rules` };
}

/** Btrfs has its own value, and ignores those of its devices. */
function findBtrfsSetting(root: string, source: string): ReadAheadSetting | null {
  const device = basename(unlessUnreadable(() => realpathSync(join(root, source))) ?? source);
  const parent = join(root, 'sys/fs/btrfs');
  const id = readdirSync(parent).find((each) => existsSync(join(parent, each, 'devices', device)));
  if (id === undefined) return null;
  const file = join(parent, id, 'bdi/read_ahead_kb');
  return {
    file,
    persistence: `add the line "w ${file} - - - - ${RECOMMENDED_KB}" to /etc/tmpfiles.d/cairn-read-ahead.conf`,
  };
}

function findMount(root: string, path: string) {
  const decode = (field: string) =>
    field.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
  return readText(join(root, 'proc/self/mounts'))
    .split('\n')
    .map((line) => line.split(' ').map(decode))
    .map(([source = '', point = '', type = '']) => ({ source, point, type }))
    .filter(({ point }) => join(path, '/').startsWith(join(point, '/')))
    .sort((a, b) => a.point.length - b.point.length)
    .at(-1);
}

const readText = (file: string): string => unlessUnreadable(() => readTextFile(file).trim()) ?? '';

function unlessUnreadable<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch {
    return null;
  }
}
