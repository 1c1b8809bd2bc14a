/** The block store after power failures, kills, short writes and failed syncs. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { canTrace } from '@cairn/test/support/sync-trace';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BlockStore, DamagedBlock, type StoredBlock } from '../src/adapter/block-store.ts';

const ENTRY_BYTES = 64;
const BLOCK_BYTES = 1_000;
const [COPIED, TOTAL] = [3, 9];

/** This function is also the source text of the child process, so it refers to nothing else. */
const blockAt = (number: number, copied: number): StoredBlock => ({
  bytes: Buffer.alloc(1_000, `block ${number} `),
  lastConfig: 0,
  position: number < copied ? null : { block: number, index: 2, previousHash: 'ab'.repeat(32) },
});

function createStore(directory: string) {
  const store = new BlockStore(directory);
  for (let number = 0; number < TOTAL; number++) {
    store.append(blockAt(number, COPIED));
    if (number === COPIED - 1) store.sync();
  }
  store.close();
  const read = (name: string): Buffer => readFileSync(join(directory, name));
  return { blocks: read('blocks'), index: read('index') };
}

/** Reads every block as peers would, and derives the missing ones as the adapter would. */
function recover(directory: string, height: number): void {
  const store = new BlockStore(directory);
  expect(store.height).toBeGreaterThanOrEqual(COPIED);
  for (let number = 0; number < height; number++) {
    try {
      if (number < store.height) store.read(number);
    } catch (error) {
      expect([error instanceof DamagedBlock, number >= COPIED]).toEqual([true, true]);
    }
    if (number === store.height) store.append(blockAt(number, COPIED));
  }
  store.close();
  const again = new BlockStore(directory);
  for (let number = 0; number < height; number++) {
    const { bytes, position } = blockAt(number, COPIED);
    const found = again.read(number);
    expect([found.bytes.equals(bytes), found.position]).toEqual([true, position]);
  }
  again.close();
}

/** After a power failure, an unsynced file can have any length, and zeros in any sectors. */
const afterPowerFailure = (content: Buffer, syncedBytes: number, sectorBytes: number) =>
  fc
    .tuple(
      fc.integer({ min: syncedBytes, max: content.length + 2 * sectorBytes }),
      fc.array(fc.nat(Math.floor((content.length - syncedBytes) / sectorBytes)), { maxLength: 4 }),
    )
    .map(([length, sectors]) => {
      const damaged = Buffer.concat([content], content.length + 2 * sectorBytes);
      for (const start of sectors.map((sector) => syncedBytes + sector * sectorBytes)) {
        damaged.fill(0, start, start + sectorBytes);
      }
      return damaged.subarray(0, length);
    });

test.each(['this release', 'release 0.6'])(
  'a store of %s survives power failures',
  async (release) => {
    const directory = temporaryFolder();
    const { blocks, index } = createStore(directory);
    if (release === 'release 0.6') rmSync(join(directory, 'base-height'));
    const survives = fc.property(
      afterPowerFailure(blocks, COPIED * BLOCK_BYTES, 512),
      afterPowerFailure(index, COPIED * ENTRY_BYTES, ENTRY_BYTES),
      (damagedBlocks, damagedIndex) => {
        writeFileSync(join(directory, 'blocks'), damagedBlocks);
        writeFileSync(join(directory, 'index'), damagedIndex);
        recover(directory, TOTAL);
      },
    );
    await fc.assert(survives, { numRuns: 300 });
  },
);

test.each(['this release', 'release 0.6'])('a store of %s keeps its copied blocks', (release) => {
  const directory = temporaryFolder();
  const { blocks, index } = createStore(directory);
  if (release === 'release 0.6') rmSync(join(directory, 'base-height'));
  for (let entries = 0; entries < COPIED; entries++) {
    writeFileSync(join(directory, 'index'), Buffer.from(index).fill(0, entries * ENTRY_BYTES));
    const store = new BlockStore(directory);
    store.append(blockAt(store.height, COPIED));
    store.close();
    const kept = readFileSync(join(directory, 'blocks')).subarray(0, blocks.length);
    expect(kept.equals(blocks)).toBe(true);
  }
});

/** Appends blocks up to a height with the built store, and prints each new height. */
const writer = (directory: string, height: number): string[] => [
  ...[process.execPath, '--input-type=module', '-e'],
  `import { writeSync } from 'node:fs';
  import { BlockStore } from '${new URL('../dist/adapter/block-store.js', import.meta.url)}';
  const store = new BlockStore(${JSON.stringify(directory)});
  while (store.height < ${height}) {
    store.append((${blockAt})(store.height, ${COPIED}));
    if (store.height === ${COPIED}) store.sync();
    if (store.height >= ${COPIED}) writeSync(1, store.height + '\\n');
  }`,
];

const lastNumberIn = (output: string): number => Number(/(\d+)\n\d*$/.exec(output)?.[1] ?? 0);

test('killing the process loses no appended block', async () => {
  const directory = temporaryFolder();
  let height = 0;
  for (let kill = 0; kill < 10; kill++) {
    const [command = '', ...parameters] = writer(directory, height + 2_000);
    const child = spawn(command, parameters, { stdio: ['ignore', 'pipe', 'inherit'] });
    let output = '';
    child.stdout.on('data', (chunk) => {
      output += chunk;
      child.kill('SIGKILL');
    });
    await once(child, 'close');
    const store = new BlockStore(directory);
    expect(lastNumberIn(output)).toBeGreaterThan(height);
    expect(store.height).toBeGreaterThanOrEqual(lastNumberIn(output));
    height = store.height;
    store.close();
  }
  recover(directory, height + 1);
});

test('a short write is reported, and the store continues afterwards', () => {
  const directory = temporaryFolder();
  const limited = ['-c', 'ulimit -f 20; exec "$@"', 'sh', ...writer(directory, 100)];
  const { stdout, stderr } = spawnSync('/bin/sh', limited, { encoding: 'utf8' });
  expect(stderr).toContain(`Cannot write ${join(directory, 'blocks')}`);
  const store = new BlockStore(directory);
  expect(store.height).toBe(lastNumberIn(stdout));
  store.close();
  recover(directory, 100);
});

test.skipIf(!canTrace)('copied blocks are not reported as stored if their sync fails', () => {
  const directory = temporaryFolder();
  const options = ['-qq', '-o', '/dev/null', '-e', 'inject=fdatasync:error=EIO'];
  const { stdout, stderr } = spawnSync('strace', [...options, ...writer(directory, TOTAL)]);
  expect([`${stdout}`, `${stderr}`]).toEqual(['', expect.stringContaining('Cannot sync')]);
});
