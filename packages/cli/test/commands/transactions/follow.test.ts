import { expect, test } from 'vitest';
import { noteLostConnection } from '../../../src/commands/transactions/follow.ts';

test('following a channel reports when the connection is lost and restored', () => {
  const notes: string[] = [];
  const timers = new Set<() => void>();
  const timePasses = () => {
    for (const fire of timers) fire();
    timers.clear();
  };
  let change: (connected: boolean) => void = () => {};
  noteLostConnection(
    {
      onConnectionChange: (handle) => {
        change = handle;
      },
    },
    { note: (line) => notes.push(line) },
    {
      after: (_, fire) => {
        timers.add(fire);
        return { cancel: () => timers.delete(fire) };
      },
    },
  );
  // A quick server restart is not reported.
  change(false);
  change(true);
  timePasses();
  expect(notes).toEqual([]);

  change(false);
  timePasses();
  change(true);
  expect(notes).toEqual([
    expect.stringMatching(/^No connection to NATS/),
    'Connected to NATS again.',
  ]);
});
