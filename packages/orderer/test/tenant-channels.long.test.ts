/** A service creates, lists and watches channels through the library, and outlives their removal. */
import type { ChannelClient, CreateChannelOptions } from '@cairn/client';
import { approveSettings, asHash, encodeKey, fromHex, settingsOf } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from './support/memory-cluster.ts';
import { restart } from './support/removal.ts';
import { settle, simulatedClient } from './support/simulated-client.ts';

const administrator = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
const members = ['orderer1', 'orderer2', 'orderer3'];

function start(seed: number, operators?: string[]) {
  const cluster = new MemoryCluster({ seed, orderers: 4, channels: [] });
  if (operators) for (const name of members) cluster.operators.set(name, operators);
  cluster.start();
  cluster.world.runFor(10);
  const client = simulatedClient(cluster, cluster.broker.connect({ name: 'service' }), {
    administrator,
  });
  const run = <T>(promise: PromiseLike<T>) => settle(cluster, promise);
  const create = (options: Partial<CreateChannelOptions> = {}) =>
    run(client.createChannel('acme', { members, ...options }));
  const change = async (channel: ChannelClient, changes: object) => {
    const { config, settledBy } = await run(channel.configuration());
    await run(channel.configure({ ...settingsOf(config), ...changes }, { settledBy }));
    cluster.world.runFor(5_000);
  };
  const leave = (name: string, ended?: object) => {
    const body = JSON.stringify({ channel: 'acme', ended });
    expect(cluster.call(subjects.admin(name, 'leave'), body).json.state).toBe('none');
  };
  const remove = async (channel: ChannelClient) => {
    await change(channel, { removed: true });
    for (const name of members) leave(name);
  };
  return { cluster, client, run, create, change, leave, remove };
}

describe('createChannel', () => {
  test('makes the signers administrators, and returns the same channel after changes', async () => {
    const { cluster, client, run, create, change, leave } = start(1);
    const created = await create({ members: ['orderer1'] });
    const channel = client.channel('acme', created);
    const { config } = await run(channel.configuration());
    expect(config.policies.admins).toEqual({
      keys: [encodeKey(administrator.publicKey)],
      required: 1,
    });
    const key = encodeKey(cluster.node('orderer4').signer.publicKey);
    await change(channel, { members: [{ name: 'orderer4', key, role: 'voter' }] });
    leave('orderer1');
    expect(await create({ members: ['orderer1'] })).toEqual(created);
  });

  test.each([
    [{ members: ['orderer4'] }, /differs in: members/],
    [{ batch: { timeoutMs: 7 } }, /differs in: batch/],
    [{ signers: [nodeCrypto.createSigner(new Uint8Array(32))] }, /differs in: policies/],
  ])('rejects another definition of an existing channel (%#)', async (options, message) => {
    const { create } = start(2);
    await create();
    await expect(create(options)).rejects.toMatchObject({
      code: 'CHANNEL_EXISTS',
      message: expect.stringMatching(message),
    });
  });

  test('accepts the original or the current administrators after a key rotation', async () => {
    const { cluster, client, run, create } = start(15);
    const [next, stranger] = [8, 9].map((byte) =>
      nodeCrypto.createSigner(new Uint8Array(32).fill(byte)),
    );
    const created = await create();
    const channel = client.channel('acme', created);
    const { config, settledBy } = await run(channel.configuration());
    const admins = { keys: [encodeKey(next!.publicKey)], required: 1 };
    const settings = { ...settingsOf(config), policies: { admins } };
    const at = {
      channelId: asHash(fromHex(created.channelId)),
      settledBy: asHash(fromHex(settledBy)),
    };
    const approvals = [administrator, next!].map((signer) =>
      approveSettings(nodeCrypto, signer, at, settings),
    );
    await run(channel.configure(settings, { settledBy, approvals }));

    expect(await create({ signers: [next!] })).toEqual(created);
    expect(await create()).toEqual(created);
    for (const other of [{ signers: [stranger!] }, { signers: [next!], batch: { timeoutMs: 7 } }])
      await expect(create(other)).rejects.toMatchObject({ code: 'CHANNEL_EXISTS' });

    // Without a leader, the caller's keys may be those of a change that the survivor has missed.
    cluster.kill('orderer1');
    cluster.kill('orderer2');
    cluster.world.runFor(10_000);
    await expect(create({ signers: [stranger!] })).rejects.toMatchObject({ retryable: true });
  });

  test.each([150, 2_500])('rejects the name of a channel that is %i ms away', async (delayMs) => {
    const { cluster, create } = start(12);
    await create({ members: ['orderer4'] });
    cluster.delayMsOf = ({ from, to }) => ([from, to].includes('orderer4') ? delayMs : 0);
    await expect(create()).rejects.toMatchObject({ code: 'CHANNEL_EXISTS' });
    expect(cluster.node('orderer1').orderer!.bootstrap.preparedNames).toEqual([]);
  });

  test('needs all members for a new channel, and a majority for an existing one', async () => {
    const { cluster, create } = start(3);
    await expect(create({ members: ['orderer1', 'typo'], timeoutMs: 5_000 })).rejects.toThrow(
      /no answer from typo/,
    );
    const created = await create();
    cluster.kill('orderer1');
    expect(await create()).toEqual(created);
    cluster.kill('orderer2');
    await expect(create()).rejects.toThrow(/a majority of its voters is not running/);
  });

  test('does not count a member that has lost its data toward the majority', async () => {
    const { cluster, create } = start(14);
    await create();
    cluster.kill('orderer1');
    cluster.kill('orderer2');
    cluster.wipe('orderer2');
    cluster.world.runFor(5_000);
    cluster.start('orderer2');
    await expect(create()).rejects.toThrow(/a majority of its voters is not running/);
  });

  test('signs for orderers that have operators', async () => {
    const { create } = start(4, [encodeKey(administrator.publicKey)]);
    const signers = [nodeCrypto.createSigner(new Uint8Array(32))];
    await expect(create({ signers })).rejects.toMatchObject({ code: 'NOT_AN_OPERATOR' });
    expect(await create()).toHaveProperty('genesis');
  });

  test('changes nothing without administrator keys, or after it is aborted', async () => {
    const { cluster, client, run, create } = start(5);
    const keyless = simulatedClient(cluster, cluster.clientBus);
    await expect(run(keyless.createChannel('acme', { members }))).rejects.toThrow(/Pass signers/);
    const abort = new AbortController();
    cluster.world.after(20, () => abort.abort(new Error('cancelled')));
    await expect(create({ signal: abort.signal })).rejects.toThrow('cancelled');
    for (let round = 0; round < 5; round++) expect(await run(client.listChannels())).toEqual([]);
    expect(cluster.node('orderer1').orderer!.bootstrap.preparedNames).toEqual([]);
  });
});

