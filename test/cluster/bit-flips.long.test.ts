/**
 * Damages the data files of real orderers, which must recover fully and report their state truly.
 * CAIRN_CAMPAIGN=full adds 100 trials with random bits, and 100 that aim at each kind of page.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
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
import { type LogLine, startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { DamageCampaign } from '../support/damage-campaign.ts';
import { applyDamage, pageMapOf } from '../support/page-damage.ts';
import { fetchRepeatedly } from '../support/plain-nats.ts';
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

const isFull = process.env.CAIRN_CAMPAIGN === 'full';

const campaign = Array.from({ length: isFull ? 100 : 0 }, (_, at): Case => {
  const count = [1, 10, 1, 100][at % 4]!;
  return [`${count} random bits, seed ${at}`, randomBits(count, at)];
});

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

  async function query<Reply>(verb: string, request: string): Promise<Reply | null> {
    const subject = `cairn.mychannel.${verb}.${VICTIM}`;
    const reply = await nats.request(subject, request, { timeout: 10_000 }).catch(() => null);
    return reply?.json<Reply>() ?? null;
  }

  const fetchBlock = (number: number) =>
    query<{ block?: { hash: string }; error?: { code: string } }>('fetch', `${number}`);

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
    const info = await query<InfoReply>('info', '');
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

  // Only another member can supply an intact copy.
  if (orderers === 1) return;

  test('a payload, without a failed read, and logs the repair', async () => {
    const id = 'payment-10';
    const { number, hash } = blocks.get(id)!;
    const logged = cluster.log(VICTIM).length;
    await cluster.stop(VICTIM);
    const path = join(cluster.place(VICTIM).data, 'data.mdb');
    const bytes = readFileSync(path);
    const text = id.repeat(10);
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + payloadOf(id).length))
      bytes[at + text.length - 1]! ^= 1;
    writeFileSync(path, bytes);
    await cluster.start(VICTIM);
    await cluster.settled();
    expect(await fetchRepeatedly(nats, number)).toEqual(new Set([hash]));
    const isRepair = ({ msg }: LogLine) =>
      msg.startsWith(`Repaired the damage in block ${number} `);
    await until('the block is replaced', () => cluster.log(VICTIM).slice(logged).some(isRepair));
    expect((await fetchBlock(number))?.block?.hash).toBe(hash);
    const verified = await cairnHere(['verify', '-c', 'mychannel', '--dir', cluster.directory]);
    expect(verified.exitCode, verified.stderr).toBe(0);
  });
});

/** Zeroes the branch page that leads to the most old blocks, and to no other record. */
function zeroBranchOfBlocks(path: string): number {
  const file = readDataFile(path);
  const { pageBytes, regions } = pageMapOf(file);
  const nodesOf = (page: number): number[] =>
    Array.from(
      { length: file.readUInt16LE(page + 20) / 2 },
      (_, at) => page + 24 + file.readUInt16LE(page + 24 + 2 * at),
    );
  const blocksBelow = (page: number): number[] =>
    nodesOf(page).flatMap((node) => {
      if (file[page + 18]! & 1) return blocksBelow(file.readUInt32LE(node) * pageBytes);
      return file[node + 13] === 'B'.charCodeAt(0) ? file.readUInt32BE(node + 18) : 0;
    });
  const [branch] = regions.branch
    .filter(({ name }) => name === 'header of branch page')
    .map(({ start }) => ({ start, blocks: blocksBelow(start) }))
    .filter(({ blocks }) => !blocks.includes(0))
    .sort((one, other) => other.blocks.length - one.blocks.length);
  const damage = { target: 'branch', kind: 'zeroed page', name: '', bit: null } as const;
  applyDamage(path, [{ ...damage, pageStart: branch!.start, pageBytes }]);
  return branch!.blocks.length;
}

describe('in a tree of depth 3', { timeout: 4 * TIMEOUT_MS }, () => {
  let trials: DamageCampaign;

  beforeAll(async () => {
    trials = await DamageCampaign.start(3);
  }, TIMEOUT_MS);

  afterAll(() => trials?.cluster.close());

  test('a lost branch is named while no member is up, and is repaired afterwards', async () => {
    const { cluster } = trials;
    const others = cluster.names.filter((name) => name !== VICTIM);
    await cluster.stop(VICTIM);
    const lost = zeroBranchOfBlocks(trials.fileOf(VICTIM));
    expect(lost).toBeGreaterThan(100);
    await Promise.all(others.map((name) => cluster.kill(name)));
    await cluster.start(VICTIM);
    const [, first, last] = await until('status names the gap', async () =>
      /Damaged on this disk: blocks (\d+) to (\d+)\. Waiting/.exec(
        (await trials.cairn('status')).stdout,
      ),
    );
    expect(Number(last) - Number(first) + 1).toBe(lost);
    expect((await trials.cairn('doctor')).stdout).toContain(`blocks ${first} to ${last}`);
    await Promise.all(others.map((name) => cluster.start(name)));
    await trials.expectRepaired(VICTIM);
  });

  test.each(isFull ? Array.from({ length: 100 }, (_, seed) => seed) : [0, 1, 2])(
    'damage to a page loses nothing, and health agrees with a verification: seed %i',
    async (seed) => {
      const story = await trials.run(seed);
      if (isFull) process.stdout.write(`${story}\n`);
    },
  );
});
