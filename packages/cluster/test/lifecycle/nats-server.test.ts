import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { findNatsServer, natsServerEnvironment } from '../../src/lifecycle/nats-server.ts';

test('NATS_SERVER_BIN takes precedence over PATH', () => {
  const folder = temporaryFolder();
  const program = join(folder, 'nats-server');
  writeFileSync(program, '#!/bin/sh\n');
  chmodSync(program, 0o755);
  expect(findNatsServer({ PATH: folder })).toBe(program);
  expect(findNatsServer({ PATH: '/nonexistent', NATS_SERVER_BIN: program })).toBe(program);
});

test('an invalid NATS_SERVER_BIN is rejected instead of ignored', () => {
  expect(() => findNatsServer({ NATS_SERVER_BIN: '/nonexistent/nats-server' })).toThrow(
    /NATS_SERVER_BIN is set to \/nonexistent\/nats-server/,
  );
});

test('a NATS server collects garbage less often than by default, unless the user sets GOGC', () => {
  expect(natsServerEnvironment({ PATH: '/bin' })).toMatchObject({ PATH: '/bin', GOGC: '1000' });
  expect(natsServerEnvironment({ GOGC: '50' })).toMatchObject({ GOGC: '50' });
});

test.each([
  [1, '1'],
  [2, '1'],
  [8, '2'],
  [16, '4'],
])(
  'on a machine with %i cores, a NATS server is limited to a quarter of them: %s',
  (cores, threads) => {
    expect(natsServerEnvironment({}, cores)).toMatchObject({ GOMAXPROCS: threads });
    expect(natsServerEnvironment({ GOMAXPROCS: '3' }, cores)).toMatchObject({ GOMAXPROCS: '3' });
  },
);
