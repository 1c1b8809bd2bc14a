import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { downgradeTo } from '../../src/compat/releases.ts';
import { changeData } from '../../src/open-disk.ts';
import { Ledger } from '../support/index-ledger.ts';
import { NOTHING } from '../support/model.ts';

test('pruned data can be downgraded to release 0.4, but no further', async () => {
  const ledger = new Ledger().add(512, 1);
  const roots = [{ level: 1, index: 0, root: new Uint8Array(32) }];
  const index = { mark: 512, sources: [], roots };
  ledger.store.commit([{ ...NOTHING, channel: ledger.channel, index }], () => {});
  ledger.settle();
  ledger.channel.cut(() => {});
  ledger.settle();
  const all = ledger.disk.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff), limit: 1e9 });
  const directory = temporaryFolder();
  await changeData(directory, () => all.map((record) => ({ type: 'put', ...record })));

  for (const release of ['0.1', '0.2', '0.3'] as const)
    await expect(downgradeTo(directory, release)).rejects.toThrow('old blocks have been pruned');
  expect(await downgradeTo(directory, '0.4')).toBe(true);
});