test('listChannels and channelStatus never take an outage for an empty or healthy cluster', async () => {
  const { cluster, client, run, create } = start(6);
  await run(client.channel('acme', await create()).submit('first'));
  const verdicts: string[] = [];
  for (const name of members) {
    cluster.world.runFor(8_000);
    expect(await run(client.listChannels())).toEqual(['acme']);
    verdicts.push((await run(client.channelStatus('acme'))).verdict);
    cluster.kill(name);
  }
  expect(verdicts).toEqual(['healthy', 'degraded', 'unavailable']);
  cluster.kill('orderer4');
  expect(await run(client.channelStatus('acme'))).toMatchObject({ verdict: 'unknown' });
  await expect(run(client.listChannels())).rejects.toMatchObject({ code: 'NO_ANSWER' });
});

test('channelStatus does not blame the orderers if its own connection drops', async () => {
  const { cluster, client, run, create } = start(15);
  await run(client.channel('acme', await create()).submit('first'));
  cluster.world.runFor(8_000);
  const bus = cluster.broker.connect({ name: 'monitor' });
  const monitor = simulatedClient(cluster, bus);
  const interruptedStatus = () => {
    const status = monitor.channelStatus('acme');
    bus.disconnect();
    return run(status);
  };
  cluster.world.after(500, () => bus.reconnect());
  expect(await interruptedStatus()).toMatchObject({ verdict: 'healthy' });
  await expect(interruptedStatus()).rejects.toMatchObject({ code: 'DISCONNECTED' });
});

test('listChannels includes the channels of a distant orderer', async () => {
  const { cluster, client, run, create } = start(13);
  await create({ members: ['orderer4'] });
  cluster.delayMsOf = ({ from, to }) => ([from, to].includes('orderer4') ? 250 : 0);
  expect(await run(client.listChannels())).toEqual(['acme']);
});

