import { expect, test } from 'vitest';
import { runManyChannels } from './many-channels.ts';

test('fifty channels keep every guarantee during simultaneous elections', {
  timeout: 120_000,
}, () => {
  const { failures, elected } = runManyChannels({ channels: 50, simulatedMs: 20_000, seed: 2 });
  expect(failures).toEqual([]);
  expect(elected).toBeGreaterThan(50);
});

test('a run with many channels is deterministic', () => {
  const digestOf = () => runManyChannels({ channels: 10, simulatedMs: 6_000 }).digest;
  expect(digestOf()).toBe(digestOf());
});
