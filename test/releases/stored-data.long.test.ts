/** Checks that the data of every release opens intact. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { downgradeTo, openLmdbDisk, Store, withLmdbDisk } from '@cairn/store';
import { afterAll, describe, expect, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { fatal } from '../support/fatal.ts';
import { requireIntact } from './intact.ts';
import { killMigrations, migrateHere } from './migration.ts';
import { releases, unpack } from './support.ts';

/** The orderers that have all blocks of every channel. */
const COMPLETE = ['orderer1', 'orderer4'];

/** Releases up to 0.9 had no write-ahead log. */
const WITHOUT_LOG = /^(ff68859|4d049dd|0\.\d\.\d+)$/;

describe.each(releases)('data of release %s', (release) => {
  const data = unpack(release);
  afterAll(() => data.remove());

  test('verifies before it is modified', async () => {
    for (const name of [...COMPLETE, 'orderer2', 'orderer3']) {
      const { exitCode, stderr } = await cairnHere(['verify', '--data', data.data(name)]);
      expect([exitCode, stderr], name).toEqual([0, '']);
    }
  });

  test('has every receipt, id and block file', async () => {
    for (const name of COMPLETE) {
      expect(await requireIntact(data, data.data(name))).toBeGreaterThan(1_000);
    }
  });

  test('can be restored from a backup', async () => {
    const backup = join(data.path, 'backup');
    const from = existsSync(backup) ? backup : data.data('orderer1');
    const to = join(data.path, 'restored');
    const { exitCode, stderr } = await cairnHere(['restore', from, '--to', to, '--dir', to]);
    const warnings = stderr.split('\n').filter((line) => line !== '');
    expect([exitCode, warnings.filter((line) => !line.includes('are pruned'))]).toEqual([0, []]);
    await requireIntact(data, to);
  });

  if (WITHOUT_LOG.test(release)) return;
  test('has every receipt after a crash, before and after its log is replayed', async () => {
    const crashed = join(data.path, 'crashed');
    const { id, block, blockHash } = data.receipts.at(-1)!.receipt;
    const orders = { ...data.channels.orders!, height: block + 1, newestHash: blockHash };
    const noted = { receipts: data.receipts, channels: { orders }, blocks: [] };
    const isInDataFile = () => readFileSync(join(crashed, 'data.mdb')).includes(id);
    await requireIntact(noted, crashed);
    expect(isInDataFile()).toBe(false);
    await withLmdbDisk({ directory: crashed, fatal }, () => {});
    await requireIntact(noted, crashed);
    expect(isInDataFile()).toBe(true);
  });
});

test('the next start finishes or repeats a killed migration', async () => {
  const data = unpack('ff68859');
  try {
    const scratch = data.path;
    const kills = { from: data.data('orderer1'), scratch, times: 3, spreadMs: 10 };
    const { finished, unfinished } = await killMigrations(data, kills);
    expect(finished + unfinished).toBe(3);
  } finally {
    await data.remove();
  }
});

/** Returns every record, in key order. */
async function recordsIn(directory: string): Promise<string[]> {
  const disk = await openLmdbDisk({ directory, mapBytes: 2 ** 34, readOnly: true, fatal });
  const all = { from: Uint8Array.of(0), to: Uint8Array.of(0xff), limit: 1_000_000 };
  const records = disk.range(all).map(({ key, value }) => `${hex(key)} ${hex(value)}`);
  await disk.close();
  return records;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

test('migrated data can be downgraded to the first release, byte for byte', async () => {
  const data = unpack('ff68859');
  try {
    const directory = data.data('orderer1');
    const before = await recordsIn(directory);
    expect(await migrateHere(directory)).toBe(true);
    expect(await recordsIn(directory)).not.toEqual(before);
    await downgradeTo(directory, '0.1');
    expect((await recordsIn(directory)).join('\n') === before.join('\n')).toBe(true);
    expect(await downgradeTo(directory, '0.1')).toBe(false);
  } finally {
    await data.remove();
  }
});

test.each(['damaged', 'missing'])(
  'a downgrade to the first release changes nothing if a saved record is %s',
  async (fault) => {
    const data = unpack('ff68859');
    try {
      const directory = data.data('orderer1');
      await migrateHere(directory);
      const disk = await openLmdbDisk({ directory, fatal: (error) => expect.fail(error.message) });
      const key = Uint8Array.of(0x06, 0x01);
      const value = disk.get(key)!.with(5, disk.get(key)![5]! ^ 1);
      disk.commit(
        [fault === 'damaged' ? { type: 'put', key, value } : { type: 'remove', key }],
        () => {},
      );
      await disk.close();
      const before = await recordsIn(directory);
      await expect(downgradeTo(directory, '0.1')).rejects.toThrow(/damaged or missing/);
      expect((await recordsIn(directory)).join('\n') === before.join('\n')).toBe(true);
    } finally {
      await data.remove();
    }
  },
);

test('a migrated data directory keeps its identity as a Raft voter only if it never lost data', async () => {
  const data = unpack('ff68859');
  try {
    for (const [name, directory] of [
      ['orderer1', 77],
      ['orderer3', 99],
    ] as const) {
      await migrateHere(data.data(name));
      const options = { directory: data.data(name), mapBytes: 2 ** 34, readOnly: true, fatal };
      const disk = await openLmdbDisk(options);
      const channels = Store.open(disk, { directory: null }).channels();
      await disk.close();
      expect([...new Set(channels.map((place) => place.directory))]).toEqual([directory]);
    }
  } finally {
    await data.remove();
  }
});
