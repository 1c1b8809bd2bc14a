/**
 * Flips bits in the data file of a real orderer, which must recover fully at its next start without
 * an operator's help. CAIRN_CAMPAIGN=full adds 100 seeded trials to the known cases.
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '@cairn/client';
import { type InfoReply, subjectsOf } from '@cairn/transport';
import type { NatsConnection } from 'nats';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  flipBits,
  type Region,
  randomBit,
  readDataFile,
  regionsOf,
  seededBelow,
} from '../support/bit-flips.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { until } from '../support/until.ts';

const VICTIM = 'orderer1';
const POLL_MS = 250;
const RECOVERY_MS = 120_000;
const TIMEOUT_MS = 2 * RECOVERY_MS;

type ChooseBits = (regions: readonly Region[]) => number[];
type Case = [name: string, chooseBits: ChooseBits];

const bitIn =
  (name: string, byte: number, bit: number): ChooseBits =>
  (regions) => [(regions.findLast((each) => each.name === name)!.start + byte) * 8 + bit];

const randomBits =
  (count: number, seed: number): ChooseBits =>
  (regions) => {
    const below = seededBelow(seed);
    return Array.from({ length: count }, () => randomBit(regions, below));
  };

const campaign = Array.from(
  { length: process.env.CAIRN_CAMPAIGN === 'full' ? 100 : 0 },
  (_, at): Case => {
    const count = [1, 10, 1, 100][at % 4]!;
    return [`${count} random bits, seed ${at}`, randomBits(count, at)];
  },
);

describe.each<{ orderers: number; cases: Case[] }>([
  {
    orderers: 3,
    cases: [
      ['a flag of a page', bitIn('header of leaf page', 18, 6)],
      ['a high bit in the key of the last log entry', bitIn('key of L', 6, 3)],
      ...campaign,
    ],
  },
  {
    orderers: 1,
    cases: [
      ['a flag of a page', bitIn('header of leaf page', 18, 6)],
      ['the order of keys in the id index', bitIn('key of p', 5, 6)],
    ],
  },
])('with $orderers voters, an orderer recovers from damage to', ({ orderers, cases }) => {
  let cluster: TestCluster;
  let nats: NatsConnection;
  let admin: NatsConnection;
  let channel: ReturnType<Client['channel']>;
  const blocks = new Map<string, { readonly number: number; readonly hash: string }>();
  const payloadOf = (id: string): string => id.repeat(id.endsWith('0') ? 500 : 1);

  async function ask<Reply>(verb: string, request: string): Promise<Reply | null> {
    const subject = `cairn.mychannel.${verb}.${VICTIM}`;
    const reply = await nats.request(subject, request, { timeout: 10_000 }).catch(() => null);
    return reply?.json<Reply>() ?? null;
  }

  const fetchBlock = (number: number) =>
    ask<{ block?: { hash: string }; error?: { code: string } }>('fetch', `${number}`);

  /**
   * Returns the reason why the orderer is not yet a healthy leader, or null. Throws if the orderer
   * returns wrong data.
   */
  async function findProblem(): Promise<string | null> {
    expect(cluster.isRunning(VICTIM), cluster.outputTail(VICTIM)).toBe(true);
    const readiness = await cluster.readiness(VICTIM);
    if (readiness?.ready !== true) return `not ready: ${JSON.stringify(readiness)}`;
    for (const { number, hash } of blocks.values()) {
      const { block, error } = (await fetchBlock(number)) ?? {};
      if (block === undefined) return `block ${number}: ${error?.code}`;
      expect(block.hash).toBe(hash);
    }
    const info = await ask<InfoReply>('info', '');
    if (info?.problem !== null || info.voters.length !== orderers) return JSON.stringify(info);
    // Only the leader looks up ids.
    if (info.leader === VICTIM) return null;
    const request = JSON.stringify({ channel: 'mychannel', to: VICTIM });
    const subject = subjectsOf('cairn').admin(`${info.leader}`, 'transfer');
    const reply = await admin.request(subject, request, { timeout: 10_000 }).catch(() => null);
    return `${info.leader} leads, and answered the transfer with ${reply?.string()}`;
  }

  async function waitForFullStrength(): Promise<void> {
    const deadlineMs = performance.now() + RECOVERY_MS;
    for (let problem = await findProblem(); problem !== null; problem = await findProblem()) {
      if (performance.now() > deadlineMs) throw new Error(`${VICTIM} did not recover: ${problem}`);
      await sleep(POLL_MS);
    }
  }

  beforeAll(async () => {
    cluster = await startCluster({ orderers });
    nats = await cluster.bare();
    admin = await cluster.bare('admin');
    channel = (await cluster.sdk()).channel('mychannel');
    for (let at = 0; at < 12; at++) {
      const id = `payment-${at}`;
      const { block, blockHash } = await channel.submit(payloadOf(id), { id });
      blocks.set(id, { number: block, hash: blockHash });
    }
    await until('the id index is written', async () => {
      const lags = await cluster.metricOfAll('cairn_store_index_lag_blocks{channel="mychannel"}');
      return [...lags.values()].every((lag) => lag === 0);
    });
  });

  afterAll(() => cluster?.close());

  test.each(cases)(
    '%s',
    async (_, chooseBits) => {
      await cluster.stop(VICTIM);
      const { data } = cluster.place(VICTIM);
      for (const name of readdirSync(data)) if (/^damaged-/.test(name)) rmSync(join(data, name));
      const path = join(data, 'data.mdb');
      flipBits(path, chooseBits(regionsOf(readDataFile(path))));
      await cluster.launch(VICTIM);
      await waitForFullStrength();
      for (const [id, { number }] of blocks) {
        const receipt = await channel.submit(payloadOf(id), { id });
        expect(receipt).toMatchObject({ block: number, duplicate: true });
      }
      await channel.submit('new');
      await waitForFullStrength();
    },
    TIMEOUT_MS,
  );
});
