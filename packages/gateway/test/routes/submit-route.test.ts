import { expect, onTestFinished, test } from 'vitest';
import { infoOf, respondOn, serveGateway, subjects } from '../support/served-gateway.ts';

const [channel, channelId, blockHash] = ['mychannel', 'ab'.repeat(32), 'cd'.repeat(32)];
const position = { block: 1, index: 0, blockHash, duplicate: false };
const receipt = { status: 200, channel, channelId, id: 'a', ...position };

/** Returns the response, and the requests that the leader received. */
async function post(route: string, body: string, contentType: string) {
  const { orderers, url, close } = await serveGateway();
  onTestFinished(close);
  const sent: string[] = [];
  respondOn(orderers, subjects.info(channel), () => infoOf(channel, channelId));
  respondOn(orderers, subjects.batch(channel), ({ payload }) => {
    sent.push(Buffer.from(payload).toString());
    return receipt;
  });
  const headers = { 'Content-Type': contentType };
  const response = await fetch(`${url}/${channel}/${route}?id=a`, {
    method: 'POST',
    headers,
    body,
  });
  return { sent, status: response.status, text: await response.text() };
}

test.each([
  ['Blob', new Blob(['pay 5']), 'text/plain;charset=UTF-8'],
  ['Blob', new Blob(['pay 5']), 'application/json'],
  ['Buffer', Buffer.from('pay 5 to alice'), 'text/plain;charset=UTF-8'],
  ['Uint8Array', Uint8Array.of(0, 255, 34), 'application/json'],
])('the raw route rejects a %s that was encoded as JSON (%#)', async (_, bytes, contentType) => {
  const { sent, status, text } = await post('raw-transactions', JSON.stringify(bytes), contentType);
  expect({ sent, status }).toEqual({ sent: [], status: 415 });
  expect(text).toContain('send Content-Type: application/octet-stream');
});

test.each([
  ['raw-transactions', '{}', 'application/octet-stream'],
  ['raw-transactions', '{}', 'Application/Octet-Stream; name=a'],
  ['raw-transactions', '{}\n', 'text/plain'],
  ['raw-transactions', '{"0":5,"to":"alice"}', 'application/json'],
  ['raw-transactions', 'pay 5', 'application/x-www-form-urlencoded'],
  ['transactions', '{}', 'application/json'],
])('%s submits %j as %s unchanged', async (route, body, contentType) => {
  const { sent, status } = await post(route, body, contentType);
  expect(status).toBe(200);
  expect(sent.map((frame) => frame.slice(-body.length))).toEqual([body]);
});