describe('a deleted channel', () => {
  const removed = { code: 'CHANNEL_REMOVED', retryable: false };
  const unknown = { code: 'OUTCOME_UNKNOWN', retryable: false, cause: { code: 'CHANNEL_REMOVED' } };

  test('fails every call permanently, in old and new clients and after restarts', async () => {
    const { cluster, client, run, create, remove } = start(7);
    const { genesis } = await create();
    const old = client.channel('acme');
    await run(old.submit('pay', { id: 'payment-17' }));
    const { config, settledBy } = await run(old.configuration());
    await remove(old);
    for (const name of members) restart(cluster, name);
    const event = '{"eventId":"a"}';
    const calls: [object, (channel: ChannelClient) => Promise<unknown>][] = [
      [removed, (it) => it.submit('new id')],
      [removed, (it) => it.block(1)],
      [removed, (it) => it.lookup('payment-17')],
      [removed, (it) => it.prove('payment-17')],
      [removed, (it) => it.infoOf('orderer1')],
      [removed, (it) => it.key('seat').newest()],
      [removed, (it) => it.follow({ from: 1 }).next()],
      [removed, (it) => it.followTransactions({ from: 1 }).next()],
      [removed, (it) => it.configure(settingsOf(config), { settledBy, approvals: [] })],
      [unknown, (it) => it.submit('pay', { id: 'payment-17' })],
      [unknown, (it) => it.submit('pay', { id: 'signed', author: administrator })],
      [unknown, (it) => it.submitAtomic([{ id: 'a', payload: 'x' }])],
      [unknown, (it) => it.key('seat').append(event, { after: 0 })],
      [unknown, (it) => it.key('seat').append(event, { after: 3 })],
      [unknown, (it) => it.update({ id: 'u', keys: ['seat'] }, () => ({ payload: 'x' }))],
    ];
    for (const [error, call] of calls) {
      for (const channel of [old, client.channel('acme', { genesis })]) {
        client.release(channel);
        const startMs = cluster.world.nowMs;
        await expect.soft(run(call(channel)), `${call}`).rejects.toMatchObject(error);
        expect.soft(cluster.world.nowMs - startMs, `${call}`).toBeLessThan(2_000);
      }
    }
    for (const ordered of [false, true]) {
      const [result] = await run(
        old.submitMany([{ id: 'b', payload: 'x' }], { untilCommitted: true, ordered }),
      );
      expect(result!.outcome).toMatchObject({ error: { ...unknown, cause: 'CHANNEL_REMOVED' } });
    }
  });

  test('fails channelStatus in every client that knows its id, until the name is reused', async () => {
    const { cluster, client, run, create, remove } = start(11);
    const connect = (name: string) => simulatedClient(cluster, cluster.broker.connect({ name }));
    const [shop, monitor] = [connect('shop'), connect('monitor')];
    const channel = client.channel('acme', await create());
    await run(shop.channel('acme').submit('first'));
    await run(monitor.channelStatus('acme'));
    await remove(channel);
    for (const each of [client, shop, monitor])
      await expect(run(each.channelStatus('acme'))).rejects.toMatchObject(removed);

    const { channelId } = await create({ members: ['orderer4'], reuseName: true });
    expect(await run(shop.channelStatus('acme'))).toMatchObject({ channelId });
    cluster.kill('orderer4');
    for (const each of [client, shop, connect('newcomer')])
      expect(await run(each.channelStatus('acme'))).toMatchObject({ verdict: 'unknown' });
  });

  test('never denies a generated id whose receipt was lost', async () => {
    const { cluster, client, run, create, remove } = start(8);
    const created = await create();
    const channel = simulatedClient(cluster, cluster.broker.connect({ name: 'shop' })).channel(
      'acme',
      created,
    );
    await run(channel.submit('first'));
    cluster.isCut = (from, to) => to === 'shop' && members.includes(from);
    const submitting = channel.submit('pay', { timeoutMs: 60_000 }).catch((error) => error);
    await run(client.channel('acme').block(2, { waitMs: 1_000 }));
    await remove(client.channel('acme'));
    cluster.isCut = () => false;
    expect(await run(submitting)).toMatchObject(unknown);
  });

  test.each([[members], [['orderer4']]])(
    'gives its name only on request to a channel on %j',
    async (members) => {
      const { cluster, client, run, create, remove } = start(9);
      const old = client.channel('acme', await create());
      await remove(old);
      await expect(create({ members })).rejects.toMatchObject(removed);
      await expect(run(old.height())).rejects.toMatchObject(removed);
      const created = await create({ members, reuseName: true });
      expect(await create({ members })).toEqual(created);
      const channel = client.channel('acme', created);
      expect(await run(channel.submit('first'))).toMatchObject({ block: 1 });
      for (let count = 0; count < 20; count++)
        expect(cluster.call(subjects.info('acme'), '').status).toBe(200);
      await expect(run(old.height())).rejects.toMatchObject({ code: 'CHANNEL_MISMATCH' });
      for (const name of members) cluster.kill(name);
      await expect(run(channel.height())).rejects.toMatchObject({ retryable: true });
    },
  );

  test.each(['was removed as a member', 'was forced to leave'])(
    'is only an outage if the orderer %s',
    async (how) => {
      const { cluster, client, run, create, change, leave } = start(10);
      const { channelId } = await create();
      const channel = client.channel('acme', { channelId });
      const { config, settledBy } = await run(channel.configuration());
      if (how === 'was removed as a member')
        await change(channel, { members: config.members.slice(1) });
      for (const name of members.slice(1)) cluster.kill(name);
      cluster.world.runFor(10_000);
      const at = { channelId: asHash(fromHex(channelId)), settledBy: asHash(fromHex(settledBy)) };
      const approval = approveSettings(nodeCrypto, administrator, at, {
        ...settingsOf(config),
        removed: true,
      });
      leave('orderer1', { channelId, approvals: [approval] });
      await expect(run(channel.height())).rejects.toMatchObject({
        code: 'NO_ANSWER',
        retryable: true,
      });
      await expect(create({ members: ['orderer4'] })).rejects.toThrow(/may still exist/);
    },
  );
});
