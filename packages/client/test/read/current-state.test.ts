/** Tests how long `findState` waits for the newest block, and what it reports if the wait fails. */
import { utf8Decode } from '@cairn/ledger';
import { firstVoters, ModelChannel, signerOf } from '@cairn/test/support/model-channel';
import { subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { CHANNEL } from '../support/sample-channel.ts';
import { serveInfo, stage } from '../support/scripted-orderer.ts';
import { type Script, serve, settled } from '../support/scripted-tree.ts';

const CERTIFIED = 6;
const HEIGHT = 10;

function createChannel(note = ''): ModelChannel {
  const channel = new ModelChannel(firstVoters, CHANNEL, [signerOf(101)]);
  channel.grow(HEIGHT - 1, note);
  return channel;
}

/** Serves a channel whose last blocks are not certified yet. */
function start(leader: string | null = 'orderer1') {
  const world = stage();
  const script: Script = { channel: createChannel(), certified: CERTIFIED };
  /** The changes to the script at the request for the newest block's proof, and at the next one. */
  const changes: Partial<Script>[] = [];
  let isProofRequested = false;
  world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), ({ payload }) => {
    isProofRequested ||= utf8Decode(payload) === `proof ${HEIGHT - 1}`;
    if (isProofRequested) Object.assign(script, changes.shift());
  });
  serve(world, script);
  serveInfo(world, script.channel, () => leader);
  const channel = world.client.channel(CHANNEL);
  const find = async () => {
    const startMs = world.time.monotonicMs();
    const { state, isCurrent } = await channel.findState();
    const elapsedMs = world.time.monotonicMs() - startMs;
    return { isCurrent, elapsedMs, size: (await channel.light({ state })).checkpoint?.size };
  };
  return { script, changes, find: () => settled(world, find()) };
}

test.each([0, 300])(
  'the state covers the newest block with a latency of %i ms',
  async (delayMs) => {
    const { script, changes, find } = start();
    script.delayMs = delayMs;
    changes.push({ certified: HEIGHT });
    expect(await find()).toMatchObject({ isCurrent: true, size: HEIGHT });
  },
);

test.each([
  ['the voters do not sign', 'orderer1'],
  ['there is no leader', null],
])('an earlier state is reported as such if %s', async (_, leader) => {
  const found = await start(leader).find();
  expect(found).toMatchObject({ isCurrent: false, size: CERTIFIED });
  expect(found.elapsedMs).toBeLessThan(2_500);
});

test('an orderer that lacks the newest block does not end the wait', async () => {
  const { changes, find } = start();
  changes.push({ certified: HEIGHT, behind: 1 });
  expect(await find()).toMatchObject({ isCurrent: true, size: HEIGHT });
});

test('a paused orderer does not use up the wait', async () => {
  const { changes, find } = start();
  changes.push({ certified: HEIGHT, hangs: true }, { hangs: false });
  expect(await find()).toMatchObject({ isCurrent: true, size: HEIGHT });
});

test('an outage during the wait does not discard the earlier state', async () => {
  const { changes, find } = start();
  changes.push({ certified: HEIGHT }, { hangs: true });
  expect(await find()).toMatchObject({ isCurrent: false, size: CERTIFIED });
});

test('a fork during the wait is reported', async () => {
  const { changes, find } = start();
  changes.push({ certified: HEIGHT }, { channel: createChannel('other'), certified: CERTIFIED });
  expect(await find()).toMatchObject({ code: 'FORKED' });
});

test('a recovery during the wait gives a state of the new history', async () => {
  const { changes, find } = start();
  const channel = createChannel();
  channel.recover(1);
  changes.push({ certified: HEIGHT }, { channel, certified: channel.size });
  expect(await find()).toMatchObject({ isCurrent: true, size: channel.size });
});
