/** After a clean stop, only `--full-check` makes a start find damage in a large data file. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DiskOperation, withLmdbDisk } from '@cairn/store';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { fatal } from '../support/fatal.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

const NAME = 'orderer1';
const labelOf = (record: number): string => `<record ${record}>`;

let cluster: LocalCluster;
let data: string;
const done = (...words: string[]) => commandsIn(cluster.dir).done('orderer', ...words);
const damagedFiles = () => readdirSync(data).filter((name) => /^damaged-.*\.mdb$/.test(name));

beforeEach(async () => {
  cluster = await startLocalCluster(1);
  data = cluster.clusterJson().orderers[0]!.data;
}, 90_000);
afterEach(() => cluster?.close());

/** Makes the file too large to be checked on every start, and erases a page that no start reads. */
async function stopAndDamage(): Promise<void> {
  await done('stop', NAME, '--force');
  const operations = Array.from({ length: 40_000 }, (_, at): DiskOperation => {
    const value = Buffer.alloc(1_800, labelOf(at));
    return { type: 'put', key: Uint8Array.of(0x7f, at >> 8, at), value };
  });
  await withLmdbDisk({ directory: data, fatal }, async (disk) => {
    while (operations.length > 0)
      await new Promise<void>((committed) => disk.commit(operations.splice(0, 4_000), committed));
  });
  const path = join(data, 'data.mdb');
  const content = readFileSync(path);
  const pageBytes = content.readUInt32LE(48);
  for (let at = 0; at < content.length; at += pageBytes) {
    const page = content.subarray(at, at + pageBytes);
    if (page.includes(labelOf(20_000))) page.fill(0);
  }
  writeFileSync(path, content);
}

test('orderer start --full-check repairs damage that an ordinary start misses', async () => {
  await stopAndDamage();
  await done('start', NAME);
  expect(damagedFiles()).toEqual([]);
  await expect(done('start', NAME, '--full-check')).rejects.toThrow('is already running');

  await done('stop', NAME, '--force');
  await done('start', NAME, '--full-check');
  expect(damagedFiles()).toHaveLength(1);
}, 120_000);

test('orderer --full-check does the same in the foreground', async () => {
  await stopAndDamage();
  const config = join(cluster.dir, 'orderers', `${NAME}.yaml`);
  const orderer = await startGuarded({
    command: process.execPath,
    parameters: [cairnProgram, 'orderer', '--config', config, '--full-check', '--dir', cluster.dir],
    outputFile: join(cluster.dir, 'foreground.log'),
    environment: { ...environmentWithoutSettings(), CAIRN_LOG_FILE: '-' },
  });
  onTestFinished(() => orderer.kill());
  await until('the check has ended', () => orderer.output().includes('Every page'), 60_000);
  expect(damagedFiles()).toHaveLength(1);
}, 120_000);
