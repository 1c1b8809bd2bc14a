/** A channel as a transparency log over HTTP: URLs, content types and caching. */
import { utf8, utf8Decode } from '@cairn/ledger';
import { headerNames, rejection } from '@cairn/transport';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  infoOf,
  respondOn,
  type ServedGateway,
  serveGateway,
  subjects,
} from '../support/served-gateway.ts';

const channel = 'mychannel';
const channelId = 'ab'.repeat(32);
const requested: string[] = [];

let served: ServedGateway;
beforeEach(async () => {
  requested.length = 0;
  served = await serveGateway();
  const { orderers } = served;
  respondOn(orderers, subjects.info(channel), () => infoOf(channel, channelId));
  orderers.subscribe(subjects.fetch(channel), (message) => {
    const request = utf8Decode(message.payload)!;
    requested.push(`${request}, for ${message.header(headerNames.channelId)?.slice(0, 2)}`);
    const response = rejection('BAD_NUMBER', { channel, channelId });
    const isBad = request === 'tile/0/7';
    const payload = isBad ? utf8(JSON.stringify(response)) : utf8(`answer to ${request}`);
    const headers = isBad ? { headers: { [headerNames.errorCode]: '400' } } : {};
    orderers.publish(message.reply!, payload, headers);
  });
});
afterEach(() => served.close());

async function get(path: string, headers: Record<string, string> = {}) {
  const response = await fetch(`${served.url}/${channel}${path}`, { headers });
  const { status } = response;
  const [type, caching] = ['Content-Type', 'Cache-Control'].map((name) =>
    response.headers.get(name),
  );
  return { status, type, caching, text: await response.text(), headers: response.headers };
}

test('checkpoints are text cached for a second; tiles are bytes revalidated by ETag', async () => {
  expect(await get(`/log/${channelId}/checkpoint`)).toMatchObject({
    status: 200,
    type: 'text/plain; charset=utf-8',
    caching: 'public, max-age=1',
    text: 'answer to checkpoint',
  });
  expect(await get(`/log/${channelId}/update/17`)).toMatchObject({ text: 'answer to update 17' });
  expect(await get(`/log/${channelId}/handover/3`)).toMatchObject({ text: 'answer to handover 3' });
  expect(await get(`/log/${channelId}/proof/4`)).toMatchObject({ text: 'answer to proof 4' });
  for (const tile of ['tile/0/x001/234', 'tile/entries/000.p/17']) {
    const found = await get(`/log/${channelId}/${tile}`);
    expect(found).toMatchObject({
      status: 200,
      type: 'application/octet-stream',
      text: `answer to ${tile}`,
      caching: 'no-cache',
    });
    const tag = found.headers.get('ETag')!;
    const again = await get(`/log/${channelId}/${tile}`, { 'If-None-Match': tag });
    expect([again.status, again.text]).toEqual([304, '']);
  }
  const personal = await get(`/log/${channelId}/checkpoint`, { Cookie: 'a=b' });
  expect(personal.caching).toBe('private, max-age=1');
  expect(new Set(requested.map((each) => each.slice(-2)))).toEqual(new Set(['ab']));
});

test("a URL with another ledger's id is not found, and errors are not cached", async () => {
  const other = await get(`/log/${'ef'.repeat(32)}/checkpoint`);
  expect([other.status, JSON.parse(other.text).error.code]).toEqual([404, 'CHANNEL_NOT_FOUND']);
  const bad = await get(`/log/${channelId}/tile/0/7`);
  expect([bad.status, bad.caching]).toEqual([400, 'no-store']);
  expect((await get('/log/7/checkpoint')).status).toBe(400);
});

test("a transaction's proof is a file, looked up by id", async () => {
  respondOn(served.orderers, subjects.transaction(channel), ({ payload }) => {
    const id = utf8Decode(payload)!;
    const known = { state: 'committed', block: 4, index: 2, blockHash: 'cd'.repeat(32) };
    const position = id.startsWith('order/') ? known : { state: 'unknown' };
    return { status: 200, channel, channelId, id, height: 5, ...position };
  });
  const proof = await get('/transactions/order/17/proof');
  expect(proof).toMatchObject({ status: 200, text: 'answer to proof 4 2', caching: 'no-store' });
  expect(proof.headers.get('Content-Disposition')).toContain('"mychannel-4-2.tlog-proof"');
  expect((await get('/transactions/nothing/proof')).status).toBe(404);
  expect(await get('/proof?id=order%2F17')).toMatchObject({ text: 'answer to proof 4 2' });
  const state = await get('/transactions/order/17');
  expect(JSON.parse(state.text)).toMatchObject({ id: 'order/17', block: 4 });
  const alike = await get('/transactions/order%2F17%2Fproof');
  expect(JSON.parse(alike.text)).toMatchObject({ id: 'order/17/proof', block: 4 });
});
