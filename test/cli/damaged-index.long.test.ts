/**
 * A channel that has lost every member can be recovered from a backup, even if the backup's id
 * index is damaged.
 */
import { readdirSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { openLmdbDisk } from '@cairn/store';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { copyData } from '../support/copy-data.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { anyFreePorts, commandsIn } from './support.ts';

let directory: GuardedDirectory;
let data: string;
let commands: ReturnType<typeof commandsIn>;
const here = (...words: string[]) => commands.here(...words);
const done = (...words: string[]) => commands.done(...words);

const submit = async (): Promise<unknown> => {
  const { block, index } = JSON.parse(
    await done('submit', '-c', 'mychannel', 'x', '--id', 'payment-17', '--json'),
  );
  return { block, index };
};

/** Flips a bit in every record of one table of the id index, and returns how many there are. */
async function flipBits(backup: string, table: string): Promise<number> {
  const disk = await openLmdbDisk({
    directory: backup,
    fatal: (error) => expect.fail(error.message),
  });
  const records = disk
    .range({ from: Uint8Array.of(0x10), to: Uint8Array.of(0x11), limit: 1_000 })
    .filter(({ key }) => key[5] === table.charCodeAt(0));
  for (const { key, value } of records) {
    disk.commit([{ type: 'put', key, value: value.with(10, value[10]! ^ 1) }], () => {});
  }
  await disk.close();
  return records.length;
}

beforeEach(async () => {
  directory = makeGuardedDirectory('cairn-damaged-index-', { hasDetached: true });
  const dir = join(directory.path, '.cairn');
  data = join(dir, 'data', 'orderer1');
  commands = commandsIn(dir);
  await done('up', '--orderers', '1', ...anyFreePorts, '--detach');
}, 120_000);

afterEach(async () => {
  await here('down');
  await directory.remove();
});

async function restoreWithDamagedTable(table: string): Promise<void> {
  const receipt = await submit();
  const backup = join(directory.path, `backup-${table}`);
  // The id reaches the index about a second after its receipt.
  const backUpAndDamage = async (): Promise<number> => {
    rmSync(backup, { recursive: true, force: true });
    copyData(JSON.parse(await done('orderer', 'backup', 'orderer1', '--json')).path, backup);
    return flipBits(backup, table);
  };
  await expect.poll(backUpAndDamage, { timeout: 60_000 }).toBeGreaterThan(0);
  await done('orderer', 'kill', 'orderer1');
  rmSync(data, { recursive: true });
  expect(await done('orderer', 'restore', backup, 'orderer1')).toContain(
    'The id index of mychannel is damaged. The orderer will rebuild it from the blocks.',
  );
  await done('orderer', 'start', 'orderer1');
  await done('recover', '-c', 'mychannel', '--yes');
  const status = () => done('status', '-c', 'mychannel');
  await expect.poll(status, { timeout: 60_000 }).not.toContain('damaged');
  expect(await submit()).toEqual(receipt);
}

test('restore reports a damaged page or manifest, and the rebuilt index is intact and can be converted for release 0.5', async () => {
  for (const table of ['p', 'm']) await restoreWithDamagedTable(table);
  await done('orderer', 'stop', 'orderer1', '--force');
  await done('verify', '--data', data);
  await done('orderer', 'downgrade', data);
  expect(readdirSync(data).filter((name) => name.endsWith('.part'))).toEqual([]);
  await done('verify', '--data', data);
}, 180_000);

test('the only voter keeps its blocks after damage to its Raft state and a recovery', async () => {
  await submit();
  await done('orderer', 'stop', 'orderer1', '--force');
  expect(await flipBits(data, 'S')).toBeGreaterThan(0);
  await commands.startUnready('orderer1');
  await done('recover', '--all', '--yes');
  expect(await done('verify', '-c', 'mychannel')).toContain('mychannel');
}, 90_000);

test('the advice for an only voter with a damaged header leads to a recovery, and damaged blocks fail its start', async () => {
  await submit();
  await done('orderer', 'stop', 'orderer1', '--force');
  const file = await open(join(data, 'data.mdb'), 'r+');
  await file.write(Buffer.alloc(4096), 0, 4096, 0);
  await file.close();
  const outputs = [
    await here('orderer', 'start', 'orderer1'),
    await here('status'),
    await here('recover', '--all', '--yes'),
  ].map(({ stdout, stderr }) => stdout + stderr);
  for (const output of outputs.slice(0, 2))
    expect(output.replace(/\s+/g, ' ')).toContain('Recover a channel with one voter');
  expect(outputs[2]).toContain('cairn verify');
  expect(outputs.join()).not.toMatch(/other (orderer|member)|lost its data/);
  await done('verify', '-c', 'mychannel');
  await done('orderer', 'stop', 'orderer1', '--force');

  expect(await flipBits(data, 'B')).toBeGreaterThan(0);
  expect(await here('orderer', 'start', 'orderer1')).toMatchObject({
    exitCode: 4,
    stderr: expect.stringMatching(/orderer1 is running, but \w+ has stopped.*damaged/s),
  });
  const log = await done('logs', 'orderer1');
  expect(log.slice(log.indexOf('It was kept as'))).toMatch(
    /^It was kept as(?!.*holds no channel)/s,
  );
}, 90_000);
