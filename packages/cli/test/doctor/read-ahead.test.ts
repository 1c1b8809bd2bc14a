/** Tests the read-ahead check on directory trees with the layout of sysfs. */
import {
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { examineReadAhead, formatDeviceNumber } from '../../src/doctor/read-ahead.ts';

let root: string;
let number: string;

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'cairn-read-ahead-')));
  number = formatDeviceNumber(statSync(root, { bigint: true }).dev);
  mkdirSync(join(root, 'my data'));
  return () => rmSync(root, { recursive: true });
});

function prepare(path: string): string {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  return join(root, path);
}

const write = (path: string, text: string | number) => writeFileSync(prepare(path), `${text}\n`);
const link = (path: string, target: string) => symlinkSync(join(root, target), prepare(path));
const useDevice = (device: string) => link(`sys/dev/block/${number}`, `sys/devices/${device}`);
const examine = () => examineReadAhead('orderer1', join(root, 'my data/not/created'), root);
const remedy = () => examine()[0]?.remedy?.replaceAll(root, '');

function addDisk(
  name: string,
  kilobytes: number | string,
  attributes: Record<string, string> = {},
) {
  write(`sys/devices/${name}/queue/read_ahead_kb`, kilobytes);
  for (const [key, value] of Object.entries(attributes)) write(`sys/devices/${name}/${key}`, value);
  link(`sys/block/${name}`, `sys/devices/${name}`);
}

function mount(source: string, type: string) {
  const point = join(root, 'my data').replaceAll(' ', '\\040');
  const lines = [
    `systemd-1 ${point} autofs`,
    `${source} ${point} ${type}`,
    '/dev/sda / ext4',
    `none ${point}2 tmpfs`,
  ];
  write('proc/self/mounts', lines.map((line) => `${line} rw 0 0`).join('\n'));
}

test.each([
  [128, []],
  [512, []],
  ['invalid', []],
  [1_024, ['warning']],
])('a read-ahead of %s KB is reported as %j', (kilobytes, states) => {
  addDisk('vdb', kilobytes);
  useDevice('vdb');
  expect(examine().map(({ state }) => state)).toEqual(states);
});

test('a partition has the value of its disk, and the rule does not depend on the device name', () => {
  addDisk('nvme1n1', 4_096, { wwid: 'eui.0025', 'nvme1n1p2/partition': '2' });
  useDevice('nvme1n1/nvme1n1p2');
  expect(examine()[0]?.message).toContain('4096 KB');
  expect(remedy()).toContain('"echo 128 > /sys/block/nvme1n1/queue/read_ahead_kb", and restart');
  expect(remedy()).toContain('ATTR{wwid}=="eui.0025", ATTR{queue/read_ahead_kb}="128"');
});

test.each([
  [
    'an encrypted volume',
    'dm-0',
    { 'dm/name': 'data', 'dm/uuid': 'CRYPT-1' },
    'ATTR{dm/name}=="data"',
  ],
  [
    'a logical volume',
    'dm-0',
    { 'dm/name': 'vg-data', 'dm/uuid': 'LVM-1' },
    'lvchange --readahead 128k /dev/mapper/vg-data',
  ],
  ['a disk without a usable id', 'vdb', { serial: '"*' }, 'KERNEL=="vdb"'],
])('%s gets its own permanent remedy', (_, name, attributes, expected) => {
  addDisk(name, 4_096, attributes);
  useDevice(name);
  expect(remedy()).toContain(expected);
});

test.each([
  ['nfs4', '"nfs4=128" in the [nfsrahead] section'],
  ['ceph', 'whenever the volume is mounted'],
])('%s is checked without a block device', (type, expected) => {
  mount('server:/export', type);
  write(`sys/class/bdi/${number}/read_ahead_kb`, 15_360);
  expect(remedy()).toContain(`/sys/class/bdi/${number}/read_ahead_kb`);
  expect(remedy()).toContain(expected);
});

test('Btrfs has its own value', () => {
  mount('/dev/mapper/data', 'btrfs');
  addDisk('dm-0', 128);
  write('dev/dm-0', '');
  link('dev/mapper/data', 'dev/dm-0');
  link('sys/fs/btrfs/1f0c/devices/dm-0', 'sys/devices/dm-0');
  write('sys/fs/btrfs/1f0c/bdi/read_ahead_kb', 4_096);
  expect(remedy()).toContain('"w /sys/fs/btrfs/1f0c/bdi/read_ahead_kb - - - - 128"');
});

test('nothing is reported without /proc and /sys, as on macOS', () => {
  expect(examine()).toEqual([]);
});

test.each(['ext4', 'btrfs', 'overlay'])('nothing is reported for %s without /sys', (type) => {
  mount('/dev/vdb', type);
  expect(examine()).toEqual([]);
});

test('device numbers above 255 are decoded', () => {
  expect([0x10301n, 0x10002cn].map(formatDeviceNumber)).toEqual(['259:1', '0:300']);
});
