import { silentLogger } from '@cairn/orderer';
import { InvariantError } from '@cairn/orderer/errors';
import { RaftInvariantError } from '@cairn/raft';
import { StoreError } from '@cairn/store';
import { expect, test } from 'vitest';
import { handlerFailures } from '../src/handler-failures.ts';

function watched() {
  const ended: Error[] = [];
  const logged: (readonly [Readonly<Record<string, unknown>>, string])[] = [];
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const failed = handlerFailures({
    log: { ...silentLogger, error: (fields, message) => logged.push([fields, message]) },
    fatal: (error) => ended.push(error),
    clock,
  });
  return { ended, logged, clock, failed };
}

test('a failed assertion that protects data still stops the process', () => {
  const { ended, logged, failed } = watched();
  const errors = [
    new InvariantError('an entry is written once'),
    new RaftInvariantError('a term never falls'),
    new StoreError('WRITE_FAILED', 'the disk is gone'),
  ];
  for (const error of errors) failed(error);
  expect(ended).toEqual(errors);
  expect(logged).toEqual([]);
});

test('damaged data does not stop the process', () => {
  const { ended, logged, failed } = watched();
  failed(new StoreError('RECORD_DAMAGED', 'block 0 does not match its checksum'));
  expect(ended).toEqual([]);
  expect(logged).toMatchObject([[{ code: 'DATA_DAMAGED' }, expect.stringContaining('block 0')]]);
});

test('a bug is logged with its stack at most once per second, and stops nothing', () => {
  const { ended, logged, clock, failed } = watched();
  for (let count = 0; count < 1_000; count++) failed(new TypeError('x is not a function'));
  clock.nowMs = 1_000;
  failed('a text that was thrown');
  expect(ended).toEqual([]);
  expect(logged.map(([, message]) => message)).toEqual([
    'A message was dropped because its handler failed, which is a bug: x is not a function',
    'A message was dropped because its handler failed, which is a bug: a text that was thrown',
  ]);
  expect(logged[0]![0]).toMatchObject({
    code: 'INTERNAL',
    notLogged: 0,
    stack: expect.stringContaining('handler-failures.test.ts'),
  });
  expect(logged[1]![0]).toMatchObject({ notLogged: 999 });
});
