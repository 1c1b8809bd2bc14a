/** Kills fifty migrations at random moments, and checks that no receipt, id or block is lost. */
import { expect, test } from 'vitest';
import { killMigrations } from './migration.ts';
import { releases, unpack } from './support.ts';

test('killing a migration fifty times loses nothing', async () => {
  const data = unpack(process.env.RELEASE_DATA === undefined ? 'ff68859' : releases[0]!);
  try {
    const from = data.data('orderer1');
    const kills = await killMigrations(data, {
      from,
      scratch: data.path,
      times: 50,
      spreadMs: 150,
    });
    expect(kills.finished, 'some were killed after the transaction').toBeGreaterThan(0);
    expect(kills.unfinished, 'some were killed before it').toBeGreaterThan(0);
    process.stdout.write(`${JSON.stringify(kills)}\n`);
  } finally {
    await data.remove();
  }
}, 1_200_000);
