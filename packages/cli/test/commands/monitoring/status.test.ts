import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { recordingTerminal } from '@cairn/test/support/session';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../src/index.ts';

let nats: TestNatsServer;
beforeAll(async () => {
  nats = await startNatsServer({});
});
afterAll(() => nats?.stop());

/** Watches until something has been printed `times` times, then presses Ctrl-C. */
async function watch(times: number, words: readonly string[]) {
  const { terminal, out } = recordingTerminal();
  const controller = new AbortController();
  const counting = {
    ...terminal,
    print: (line: string) => {
      terminal.print(line);
      if (out.length === times) controller.abort();
    },
  };
  const line = ['status', '--watch', '--server', nats.url, ...words];
  const exitCode = await run(line, { terminal: counting, signal: controller.signal });
  return { exitCode, out };
}

test('status --watch writes a stream of objects to a pipe until Ctrl-C', async () => {
  const { exitCode, out } = await watch(3, ['--json']);
  expect(exitCode).toBe(130);
  expect(out.map((line) => JSON.parse(line))).toEqual(
    Array.from({ length: 3 }, () => ({ nats: nats.url, orderers: [], channels: [] })),
  );
});

test('status --watch timestamps each update if the output is not a terminal', async () => {
  const { out } = await watch(1, []);
  expect(out[0]).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z {2}NATS nats:/);
  expect(out[0]).toContain('No channels found, because no orderer responded');
});
