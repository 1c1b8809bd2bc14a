import { expect, test } from 'vitest';
import { reportOutages } from '../../../src/commands/transactions/follow.ts';

test('following a channel reports when the connection is lost and restored', () => {
  const notes: string[] = [];
  const timers = new Set<() => void>();
  const timePasses = () => {
    for (const fire of timers) fire();
    timers.clear();
  };
  let change: (connected: boolean) => void = () => {};
  const bus = {
    connected: true,
    problem: 'The login was rejected.',
    onConnectionChange: (handle: typeof change) => {
      change = (connected) => {
        bus.connected = connected;
        handle(connected);
      };
    },
  };
  const outages = reportOutages(
    bus,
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
    expect.stringMatching(/^No connection to NATS. The login was rejected/),
    'Connected again.',
  ]);

  outages.onConnectionChange(false, new Error('The channel has no leader.'));
  timePasses();
  outages.onConnectionChange(true, null);
  expect(notes.slice(2)).toEqual([expect.stringContaining('has no leader'), 'Connected again.']);
});
