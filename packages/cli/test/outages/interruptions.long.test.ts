/** A command that is killed at any step and then repeated succeeds, and only in the end state. */
import { nextNodes } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { changes, variants } from './changes.ts';
import type { Row } from './commands.ts';
import { Deployment } from './deployment.ts';
import { enterState } from './states.ts';
import { COMMAND, CommandKilled } from './virtual-host.ts';

/** Returns false if the command ended before it reached the step. It is repeated in either case. */
async function killAndRepeat(row: Row, step: number, restarts: boolean): Promise<boolean> {
  const it = await Deployment.start(row.layout ?? 'oneOwner');
  const { host, names } = it;
  await enterState(it, 'healthy', row.prepare);
  // The orderers are slow, so the repeated command finds their work unfinished.
  host.delayMs = (...ends) => (ends.includes(COMMAND) ? 1 : 100);
  host.killCommandAt(step);
  const first = await it.run(row.line, 'acme', row.environment).catch((error: unknown) => {
    if (error instanceof CommandKilled) return null;
    throw error;
  });
  for (const name of restarts ? [names.first, names.spare] : []) {
    host.kill(name);
    it.startOrderer(name);
  }
  const { exitCode, text } = await it.run(row.line, 'acme', row.environment);
  const context = `after step ${step}: ${text}`;
  expect(exitCode, context).toBe(0);
  expect(row.isDone(it, text), context).toBe(true);
  if (!row.deletesLedger)
    expect(
      nextNodes(it.config, () => true),
      context,
    ).toBeNull();
  return first === null;
}

describe.each([
  ['immediately', false],
  ['after a restart of the leader and the newcomer', true],
])('repeated %s:', (_, restarts) => {
  // A rotation of all keys repeats the steps of one rotation, and has its own test for resuming.
  const cases = [...changes, ...variants].filter(([name]) => name !== 'orderer rotate-key --all');
  test.each(cases)('%s', { timeout: 400_000 }, async (_, row) => {
    let step = 0;
    while (await killAndRepeat(row, step, restarts)) step++;
    expect(step).toBeGreaterThan(1);
  });
});
