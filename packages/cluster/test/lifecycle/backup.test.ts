import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test, vi } from 'vitest';
import type { Administration } from '../../src/channels/administration.ts';
import { backUp } from '../../src/lifecycle/backup.ts';

test('an unusable target fails before the orderer is asked for a backup', async () => {
  const file = join(temporaryFolder(), 'file');
  writeFileSync(file, '');
  const request = vi.fn();
  const observer = { signal: new AbortController().signal, onWarning: () => {} };
  const context = { observer, bus: { request } } as unknown as Administration;
  const to = join(file, 'backups');
  const backup = backUp({ orderer: 'orderer1', to, onProgress: () => {} }, context);
  await expect(backup).rejects.toThrow(`Cannot create ${to}`);
  expect(request).not.toHaveBeenCalled();
});
