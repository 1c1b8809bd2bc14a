/**
 * Sends ten thousand frames of each kind with an orderer's NATS login but without its signing key,
 * as a thief or the broker could. The receiver must drop and count all of them.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeSeed, fromHex, orThrow } from '@cairn/ledger';
import { type AuthenticatedFrame, readMacs } from '@cairn/orderer/frames';
import { nodeCrypto } from '@cairn/platform';
import { subjectsOf } from '@cairn/transport';
import type { NatsConnection } from 'nats';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { attacks, hostileFrames, type Target } from '../support/hostile-frames.ts';
import { steadyChannel } from '../support/steady-channel.ts';
import { until } from '../support/until.ts';

const [to, from, third] = ['orderer1', 'orderer2', 'orderer3'] as const;
const COPIES = 10_000;
/**
 * The most frames that the test sends before the receiver has counted them. The limit keeps the
 * connections from overflowing, and a leader on a busy machine from missing an election timeout.
 */
const AHEAD = 2_500;

describe("frames of every kind without their sender's signing key", () => {
  let cluster: TestCluster;
  let login: NatsConnection;
  let target: Omit<Target, 'newest' | 'term'>;

  const keyOf = (name: string) => {
    const path = join(cluster.directory, 'keys', `${name}.signing.nk`);
    return nodeCrypto.createSigner(orThrow(decodeSeed(readFileSync(path, 'utf8').trim())));
  };
  const dropped = async (): Promise<number> => {
    let sum = 0;
    for (const [sample, value] of (await cluster.metrics(to))!) {
      if (sample.startsWith('cairn_transport_dropped_total{')) sum += value;
    }
    return sum;
  };
  const terms = async () => {
    const byName = await cluster.metricOfAll('cairn_raft_term{channel="mychannel"}');
    expect(byName.size, 'every orderer responds').toBe(cluster.names.length);
    return byName;
  };

  /** Captures the latest genuine frame from the orderer. */
  async function newest(): Promise<AuthenticatedFrame> {
    const receiver = await cluster.bare(to);
    for await (const { data } of receiver.subscribe(target.subjects.heartbeat({ to, from }))) {
      const frame = readMacs(data);
      // Skip empty messages, which only probe whether the receiver is subscribed.
      if (typeof frame !== 'string') return frame;
    }
    throw new Error(`${from} is silent`);
  }

  beforeAll(async () => {
    const mychannel = steadyChannel('mychannel');
    cluster = await startCluster({ orderers: 3, channels: { mychannel } });
    login = await cluster.bare(from);
    const { http } = cluster.place(to);
    const info = (await (await fetch(`${http}/v1/channels/mychannel`)).json()) as {
      channelId: string;
    };
    target = {
      from,
      to,
      signer: keyOf(from),
      directory: 1,
      subjects: subjectsOf('cairn'),
      toKey: keyOf(to).publicKey,
      thirdKey: keyOf(third).publicKey,
      channelId: fromHex(info.channelId),
      below: (limit) => Math.floor(Math.random() * limit),
    };
  });

  afterAll(() => cluster?.close());

  test.each(Object.keys(attacks))(
    '%s have no effect, and are counted',
    async (name) => {
      const [before, droppedBefore] = [await terms(), await dropped()];
      const term = before.get(to)!;
      let sent = 0;
      const isCounted = async (count: number) => (await dropped()) - droppedBefore >= count;
      const attack = attacks[name]!;
      for (const { subject, payload } of hostileFrames(
        { ...target, term, newest: await newest() },
        attack,
        COPIES,
      )) {
        login.publish(subject, payload);
        sent += 1;
        if (sent % AHEAD === 0) await until(`${sent} are counted`, () => isCounted(sent), 60_000);
      }
      await until('all are counted', () => isCounted(sent), 60_000);
      expect(await terms()).toEqual(before);
      expect(await (await cluster.sdk()).channel('mychannel').submit(name)).toHaveProperty('block');
    },
    600_000,
  );
});
