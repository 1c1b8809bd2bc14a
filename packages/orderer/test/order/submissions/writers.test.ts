/** Tests how the leader enforces a writer policy at admission and when it cuts a block. */
import { encodeKey, type KeyPair, parseTxId, signTransaction, toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { thisRelease } from '../../../src/release.ts';
import { type ClusterOptions, MemoryCluster, subjects } from '../../support/memory-cluster.ts';
import { changeTo } from '../../support/settings.ts';

const [writer, stranger] = [7, 8].map((seed) =>
  nodeCrypto.createSigner(new Uint8Array(32).fill(seed)),
) as [KeyPair, KeyPair];
const writers = { keys: [encodeKey(writer.publicKey)] };

function running(options: Partial<ClusterOptions>) {
  const cluster = new MemoryCluster({ seed: 21, orderers: 3, ...options });
  cluster.start();
  cluster.awaitLeader();
  const { hash: channelId } = cluster.genesis.get('mychannel')!;
  const headersOf = (id: string, signer: KeyPair | null, author = signer?.publicKey) => {
    if (signer === null) return { 'Nats-Msg-Id': id };
    const content = { id: parseTxId(id), payload: utf8(id) };
    const { signature } = signTransaction(nodeCrypto, signer, channelId, content);
    return {
      'Nats-Msg-Id': id,
      'Cairn-Author': encodeKey(author!),
      'Cairn-Signature': toHex(signature),
    };
  };
  const begin = (id: string, signer: KeyPair | null, author?: Uint8Array) =>
    cluster.request(subjects.submit('mychannel'), id, headersOf(id, signer, author));
  const submit = (id: string, signer: KeyPair | null, author?: Uint8Array) => {
    const reply = begin(id, signer, author);
    cluster.world.runUntil(() => reply.done, 10_000);
    return reply.json;
  };
  return { cluster, begin, submit };
}

const rejectedWith = (code: string) => ({ error: { code, retryable: false } });

describe('a channel with a writer policy', () => {
  test("orders its writers' transactions on all members, and rejects all others", () => {
    const { cluster, submit } = running({ policies: { writers } });
    expect(submit('signed', writer)).toMatchObject({ status: 200, block: 1 });
    expect(submit('unsigned', null)).toMatchObject({
      id: 'unsigned',
      ...rejectedWith('NOT_SIGNED'),
    });
    expect(submit('strange', stranger)).toMatchObject(rejectedWith('NOT_A_WRITER'));
    expect(submit('forged', stranger, writer.publicKey)).toMatchObject(rejectedWith('NOT_SIGNED'));
    expect(submit('second', writer)).toMatchObject({ status: 200, block: 2 });
    cluster.awaitHeight(3);
  });

  test('still returns the receipt of a transaction from before the policy', () => {
    const { cluster, submit } = running({ orderers: 1 });
    const receipt = submit('early', null);
    const channel = cluster.channelOf('orderer1');
    changeTo(channel, { policies: { writers } });
    cluster.awaitHeight(3);
    expect(submit('early', null)).toEqual({ ...receipt, duplicate: true });
    expect(submit('late', null)).toMatchObject(rejectedWith('NOT_SIGNED'));
    changeTo(channel, { policies: {} });
    cluster.awaitHeight(4);
    expect(submit('late', null)).toMatchObject({ status: 200 });
  });

  test('rejects queued transactions when the block is cut, unless a writer signed them', () => {
    const { cluster, begin } = running({ orderers: 1 });
    changeTo(cluster.channelOf('orderer1'), { policies: { writers } });
    const waiting = [
      begin('unsigned', null),
      begin('strange', stranger),
      begin('forged', stranger, writer.publicKey),
      begin('signed', writer),
    ];
    cluster.world.runUntil(() => waiting.every(({ done }) => done), 10_000);
    expect(waiting.map(({ json }) => json.error?.code ?? json.status)).toEqual([
      'NOT_SIGNED',
      'NOT_A_WRITER',
      'NOT_SIGNED',
      200,
    ]);
    expect(cluster.problemsOf('orderer1')).toEqual([]);
  });

  test('can be configured only after all members understand the setting', () => {
    const cluster = new MemoryCluster({ seed: 5, orderers: 3 });
    const releaseBefore = { frames: thisRelease.frames, configFields: [] } as const;
    for (const { name } of cluster.nodes) cluster.releases.set(name, releaseBefore);
    cluster.start();
    cluster.awaitLeader();
    for (const name of ['orderer1', 'orderer2']) {
      cluster.world.runFor(2_000);
      cluster.kill(name);
      cluster.releases.delete(name);
      cluster.start(name);
    }
    cluster.world.runFor(2_000);
    cluster.channelOf(cluster.awaitLeader()).leadership.transfer('orderer1');
    cluster.world.runFor(2_000);
    const channel = cluster.channelOf('orderer1');
    const [outcome] = changeTo(channel, { policies: { writers } });
    expect(outcome).toMatchObject({ code: 'ORDERER_TOO_OLD' });
    expect(outcome).toMatchObject({ message: expect.stringContaining('policies.writers') });
    cluster.kill('orderer3');
    cluster.releases.delete('orderer3');
    cluster.start('orderer3');
    cluster.world.runFor(12_000);
    const leader = cluster.channelOf(cluster.awaitLeader());
    const outcomes = changeTo(leader, { policies: { writers } });
    cluster.world.runFor(1_000);
    expect(outcomes).toEqual([expect.objectContaining({ block: leader.height - 1 })]);
    expect(leader.config.policies).toEqual({ writers });
  });
});
