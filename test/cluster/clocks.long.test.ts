/**
 * Runs orderers whose clocks are wrong by months. Timestamps must be correct while one of three
 * clocks is wrong, and ordering must continue regardless. These tests are skipped without
 * `faketime`.
 */

import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from '@cairn/client';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';

const OFF_MS_MAX = 10_000;
const DAY_MS = 86_400_000;

/** The library that `faketime` preloads, if it is installed. */
const preload = /^LD_PRELOAD=(.+)$/m.exec(
  spawnSync('faketime', ['-f', '+0', 'env'], { encoding: 'utf8', timeout: 30_000 }).stdout ?? '',
)?.[1];

describe.skipIf(!hasProgram('faketime'))('orderers with wrong clocks', () => {
  let cluster: TestCluster;
  let client: Client;

  const clockFile = (name: string) => join(cluster.directory, `${name}.clock`);
  /** Sets an offset such as `+400d`, which a running process picks up within a second. */
  const setClock = (name: string, ahead: string) => writeFileSync(clockFile(name), `${ahead}\n`);

  async function start(): Promise<void> {
    cluster = await makeCluster({ orderers: 3 });
    await cluster.startNats();
    await Promise.all(
      cluster.names.map((name) => {
        setClock(name, '+0');
        return cluster.start(name, {
          LD_PRELOAD: preload!,
          FAKETIME_TIMESTAMP_FILE: clockFile(name),
          FAKETIME_CACHE_DURATION: '1',
          FAKETIME_DONT_FAKE_MONOTONIC: '1',
        });
      }),
    );
    await cluster.found();
    client = await cluster.sdk();
  }

  /** Submits a transaction, and returns how far its block's timestamp is from the true time. */
  async function offMs(): Promise<number> {
    const channel = client.channel('mychannel');
    const receipt = await channel.submit('one more');
    const { timestampMs } = await channel.block(receipt.block);
    return timestampMs - Date.now();
  }

  /** Waits until the orderer reports this offset for its own clock. */
  const untilClockIs = (name: string, aheadMs: number) =>
    until(`the clock of ${name} is ${aheadMs} ms ahead`, async () => {
      const offsets = await cluster.metricOfAll(
        'cairn_ledger_clock_offset_seconds{channel="mychannel"}',
      );
      return Math.abs(offsets.get(name)! * 1_000 - aheadMs) < OFF_MS_MAX;
    });

  const status = async () =>
    JSON.parse((await cairnHere(['status', '--json', '--dir', cluster.directory])).stdout)
      .channels[0];

  describe('in a minority', () => {
    beforeAll(start);
    afterAll(() => cluster?.close());

    test.each([
      ['the leader', '+400d', 400],
      ['the leader', '-400d', -400],
      ['a follower', '+400d', 400],
      ['a follower', '-400d', -400],
    ])(
      'keep timestamps within 10 s if one of three (%s) is off by %s',
      async (who, ahead, days) => {
        const { leader } = await cluster.settled();
        const name = who === 'the leader' ? leader : cluster.names.find((each) => each !== leader)!;
        setClock(name, ahead);
        for (let block = 0; block < 20; block++) {
          expect(Math.abs(await offMs())).toBeLessThan(OFF_MS_MAX);
        }
        await untilClockIs(name, days * DAY_MS);
        expect(Math.abs(await offMs())).toBeLessThan(OFF_MS_MAX);
        const { problems } = await status();
        expect(problems).toMatchObject([
          {
            code: 'CLOCK_OFF',
            message: expect.stringContaining(`The clock of ${name} is 400 days`),
          },
        ]);
        setClock(name, '+0');
        await untilClockIs(name, 0);
        expect(Math.abs(await offMs())).toBeLessThan(OFF_MS_MAX);
      },
    );
  });

  test('continue ordering if two of three are ahead, and status reports the offset', async () => {
    // Timestamps never go back, so no other test can use this cluster.
    onTestFinished(() => cluster?.close());
    await start();
    for (const name of cluster.names.slice(0, 2)) setClock(name, '+400d');
    await until('a block is dated ahead', async () => (await offMs()) > 399 * DAY_MS);
    const codes = async () =>
      (await status()).problems.map(({ code }: { readonly code: string }) => code);
    expect(await codes()).toEqual(['TIME_AHEAD', 'CLOCK_OFF', 'CLOCK_OFF']);
    for (const name of cluster.names) setClock(name, '+0');
    // A member's report of the skew can reach the leader after the clocks were corrected.
    await until('only the timestamps are ahead', async () => `${await codes()}` === 'TIME_AHEAD');
    expect(await offMs()).toBeGreaterThan(399 * DAY_MS);
    const doctor = await cairnHere(['doctor', '--dir', cluster.directory]);
    expect(doctor.stdout).toContain('The timestamps of mychannel are 400 days ahead');
  });
});
