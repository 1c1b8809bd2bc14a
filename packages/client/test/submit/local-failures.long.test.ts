/** A failure inside the client is never reported as a fact about the ledger, and states its reason. */
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { CairnError, type ChannelClient, isReceipt, type Submitted } from '../../src/index.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { type Stage, serveBatch, serveOthers, stage } from '../support/scripted-orderer.ts';
import { submit } from '../support/submitting.ts';

type Call = (channel: ChannelClient) => Promise<unknown>;

const author = nodeCrypto.createSigner(new Uint8Array(32));
const payload = JSON.stringify({ eventId: 'a', text: 'x'.repeat(250_000) });
const items = ['a', 'b', 'c'].map((id) => ({ id, payload }));

async function throwLast(results: AsyncIterable<Submitted>): Promise<void> {
  let last!: Submitted;
  for await (const result of results) last = result;
  if (!isReceipt(last.outcome)) throw new CairnError(last.outcome);
}

const chosen: Record<string, Call> = {
  submit: (channel) => channel.submit(payload, { id: 'a' }),
  submitAtomic: (channel) => channel.submitAtomic(items.slice(0, 1)),
  'submitMany of an array': (channel) => throwLast(channel.submitMany(items)),
  'submitMany of an iterator': (channel) => throwLast(channel.submitMany(items.values())),
  'ordered submitMany': (channel) =>
    throwLast(channel.submitMany(items.slice(1), { ordered: true })),
  'a first append': (channel) => channel.key('k').append(payload, { after: 0 }),
};
const generated: Record<string, Call> = {
  submit: (channel) => channel.submit(payload),
  submitMany: (channel) => throwLast(channel.submitMany([{ payload }])),
};

async function errorOf({ time }: Stage, call: Promise<unknown>): Promise<CairnError> {
  const caught = call.catch((error: unknown) => error);
  await time.pass(40_000);
  return (await caught) as CairnError;
}

function fillQueues(world: Stage): void {
  serveBatch(world, () => 'silence');
  const channel = world.client.channel(CHANNEL);
  const bytes = Buffer.alloc(240_000);
  for (let at = 0; at < 400; at++) {
    channel.submit(bytes, { timeoutMs: 100 }).catch(() => {});
    channel.submitAtomic([{ id: `${at}`, payload: bytes }], { timeoutMs: 100 }).catch(() => {});
  }
}

const drain = ({ client }: Stage) => void client.drain();

describe.each([
  ['a full queue', 'OVERLOADED', undefined, fillQueues],
  ['a draining client', 'CLIENT_CLOSED', undefined, drain],
  ['a draining client that must sign', 'CLIENT_CLOSED', author, drain],
  ['silence before signing', 'NO_ANSWER', author, () => {}],
  ['a missing channel before signing', 'CHANNEL_NOT_FOUND', author, serveOthers],
  [
    'a lost connection before signing',
    'DISCONNECTED',
    author,
    (world: Stage) => world.clientBus.disconnect(),
  ],
])('%s', (_, cause, author, prepare) => {
  function fail(call: Call): Promise<CairnError> {
    const world = stage();
    prepare(world);
    return errorOf(world, call(world.client.channel(CHANNEL, { author })));
  }

  test.each(Object.entries(chosen))('leaves a chosen id unknown in %s', async (_, call) => {
    const error = await fail(call);
    expect(error.refusal.error).toMatchObject({ code: 'OUTCOME_UNKNOWN', cause });
    expect(error.cause).toMatchObject({ code: cause });
  });

  test.each(Object.entries(generated))('rejects a generated id in %s', async (_, call) => {
    expect((await fail(call)).code).toBe(cause);
  });
});

describe.each([
  ['unsigned', undefined],
  ['signed', author],
])('close, with %s transactions,', (_, author) => {
  test.each(Object.entries(chosen))(
    'leaves %s unknown, and rejects a later call',
    async (_, call) => {
      const world = stage();
      const channel = world.client.channel(CHANNEL, { author });
      const unused = world.client.channel('unused', { author });
      const open = call(channel);
      world.time.after(10, () => void world.client.close());
      expect((await errorOf(world, open)).code).toBe('OUTCOME_UNKNOWN');
      expect((await errorOf(world, call(unused))).code).toBe('CLIENT_CLOSED');
    },
  );
});

describe('a refused login', () => {
  const problem = 'The server refuses the login.';
  const refuse = ({ clientBus }: Stage) =>
    Object.assign(clientBus, { problem, isLoginRejected: true });
  const calls: Record<string, (channel: ChannelClient, world: Stage) => Promise<unknown>> = {
    ...chosen,
    'submit without an id': generated.submit!,
    'a transaction that is held back': (channel) =>
      throwLast(channel.submitMany(items, { ordered: true })),
    'a later append': (channel) => channel.key('k').append(payload, { after: 1 }),
    update: (channel) => channel.update({ id: 'a', keys: ['k'] }, () => ({ payload })),
    'an update behind a patient one': (channel) => {
      channel.update({ id: 'a', keys: ['k'] }, () => ({ payload })).catch(() => {});
      return channel.update({ id: 'b', keys: ['k'], timeoutMs: 500 }, () => ({ payload }));
    },
    block: (channel) => channel.block(1, { timeoutMs: 500 }),
    blocks: (channel) => channel.blocks().next(),
    lookup: (channel) => channel.lookup('a'),
    prove: (channel) => channel.prove('a', { timeoutMs: 500 }),
    height: (channel) => channel.height(),
    newest: (channel) => channel.key('k').newest({ timeoutMs: 500 }),
    history: (channel) => channel.key('k').history().next(),
    configuration: (channel) => channel.configuration(),
    light: (channel) => channel.light(),
    listChannels: (_, { client }) => client.listChannels(),
    channelStatus: (_, { client }) => client.channelStatus(CHANNEL),
  };

  test.each(Object.entries(calls))('is reported by %s', async (_, call) => {
    const world = stage();
    world.clientBus.disconnect();
    // These submissions occupy the window.
    for (let at = 0; at < 40; at++, await world.time.pass(1)) submit(world, { timeoutMs: 60_000 });
    // The client learns the reason only when it tries to reconnect.
    world.time.after(200, () => refuse(world));
    const error = await errorOf(world, call(world.client.channel(CHANNEL), world));
    expect(error.message).toContain(problem);
  });

  test('is reported by a submission that was in flight, and by one that finds the queue full', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const sent = submit(world);
    await world.time.pass(10);
    world.clientBus.disconnect();
    await world.time.pass(2_000);
    refuse(world);
    fillQueues(world);
    const shed = submit(world, {}, payload);
    await world.time.pass(10_000);
    const message = expect.stringContaining(problem);
    expect(sent.error).toMatchObject({ code: 'OUTCOME_UNKNOWN', message });
    expect(shed.error).toMatchObject({ code: 'OVERLOADED', message });
  });
});
