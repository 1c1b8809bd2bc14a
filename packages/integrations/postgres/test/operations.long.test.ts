/** What `cairn postgres --operations-port` reports to Prometheus and probes during failures. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GuardedProcess } from '@cairn/test/support/guarded-process';
import { parseMetrics } from '@cairn/test/support/metrics';
import { findPostgres } from '@cairn/test/support/postgres-server';
import { hasProgram } from '@cairn/test/support/programs';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { blocksBehind, type TablesStatus } from '../src/index.ts';
import { Setting } from './support/setting.ts';

const hasPkill = hasProgram('pkill');

describe.skipIf(findPostgres() === null)('the operations listener', () => {
  let setting: Setting;
  let command: GuardedProcess;
  let url = '';

  beforeAll(async () => {
    setting = await Setting.start();
    const words = ['--operations-port', '0', '--json'];
    // With this timeout, a frozen server stalls a new connection just like an existing one.
    const database = `${setting.server.address()}?connect_timeout=120`;
    command = await setting.startCommand(database, 'operations.log', ...words);
    const log = join(setting.cluster.directory, 'operations.log');
    const address = /http:[^"]+(?=\/metrics)/;
    await until('it listens', () => address.test(readFileSync(log, 'utf8')));
    [url = ''] = address.exec(readFileSync(log, 'utf8')) ?? [];
  });
  afterAll(async () => {
    command?.signal('SIGKILL');
    await setting?.close();
  });

  const requested = async (path: string): Promise<readonly [number, string]> => {
    const response = await fetch(`${url}${path}`);
    return [response.status, await response.text()];
  };
  const values = async (): Promise<Record<string, number>> => {
    const samples = parseMetrics((await requested('/metrics'))[1]);
    return Object.fromEntries(
      ['working', 'lag_blocks', 'waiting_rows', 'refused_rows'].flatMap((name) => {
        const value = samples.get(`cairn_postgres_${name}{channel="mychannel"}`);
        return value === undefined ? [] : [[name, value]];
      }),
    );
  };
  const untilTold = (expected: Record<string, number>): Promise<unknown> =>
    expect.poll(values, { timeout: 60_000 }).toEqual(expected);

  test("reports the tables' progress, and is ready while they are being updated", async () => {
    await untilTold({ working: 1, lag_blocks: 0, waiting_rows: 0, refused_rows: 0 });
    expect(await requested('/readyz')).toEqual([
      200,
      '{"ready":true,"channels":[{"channel":"mychannel","problem":null}]}',
    ]);
    expect((await requested('/livez'))[0]).toBe(200);
    expect((await requested('/other'))[0]).toBe(404);
    expect((await fetch(`${url}/metrics`, { method: 'POST' })).status).toBe(405);
  });

  test('reports how many rows are waiting while the orderers are down', async () => {
    const { cluster, server } = setting;
    await cluster.kill('orderer1');
    server.sql(`INSERT INTO cairn.outbox (id, payload) VALUES ('waits', 'x'), ('too', 'y')`);
    await untilTold({ working: 0, waiting_rows: 2, refused_rows: 0 });
    expect((await requested('/readyz'))[0]).toBe(503);
    await cluster.start('orderer1');
    await untilTold({ working: 1, lag_blocks: 0, waiting_rows: 0, refused_rows: 0 });
  });

  test('reports a failure and its cause while the database is down', async () => {
    await setting.server.kill();
    await untilTold({ working: 0 });
    const [status, text] = await requested('/readyz');
    expect([status, text]).toEqual([
      503,
      expect.stringContaining('Cannot connect to the database'),
    ]);
    await setting.server.start();
    await untilTold({ working: 1, lag_blocks: 0, waiting_rows: 0, refused_rows: 0 });
  });

  test('tables with blocks that the channel has lost are not reported as complete', async () => {
    const client = await setting.cluster.sdk();
    const { channel, channelId, height } = await client.info('mychannel');
    const status = { channel, channelId, height: height + 1 } as TablesStatus;
    expect(await blocksBehind(status, client)).toBeNull();
  });

  test.skipIf(!hasPkill)('is not ready, but stops promptly, if the database hangs', async () => {
    const { server } = setting;
    onTestFinished(() => {
      server.signalPostmaster('SIGCONT');
      server.signalBackends('SIGCONT');
    });
    // The status query opens a new connection if other tasks have taken the existing ones.
    server.signalPostmaster('SIGSTOP');
    server.signalBackends('SIGSTOP');
    const readiness = async () => (await requested('/readyz'))[1];
    await expect.poll(readiness, { timeout: 60_000 }).toContain('does not respond');
    // The queries on the paused connections remain, and the command must interrupt them.
    server.signalPostmaster('SIGCONT');
    command.signal('SIGTERM');
    await command.ended;
  });
});
