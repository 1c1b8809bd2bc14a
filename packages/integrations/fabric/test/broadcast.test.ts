/** A Broadcast client that sends many transactions and then disconnects. */
import { expect, test } from 'vitest';
import { broadcast } from '../src/adapter/broadcast.ts';
import { Metrics } from '../src/adapter/metrics.ts';

test('a client that disconnects during its first reply does not crash the process', async () => {
  const unhandled: unknown[] = [];
  const note = (error: unknown): void => void unhandled.push(error);
  process.on('unhandledRejection', note);
  async function* messages() {
    for (let sent = 0; sent < 500; sent++) yield Buffer.from('malformed');
    throw new Error('The client is gone.');
  }
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  let answers = 0;
  await broadcast(
    { channels: new Map(), signer: null as never, metrics: await Metrics.create(), log },
    {
      messages: messages(),
      send: async () => {
        answers++;
        await new Promise((resolve) => setTimeout(resolve, 50));
      },
      signal: new AbortController().signal,
      certificateHash: null,
      address: '',
    },
  );
  process.off('unhandledRejection', note);
  expect([answers, unhandled]).toEqual([1, []]);
});
