import { type CairnError, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import type { ChannelClient } from '../../src/index.ts';
import { CHANNEL, sampleChannel } from '../support/sample-channel.ts';
import { serveDeliver } from '../support/scripted-deliver.ts';
import { serveFetch, serveInfo, stage } from '../support/scripted-orderer.ts';

/** A channel of three blocks, whose orderer stays silent about later blocks, as a real one does. */
function start() {
  const world = stage();
  const ledger = sampleChannel();
  ledger.addData(['one']);
  ledger.addData(['two']);
  const state = { leader: 'orderer1' as string | null, served: ledger.blocks.slice() };
  const info = serveInfo(world, ledger, () => state.leader);
  serveDeliver(world, { blocks: state.served });
  /** Returns the call's error if it has failed within the time. */
  const errorWithin = async (durationMs: number, call: Promise<unknown>) => {
    let error: CairnError | undefined;
    call.catch((thrown) => {
      error = thrown;
    });
    await world.time.pass(durationMs);
    return error;
  };
  return { world, ledger, state, info, errorWithin, channel: world.client.channel(CHANNEL) };
}

async function readAll(blocks: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of blocks);
}

type Wait = (channel: ChannelClient, timeoutMs: number) => Promise<unknown>;

const waits: Record<string, Wait> = {
  'a range': (channel, stallTimeoutMs) => readAll(channel.blocks({ to: 49, stallTimeoutMs })),
  'a range that starts at the height': (channel, stallTimeoutMs) =>
    readAll(channel.blocks({ from: 3, to: 3, stallTimeoutMs })),
  'a time range': (channel, stallTimeoutMs) =>
    readAll(channel.blocks({ since: 0, to: 49, stallTimeoutMs })),
  block: (channel, timeoutMs) => channel.block(3, { timeoutMs, waitMs: 5_000 }),
  'a proof': (channel, timeoutMs) => channel.readTree('proof 3', { timeoutMs, waitMs: 5_000 }),
};

describe.each(Object.entries(waits))('%s past the end', (name, wait) => {
  function startWaiting(timeoutMs: number) {
    const started = start();
    const { world, ledger, channel } = started;
    if (name.includes('range')) serveFetch(world, ledger);
    else world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), () => {});
    return { ...started, call: wait(channel, timeoutMs) };
  }

  test.each([300, 1_500])('reports the height after its timeout of %i ms', async (timeoutMs) => {
    const { errorWithin, call } = startWaiting(timeoutMs);
    expect(await errorWithin(timeoutMs - 1, call)).toBeUndefined();
    const error = await errorWithin(1, call);
    expect(error).toMatchObject({
      code: 'NO_ANSWER',
      retryable: true,
      refusal: { error: { height: 3 } },
    });
    expect(error?.message).toContain(
      `block 3 of ${CHANNEL}, which does not exist yet: the height is 3`,
    );
    expect(error?.message).not.toMatch(/orderer|cairn status/);
  });

  test.each(['is silent', 'has no leader', 'has the block'])(
    'states no height if the channel %s',
    async (fault) => {
      const { world, ledger, state, info, errorWithin, call } = startWaiting(1_500);
      await errorWithin(100, call);
      if (fault === 'is silent') {
        info.close();
        world.ordererBus.subscribe(subjectsOf().info(CHANNEL), () => {});
      } else if (fault === 'has no leader') state.leader = null;
      else ledger.addData(['three']);
      const error = await errorWithin(1_400, call);
      expect(error?.code).toBe('NO_ANSWER');
      expect(error?.message).toMatch(/^No (block|reply) arrived/);
      expect(error?.refusal.error.height).toBeUndefined();
    },
  );
});

test('a range reports the height after heartbeats have filled the default timeout', async () => {
  const { world, ledger, channel, errorWithin } = start();
  serveFetch(world, ledger);
  const error = await errorWithin(33_000, readAll(channel.blocks({ to: 49 })));
  expect(error?.refusal.error.height).toBe(3);
});
