/** The console and its live event stream. */
import { utf8 } from '@cairn/ledger';
import { afterEach, expect, test } from 'vitest';
import {
  infoOf,
  respondOn,
  type ServedGateway,
  serveGateway,
  subjects,
} from '../support/served-gateway.ts';

let served: ServedGateway;
afterEach(() => served.close());

const state = {
  atMs: 5,
  role: 'leader',
  term: 2,
  leader: 'orderer1',
  height: 7,
  fill: { transactions: 1, transactionsMax: 2, bytes: 3, bytesMax: 4, waitedMs: 5, timeoutMs: 6 },
  steps: [{ atMs: 4, term: 2, what: 'asked', to: 'orderer2', isPreVote: false }],
};

test("viewers receive the orderers' events, except malformed ones", async () => {
  served = await serveGateway();
  const { orderers, url } = served;
  respondOn(orderers, subjects.info('mychannel'), () => infoOf('mychannel', 'ab'.repeat(32)));
  const show = (orderer: string, text: string) =>
    orderers.publish(subjects.state('mychannel', orderer), utf8(text));
  orderers.subscribe(subjects.watch('mychannel'), () => {
    for (const text of ['', '{', '[]', '{"role":"king"}', 'x'.repeat(100_000)]) show('bad', text);
    show('bad', JSON.stringify({ ...state, leader: 'x'.repeat(1_000) }));
    show('orderer1', JSON.stringify(state));
  });
  const { body } = await fetch(`${url}/mychannel/live`);
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  while (!text.includes('event: fill')) {
    const { value } = await reader.read();
    if (value === undefined) throw new Error(`The stream has ended after ${text}`);
    text += value;
  }
  await reader.cancel();
  expect(text).not.toContain('"bad"');
  expect(text).toContain('event: vote\ndata: {"orderer":"orderer1","steps":[{"atMs":4,');
  expect(text).toContain('event: role\ndata: {"orderer":"orderer1","atMs":5,"role":"leader"');
});

test('a viewer can start watching while the channel has no leader', async () => {
  served = await serveGateway();
  const info = { ...infoOf('mychannel', 'ab'.repeat(32)), leader: null, state: 'follower' };
  respondOn(served.orderers, subjects.info('mychannel'), () => info);
  const { status, body } = await fetch(`${served.url}/mychannel/live`);
  await body!.cancel();
  expect(status).toBe(200);
});

test('polling viewers get a finite response with the newest states', async () => {
  served = await serveGateway();
  const { orderers, url } = served;
  respondOn(orderers, subjects.info('mychannel'), () => infoOf('mychannel', 'ab'.repeat(32)));
  let atMs = 5;
  const show = () =>
    orderers.publish(
      subjects.state('mychannel', 'orderer1'),
      utf8(JSON.stringify({ ...state, atMs: atMs++ })),
    );
  orderers.subscribe(subjects.watch('mychannel'), show);
  const query = async () => (await fetch(`${url}/mychannel/live?once=true`)).text();
  const first = await query();
  expect(first.match(/^event: \w+/gm)).toEqual(['event: vote', 'event: role', 'event: fill']);
  expect(first).toMatch(/"orderer":"orderer1","atMs":5,.*"ageMs":\d+}/);
  show();
  const second = await query();
  // The response includes both elections, so that viewers miss no election. Of the states, it
  // includes only the newest.
  expect(second.match(/"atMs":[56]}\n/g)).toHaveLength(2);
  expect(second.match(/^event: role\n.*/gm)).toHaveLength(1);
  expect(second).toContain('"orderer":"orderer1","atMs":6,"role"');
  expect((await fetch(`${url}/mychannel/live?once=maybe`)).status).toBe(400);
});

test('browsers get the console, and other clients get the list of routes', async () => {
  served = await serveGateway();
  const origin = new URL(served.url).origin;
  const get = (path: string, Accept: string) =>
    fetch(new URL(path, origin), { headers: { Accept } });
  const page = await get('/', 'text/html,*/*;q=0.8');
  expect(page.headers.get('Content-Security-Policy')).toMatch(
    /^default-src 'none'; script-src 'self';/,
  );
  const script = /src="([^"]+)"/.exec(await page.text())![1]!;
  const part = await get(script, '*/*');
  expect(part.headers.get('Cache-Control')).toContain('immutable');
  expect((await get('/channels/a/blocks/1', 'text/html')).status).toBe(200);
  expect(await (await get('/', '*/*')).text()).toContain('/v1/channels/{channel}/live');
  expect((await get('/channels/a', 'application/json')).status).toBe(404);
  expect((await get('/console/__proto__', '*/*')).status).toBe(404);
  expect((await get('/v1/local', '*/*')).status, 'only in a local cluster').toBe(404);
});
