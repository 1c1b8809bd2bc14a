/** How an import counts its lines, in virtual time. */
import type { ChannelClient, Submission } from '@cairn/client';
import { rejection } from '@cairn/transport';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ImportPlan } from '../src/import-plan.ts';
import { LineRun } from '../src/line-run.ts';

test('a slow reader of the outcomes does not end the import', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const steps = () => [1, 2, 3].map((number) => ({ number, id: `payment-${number}` }));
  const channel = {
    name: 'payments',
    async *submitMany(submissions: AsyncIterable<Submission>) {
      const ids = [];
      for await (const { id } of submissions) ids.push(id);
      for (const id of ids) yield { id, outcome: { status: 200, id, block: 1 } };
    },
  } as unknown as ChannelClient;
  const run = new LineRun({ steps } as unknown as ImportPlan);
  for await (const _ of run.outcomes(channel, 1_000)) vi.advanceTimersByTime(2_000);
  expect(run).toMatchObject({ ordered: 3, unknown: 0 });
});

test('an internal error leaves the outcome of a line unknown', async () => {
  const steps = () => [{ number: 1, id: 'payment-1' }];
  const channel = {
    async *submitMany(submissions: AsyncIterable<Submission>) {
      for await (const { id } of submissions) yield { id, outcome: rejection('INTERNAL') };
    },
  } as unknown as ChannelClient;
  const run = new LineRun({ steps } as unknown as ImportPlan);
  for await (const _ of run.outcomes(channel, 1_000));
  expect(run).toMatchObject({ rejected: 0, unknown: 1, lastError: { code: 'INTERNAL' } });
});
