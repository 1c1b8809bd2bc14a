/** Checks how the collector reads each response of a witness, and when it sends again. */
import { TreeSource } from '@cairn/client/internal';
import { orThrow, parsePolicy } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import {
  type Misbehave,
  type MockWitness,
  policyOf,
  startThreeWitnesses,
} from '@cairn/test/support/mock-witness';
import { ModelChannel, repliesOf, signerOf } from '@cairn/test/support/model-channel';
import { until } from '@cairn/test/support/until';
import { expect, onTestFinished, test } from 'vitest';
import { Collector } from '../src/collector.ts';
import { registrationOf } from '../src/log-key.ts';

const INTERVAL_MS = 10_000;

/** The policy lists the first `count` witnesses. Each `poll` advances the clock by one interval. */
async function setUp(count: number, threshold: number, timeoutMs = 60_000) {
  const channel = new ModelChannel();
  channel.grow(2);
  const logKey = signerOf(99);
  const registration = registrationOf(channel.checkpoint().origin, logKey, INTERVAL_MS);
  const witnesses = await startThreeWitnesses(registration.vkey);
  const text = policyOf(registration.vkey, witnesses.slice(0, count), threshold);
  let nowMs = 0;
  const collector = new Collector({
    ...{ logKey, registration, timeoutMs, intervalMs: INTERVAL_MS },
    directory: temporaryFolder(),
    stem: 'mychannel',
    policy: orThrow(parsePolicy(crypto, text)),
    clock: () => nowMs,
    report: () => {},
  });
  onTestFinished(() => collector.close());
  const poll = (from = channel, afterMs = INTERVAL_MS) => {
    nowMs += afterMs;
    const tree = new TreeSource(crypto, async (path) => repliesOf(from)(path) as Uint8Array);
    return collector.collect(from.checkpoint(), tree);
  };
  const problem = () => collector.health.witnesses[0]!.problem;
  return { channel, witnesses, collector, poll, problem, vkey: registration.vkey };
}

const reply =
  (status: number, body = '', headers = {}): Misbehave =>
  (response) =>
    void response.writeHead(status, headers).end(body);

const oldSizesOf = ({ requests }: MockWitness) => requests.map(({ body }) => body.split('\n')[0]);

test.each<[string, Misbehave, string, string, number?]>([
  ['403', reply(403), 'NOT_REGISTERED', 'register VKEY for 8640 requests'],
  ['404', reply(404), 'NOT_REGISTERED', 'register VKEY'],
  ['500', reply(500), 'BAD_REPLY', 'lists VKEY'],
  ['422', reply(422), 'OTHER_HISTORY', 'different history'],
  ['409 without a size', reply(409), 'OTHER_HISTORY', 'different history'],
  ['409 with a larger size', reply(409, '4\n'), 'WITNESS_AHEAD', 'reports 4 blocks'],
  ['409 to every size', reply(409, '2\n'), 'BAD_REPLY', 'just reported', 2],
  ['a redirect', reply(307, '', { Location: '/w/add-checkpoint' }), 'BAD_REPLY', 'redirects'],
  ['an empty body', reply(200), 'BAD_COSIGNATURE', 'line 2 of the policy'],
  ['a web page', reply(200, '<html>\n'), 'BAD_COSIGNATURE', 'no valid'],
  ['a huge body', reply(200, 'a'.repeat(200_000)), 'BAD_REPLY', '128 KiB'],
  [
    'only an ML-DSA line',
    (response, honest) => void response.end(`${honest()[1]!.split('\n')[0]}\n`),
    'BAD_COSIGNATURE',
    'no valid',
  ],
])('reports a witness that responds with %s', async (_, misbehave, code, text, requests = 1) => {
  const { witnesses, collector, poll, problem, vkey } = await setUp(1, 1);
  witnesses[0].misbehave = misbehave;
  expect(await poll()).toMatchObject({ code: 'NOT_WITNESSED' });
  expect(problem()).toEqual({ code, message: expect.stringContaining(text.replace('VKEY', vkey)) });
  expect(witnesses[0].requests).toHaveLength(requests);
  expect(collector.witnessed).toBeNull();
  witnesses[0].misbehave = null;
  expect([await poll(), problem()]).toEqual([null, null]);
});

test('stops waiting for a response that never ends', async () => {
  const { witnesses, poll, problem } = await setUp(1, 1, 50);
  witnesses[0].misbehave = (response) => void response.write('—');
  await poll();
  expect(problem()).toEqual({ code: 'NO_ANSWER', message: expect.stringContaining('timed out') });
});

test.each([0, Math.floor(Date.now() / 1000) + 86_400])('rejects the time %#', async (timeS) => {
  const { witnesses, poll, problem } = await setUp(1, 1);
  witnesses[0].timeS = () => timeS;
  expect(await poll()).toMatchObject({ code: 'NOT_WITNESSED' });
  expect(problem()?.code).toBe('BAD_COSIGNATURE');
});

test('retries from the size that the witness holds after a lost response', async () => {
  const { channel, witnesses, poll } = await setUp(1, 1);
  witnesses[0].misbehave = (response, honest) => void (honest() && response.destroy());
  await poll();
  witnesses[0].misbehave = null;
  for (const blocks of [4, 1]) {
    channel.grow(blocks);
    expect(await poll()).toBeNull();
  }
  expect(oldSizesOf(witnesses[0])).toEqual(['old 0', 'old 0', 'old 3', 'old 7']);
});

test.each([2, 5])('gets no cosignature for another history of %i data blocks', async (count) => {
  const { collector, poll, problem } = await setUp(1, 1);
  await poll();
  const { witnessed } = collector;
  const other = new ModelChannel();
  other.grow(count, 'another');
  expect(await poll(other)).toMatchObject({ code: 'NOT_WITNESSED' });
  expect(problem()?.code).toBe('OTHER_HISTORY');
  expect(collector.witnessed).toBe(witnessed);
});

test('sends the checkpoint of an idle channel once an hour', async () => {
  const { channel, witnesses, poll } = await setUp(1, 1);
  await poll();
  channel.timeS += 60;
  expect(await poll(channel, 3_599_999)).toBeNull();
  expect(oldSizesOf(witnesses[0])).toEqual(['old 0']);
  await poll(channel, 1);
  expect(oldSizesOf(witnesses[0])).toEqual(['old 0', 'old 3']);
});

test('doubles the time between failed requests, up to five minutes', async () => {
  const { witnesses, poll } = await setUp(1, 1);
  witnesses[0].misbehave = reply(503);
  const polls: number[] = [];
  for (let count = 0; count < 100; count++) {
    await poll();
    if (witnesses[0].requests.length > polls.length) polls.push(count);
  }
  expect(polls).toEqual([0, 1, 2, 5, 12, 27, 57, 87]);
});

test('stops backing off from a witness as soon as the quorum needs it', async () => {
  const { channel, witnesses, poll, problem } = await setUp(2, 1);
  const [a, b] = witnesses;
  a.misbehave = b.misbehave = reply(503);
  for (let count = 0; count < 7; count++) await poll(channel, 300_000);
  [a.misbehave, b.misbehave] = [reply(404), null];
  expect(await poll(channel, 300_000)).toBeNull();
  await until('a is backing off', () => problem()?.code === 'NOT_REGISTERED');
  [a.misbehave, b.misbehave] = [null, reply(503)];
  channel.grow(1);
  expect(await poll()).toMatchObject({ code: 'NOT_WITNESSED' });
  expect(await poll()).toBeNull();
});
