import { Metrics } from '@cairn/orderer/metrics';
import { expect, test } from 'vitest';
import { createLog } from '../src/log.ts';
import { operationsApp } from '../src/operations.ts';
import { Progress } from '../src/progress.ts';

test('during the data file check, the orderer is live and reports its progress', async () => {
  const log = createLog({ name: 'orderer1', log: { level: 'silent' } });
  const check = new Progress('Checking the data file', log.channelLog(null));
  const state = { check, running: null };
  const app = operationsApp({ ordererName: 'orderer1', state, metrics: new Metrics(), log });
  check.update(25 * 1024 ** 2, 100 * 1024 ** 2);
  expect((await app.request('/livez')).status).toBe(200);
  for (const path of ['/readyz', '/healthz', '/metrics']) {
    expect((await app.request(path)).status, path).toBe(503);
  }
  expect(await (await app.request('/readyz')).json()).toEqual({
    ready: false,
    code: 'NOT_OPEN',
    problem: expect.stringContaining('Checking the data file: 25% of 100 MiB'),
    channels: [],
    check: { doneBytes: 25 * 1024 ** 2, totalBytes: 100 * 1024 ** 2 },
  });
});
