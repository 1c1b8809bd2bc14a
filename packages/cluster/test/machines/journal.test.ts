import { expect, test } from 'vitest';
import { findFailureReason } from '../../src/machines/journal.ts';

const printed = (run: string | undefined, ...lines: (string | number[])[]) =>
  lines.map((MESSAGE) => ({ MESSAGE, _PID: '77', _SYSTEMD_INVOCATION_ID: run }));
const systemd = (run: string, MESSAGE: string) => ({ MESSAGE, _PID: '1', INVOCATION_ID: run });
const started = (run: string) => [systemd(run, 'Started the unit.')];
const failed = (run: string) => [
  systemd(run, 'Main process exited, code=exited, status=1/FAILURE'),
  { ...systemd(run, "Failed with result 'exit-code'."), UNIT_RESULT: 'exit-code' },
  systemd(run, 'Scheduled restart job, restart counter is at 1.'),
  systemd(run, 'Stopped the unit.'),
];
const reasonOf = (...entries: object[][]) =>
  findFailureReason(
    entries
      .flat()
      .map((entry) => JSON.stringify(entry))
      .join('\n'),
  );

test("NATS's own error is found while systemd is already retrying", () => {
  const output = printed(
    'a',
    '[77] 2027/01/04 19:00:00.000001 [INF] Starting nats-server',
    '[77] 2027/01/04 19:00:00.000002 [FTL] Error listening on port: address already in use',
  );
  expect(reasonOf(started('a'), output, failed('a'), started('b'))).toBe(
    'Error listening on port: address already in use.',
  );
});

test('an exception is reported without its source line and its stack trace', () => {
  const output = printed(
    undefined,
    ...['file:///opt/cairn/main.js:1', 'load("lmdb");', '^', ''],
    "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'lmdb'",
    ...['    at resolve (node:internal/modules:1:1) {', "  code: 'ERR_MODULE_NOT_FOUND'", '}'],
    'Node.js v24.1.0',
  );
  expect(reasonOf(started('a'), output, failed('a'))).toBe(
    "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'lmdb'.",
  );
});

test("an orderer's errors are reported without its routine log or control characters", () => {
  const lines = ['{"level":30,"msg":"opening"}', '{"level":60,"msg":"The disk has failed"}'];
  const output = printed('a', ...lines, [...Buffer.from('Replace\x07 it.')]);
  expect(reasonOf(started('a'), output, failed('a'))).toBe('The disk has failed. Replace it.');
});

test('a run without output is not blamed on an earlier error', () => {
  const earlier = [...started('a'), ...printed('a', 'An old mistake.'), ...failed('a')];
  const reason = reasonOf(earlier, started('b'), failed('b'));
  expect(reason).toContain('status=1/FAILURE');
  expect(reason).not.toContain('old mistake');
});
