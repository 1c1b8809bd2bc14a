/** Calls to an adapter that serves no channel. */
import { expect, test } from 'vitest';
import { broadcast } from '../src/adapter/broadcast.ts';
import { deliver } from '../src/adapter/deliver.ts';
import { Metrics } from '../src/adapter/metrics.ts';
import { statuses } from '../src/adapter/requests.ts';
import { signEnvelope } from '../src/envelopes.ts';
import { broadcastResponse, deliverResponse } from '../src/messages.ts';

test('a client that disconnects during its first reply does not crash the process', async () => {
  const unhandled: unknown[] = [];
  const note = (error: unknown): void => void unhandled.push(error);
  process.on('unhandledRejection', note);
  async function* messages() {
    for (let sent = 0; sent < 500; sent++) yield Buffer.from('malformed');
    throw new Error('The client is gone.');
  }
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  let responses = 0;
  await broadcast(
    {
      channels: new Map(),
      lost: new Map(),
      signer: null as never,
      metrics: await Metrics.create(),
      log,
    },
    {
      messages: messages(),
      send: async () => {
        responses++;
        await new Promise((resolve) => setTimeout(resolve, 50));
      },
      signal: new AbortController().signal,
      certificateHash: null,
      address: '',
    },
  );
  process.off('unhandledRejection', note);
  expect([responses, unhandled]).toEqual([1, []]);
});

test.each([
  ['Broadcast', broadcast, broadcastResponse],
  ['Deliver', deliver, deliverResponse],
])('%s reports a channel that could not be resumed as unavailable', async (_, serve, response) => {
  const bytes = Buffer.from('unchecked');
  const signer = { creator: bytes, nonce: () => bytes, sign: () => bytes };
  async function* messages() {
    yield signEnvelope(signer, { channelId: 'payments' }, bytes);
  }
  const lost = new Map([['payments', 'Block 0 is damaged.']]);
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  const sent: number[] = [];
  await serve(
    {
      channels: new Map(),
      lost,
      signer,
      needsCertificates: false,
      metrics: await Metrics.create(),
      log,
    },
    {
      messages: messages(),
      send: async (message) => void sent.push(response.read(message).status),
      signal: new AbortController().signal,
      certificateHash: null,
      address: '',
    },
  );
  expect(sent).toEqual([statuses.SERVICE_UNAVAILABLE]);
});
