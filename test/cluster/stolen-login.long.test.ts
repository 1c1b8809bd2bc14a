/**
 * Simulates the theft of one orderer's NATS login. Frames sent with it must not stop another
 * orderer or any channel. These tests use real processes, NATS and LMDB.
 */
import { fromBase64, fromHex, nodeOf, orThrow, parseConfig } from '@cairn/ledger';
import { encodeMemberNotice, encodeRaftMessage, type FramedMessage } from '@cairn/orderer/frames';
import { joinPieces } from '@cairn/transport';
import type { NatsConnection } from 'nats';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { until } from '../support/until.ts';

describe('With the login of one orderer', () => {
  let cluster: TestCluster;
  let nats: NatsConnection;
  let channelId: Uint8Array;
  /**
   * The number that identifies the impersonated orderer's data directory. Receivers ignore frames
   * that do not carry this number.
   */
  let directory = 0;

  const publish = (to: string, bytes: Uint8Array) =>
    nats.publish(`cairn.mychannel.raft.${to}.orderer1`, bytes);

  const say = (to: string, body: Record<string, unknown>) => {
    const message = { from: 1, to: Number(to.slice(-1)), ...body } as unknown as FramedMessage;
    publish(to, joinPieces(encodeRaftMessage({ channelId, node: 1, directory }, message)));
  };

  const term = async () =>
    (await cluster.metrics('orderer2'))!.get('cairn_raft_term{channel="mychannel"}')!;

  /** Checks that every orderer is ready, and that a submission commits. */
  async function expectWell(text: string): Promise<void> {
    await nats.flush();
    await cluster.waitForLeader();
    expect(await (await cluster.sdk()).channel('mychannel').submit(text)).toHaveProperty('block');
    for (const name of cluster.names) {
      await until(`${name} is ready`, async () => (await cluster.readiness(name))?.ready === true);
    }
  }

  beforeAll(async () => {
    cluster = await startCluster({ orderers: 3 });
    const { http } = cluster.place('orderer2');
    const info = await (await fetch(`${http}/v1/channels/mychannel`)).json();
    channelId = fromHex((info as { channelId: string }).channelId);
    nats = await cluster.bare('orderer1');
    const genesis = await (await fetch(`${http}/v1/channels/mychannel/blocks/0`)).json();
    const { block } = genesis as { block: { transactions: [{ payload: string }] } };
    const [{ payload }] = block.transactions;
    const { config } = orThrow(parseConfig(fromBase64(payload)));
    directory = nodeOf(config, 'orderer1')!.directory;
  });

  afterAll(() => cluster?.close());

  test('a vote request with an absurd term changes no term, even after a restart', async () => {
    const vote = { type: 'vote', lastIndex: 1, lastTerm: 1, pre: false, force: true };
    for (const to of ['orderer2', 'orderer3']) say(to, { ...vote, term: 2 ** 52 });
    await expectWell('after the vote');
    for (const name of cluster.names) await cluster.kill(name);
    await Promise.all(cluster.names.map((name) => cluster.start(name)));
    await expectWell('after the restart');
    expect(await term()).toBeLessThan(1_000);
  });

  test('a snapshot with an absurd index does not make an orderer hang', async () => {
    const conf = { voters: [1, 2, 3], outgoing: [], learners: [], learnersNext: [] };
    const at = { index: 2 ** 40, term: await term(), data: new Uint8Array() };
    const snapshot = { ...at, conf };
    say('orderer2', { type: 'snapshot', term: at.term, snapshot });
    await expectWell('after the snapshot');
  });

  test('a forged notice that an orderer has lost its data stops no orderer', async () => {
    const position = { term: 2 ** 50, index: 2 ** 50, seal: new Uint8Array(8) };
    for (const notice of [
      { kind: 'invitation', replaced: 2 },
      { kind: 'joinRequest', replaced: 2, signature: new Uint8Array(64) },
      { kind: 'acknowledged', member: 2, directory: 1, ...position },
    ] as const) {
      publish('orderer2', encodeMemberNotice({ channelId, node: 1, directory }, notice));
    }
    await expectWell('after the notice');
    expect(cluster.names.every((name) => cluster.isRunning(name))).toBe(true);
  });

  test('an append with an absurd commit index affects readiness only briefly', async () => {
    const nothing = { prevIndex: 0, prevTerm: 0, entries: [] };
    const append = { type: 'append', ...nothing, commit: 2 ** 53 - 2 };
    const newest = await term();
    say('orderer2', { ...append, term: newest });
    say('orderer2', { ...append, term: newest + 1 });
    await expectWell('after the append');
  });
});
