import { headerNames, rejection } from '@cairn/transport';
import { expect, onTestFinished, test } from 'vitest';
import { infoOf, respondOn, serveGateway, subjects } from '../support/served-gateway.ts';

const [channel, channelId, blockHash] = ['mychannel', 'ab'.repeat(32), 'cd'.repeat(32)];
const position = { block: 1, index: 0, blockHash, duplicate: false };
const receipt = { status: 200, channel, channelId, ...position };

/** Posts two transactions that do not fit in one frame. Returns the ids that the leader received. */
async function post(reply: (attempt: number) => object) {
  const { orderers, url, close } = await serveGateway();
  onTestFinished(close);
  const sent: string[] = [];
  respondOn(orderers, subjects.info(channel), () => infoOf(channel, channelId));
  // Each payload repeats its id, so the last byte of a frame identifies the transaction.
  respondOn(orderers, subjects.batch(channel), ({ payload }) => {
    const id = String.fromCharCode(payload.at(-1)!);
    return { id, ...reply(sent.push(id)) };
  });
  const transactions = ['a', 'b'].map((id) => ({ id, text: id.repeat(300_000) }));
  const response = await fetch(`${url}/${channel}/batches`, {
    method: 'POST',
    headers: { [headerNames.timeoutMs]: '60000' },
    body: JSON.stringify({ transactions }),
  });
  return { sent, status: response.status, body: await response.json() };
}

test('a transaction is not sent while an earlier one is being retried', async () => {
  const { sent, body } = await post((attempt) =>
    attempt === 1 ? rejection('NOT_LEADER', { retryAfterMs: 1 }) : receipt,
  );
  expect(sent).toEqual(['a', 'a', 'b']);
  expect(body).toMatchObject({ outcomes: [{ status: 200 }, { status: 200 }] });
});

test('a transaction that is held back has an unknown outcome', async () => {
  const { sent, body } = await post(() => rejection('NOT_SIGNED'));
  expect(sent).toEqual(['a']);
  const heldBack = { id: 'b', error: { code: 'OUTCOME_UNKNOWN', cause: 'NOT_SIGNED' } };
  expect(body).toMatchObject({ outcomes: [{ id: 'a', status: 401 }, heldBack] });
});
