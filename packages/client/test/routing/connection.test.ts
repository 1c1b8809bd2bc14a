import { expect, test } from 'vitest';
import { Connection } from '../../src/routing/connection.ts';
import { stage } from '../support/scripted-orderer.ts';

test('requests in the same tick are flushed once, and later ones are flushed again', async () => {
  let flushed = 0;
  const { clientBus, time } = stage();
  clientBus.flush = () => void flushed++;
  const connection = new Connection(clientBus, time);
  for (let i = 0; i < 5; i++) connection.flushSoon();
  expect(flushed).toBe(0);
  await Promise.resolve();
  expect(flushed).toBe(1);
  connection.flushSoon();
  await Promise.resolve();
  expect(flushed).toBe(2);
});
