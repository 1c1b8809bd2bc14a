/**
 * Without a signing key, neither an attacker with a stolen NATS login nor the broker can affect the
 * orderers.
 */
import { BODY_OFFSET } from '@cairn/ledger';
import { frameIn } from '@cairn/test/support/forged-frames';
import { attacks } from '@cairn/test/support/hostile-frames';
import { describe, expect, test } from 'vitest';
import { encodeMemberNotice, type Frame } from '../../src/frames/index.ts';
import { attacked } from '../support/hostile-frames.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

describe("frames of every kind that are sent with an orderer's NATS login", () => {
  test.each(Object.keys(attacks))('%s have no effect, and are counted', (name) => {
    const { expectNothing, expectOrdering } = attacked();
    expectNothing(attacks[name]!, 10);
    expectOrdering();
  });
});

test('a forged invitation does not create a channel that its sender made up', () => {
  const cluster = new MemoryCluster({ seed: 46, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  const made = new MemoryCluster({ seed: 47, orderers: 3, channels: ['ghost'] });
  const { hash: channelId, bytes } = made.genesis.get('ghost')!;
  let requested = 0;
  cluster.clientBus.subscribe(subjects.fetchFrom('ghost', 'orderer2'), ({ reply }) => {
    requested += 1;
    cluster.clientBus.publish(reply!, bytes);
  });
  const origin = { channelId, node: 2, directory: cluster.node('orderer2').directory };
  const invitation = encodeMemberNotice(origin, { kind: 'invitation', replaced: 0 });
  const subject = subjects.raft({ channel: 'ghost', to: 'orderer1', from: 'orderer2' });
  for (const payload of [invitation, made.coded(invitation, 'orderer2', 'orderer1')]) {
    cluster.clientBus.publish(subject, payload);
    cluster.world.runFor(5_000);
  }
  expect(requested).toBeGreaterThan(0);
  expect(cluster.node('orderer1').orderer!.channels.map(({ name }) => name)).toEqual(['mychannel']);
});

describe('a broker between the orderers', () => {
  /** Routes all messages to the first orderer through `pass`, which may modify them. */
  function proxied(pass: (payload: Uint8Array) => readonly Uint8Array[]) {
    const cluster = new MemoryCluster({ seed: 45, orderers: 3 });
    cluster.start();
    cluster.awaitLeader();
    cluster.channelOf(cluster.leader()!.name).leadership.transfer('orderer2');
    cluster.world.runFor(2_000);
    cluster.between = (to, payload) => (to === 'orderer1' ? pass(payload) : [payload]);
    const submit = (): number =>
      cluster.call(subjects.submit('mychannel'), 'x'.repeat(500)).json.block;
    return { cluster, submit, height: () => cluster.channelOf('orderer1').visible.height };
  }

  test('can duplicate every frame harmlessly, because each frame is accepted only once', () => {
    const { cluster, submit } = proxied((payload) => [payload, payload, payload]);
    for (let count = 0; count < 5; count++) submit();
    cluster.awaitHeight(6);
    const { dropped } = cluster.node('orderer1').orderer!.traffic;
    expect(dropped.get('repeated')).toBeGreaterThan(10);
  });

  test('cannot get a modified block body written, although no MAC covers it', () => {
    let isHonest = false;
    const { cluster, submit, height } = proxied((payload) => {
      const frame = frameIn(payload) as Frame;
      if (isHonest || frame.kind !== 'append' || payload.length < 600) return [payload];
      const changed = Uint8Array.from(payload);
      // Corrupt the transaction's payload.
      changed[48 + 4 * frame.memberCount + 36 + 13 + BODY_OFFSET + 200]! ^= 1;
      return [changed];
    });
    const block = submit();
    cluster.world.runFor(5_000);
    expect(height()).toBe(block);
    const { verifyFailures } = cluster.channelOf('orderer1').counters;
    expect([...verifyFailures.keys()]).toEqual(['ROOT']);
    expect(cluster.problemsOf('orderer1')).toEqual([]);
    isHonest = true;
    cluster.awaitHeight(block + 1);
  });
});
