/**
 * Trials that damage the data files of real orderers. All trials share one cluster and one ledger,
 * so a trial starts only the processes that it damages. Each trial checks that:
 *
 * - every block is readable on every member again, with the hash in its receipt;
 * - a repeated submission gets its original receipt, and a new one gets a new block;
 * - an orderer that reports health after a salvage passes `cairn verify --data`. Damage that causes
 *   no salvage can be known only by reading, so it must be gone after one pass of the scrub.
 */
import { copyFileSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient, Receipt } from '@cairn/client';
import type { ClusterStatus } from '@cairn/client/administration';
import type { InfoReply } from '@cairn/transport';
import type { NatsConnection } from 'nats';
import { expect } from 'vitest';
import { readDataFile, seededBelow } from './bit-flips.ts';
import { startCluster, type TestCluster } from './cluster.ts';
import { cairnHere } from './command.ts';
import { copyData } from './copy-data.ts';
import { DAMAGE_TARGETS, damageFile, treeDepthOf } from './page-damage.ts';
import { until } from './until.ts';

const BLOCKS = 600;
const POLL_MS = 250;
/** A scrub of this ledger takes a minute. */
const RECOVERY_MS = 240_000;
const CHANNEL = 'channel: mychannel\nbatch:\n  maxTransactions: 1\n';

/** Every 20th block needs an extent. The others fill enough leaves for a tree of depth 3. */
const payloadOf = (at: number): string => `payment ${at} `.padEnd(at % 20 ? 1_500 : 9_000, '.');

export class DamageCampaign {
  readonly cluster: TestCluster;
  readonly #nats: NatsConnection;
  readonly #channel: ChannelClient;
  readonly #receipts: Receipt[] = [];
  /** Whether the latest trial failed, so the next one must start from the saved ledger. */
  #isDirty = false;

  private constructor(cluster: TestCluster, nats: NatsConnection, channel: ChannelClient) {
    this.cluster = cluster;
    this.#nats = nats;
    this.#channel = channel;
  }

  static async start(orderers: number): Promise<DamageCampaign> {
    const cluster = await startCluster({ orderers, channels: { mychannel: CHANNEL } });
    const channel = (await cluster.sdk()).channel('mychannel');
    const campaign = new DamageCampaign(cluster, await cluster.bare(), channel);
    const submissions = Array.from({ length: BLOCKS }, (_, at) => campaign.#submit(at));
    campaign.#receipts.push(...(await Promise.all(submissions)));
    await cluster.waitForHeight(BLOCKS + 1);
    await until('the id index is written', async () => {
      const lags = await cluster.metricOfAll('cairn_store_index_lag_blocks{channel="mychannel"}');
      return [...lags.values()].every((lag) => lag === 0);
    });
    for (const name of cluster.names) campaign.#snapshot(name, campaign.#folder(`saved-${name}`));
    return campaign;
  }

  #submit(at: number): Promise<Receipt> {
    return this.#channel.submit(payloadOf(at), { id: `payment-${at}`, timeoutMs: RECOVERY_MS });
  }

  #folder(name: string): string {
    return join(this.cluster.directory, name);
  }

  fileOf(name: string): string {
    return join(this.cluster.place(name).data, 'data.mdb');
  }

  /** Copies the files of a running orderer, as a crash would leave it. */
  #snapshot(name: string, folder: string): void {
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder);
    this.cluster.pause(name);
    for (const file of ['data.mdb', 'data.wal']) {
      copyFileSync(join(this.cluster.place(name).data, file), join(folder, file));
    }
    this.cluster.continue(name);
  }

  async #request<Reply>(name: string, verb: string, request = ''): Promise<Reply | null> {
    const subject = `cairn.mychannel.${verb}.${name}`;
    const reply = await this.#nats.request(subject, request, { timeout: 10_000 }).catch(() => null);
    return reply?.json<Reply>() ?? null;
  }

  cairn(...words: readonly string[]) {
    return cairnHere([...words, '--dir', this.cluster.directory]);
  }

  /** Returns the output of `cairn verify --data` if it fails, and otherwise null. */
  async #findDamage(name: string): Promise<string | null> {
    const folder = this.#folder('verified');
    this.#snapshot(name, folder);
    const { exitCode, stdout, stderr } = await this.cairn('verify', '--data', folder);
    return exitCode === 0 ? null : stdout + stderr;
  }

  /** Returns why the orderer does not report full health, or null if it does. */
  async #findProblem(name: string): Promise<string | null> {
    expect(this.cluster.isRunning(name), this.cluster.outputTail(name)).toBe(true);
    const info = await this.#request<InfoReply>(name, 'info');
    const isVoter = info?.voters?.some(({ id }) => id === info.node) === true;
    if (info?.problem !== null || !isVoter || info.leader === null) return JSON.stringify(info);
    const readiness = await this.cluster.readiness(name);
    return readiness?.ready === true ? null : JSON.stringify(readiness);
  }

  /** Returns the first block that the orderer cannot serve. Throws if it serves a wrong one. */
  async #findUnreadable(name: string): Promise<string | null> {
    for (let from = 0; from < this.#receipts.length; from += 50) {
      const reads = this.#receipts.slice(from, from + 50).map(async ({ block, blockHash }) => {
        const reply = await this.#request<{ block?: { hash: string } }>(name, 'fetch', `${block}`);
        if (reply?.block === undefined) return `block ${block}: ${JSON.stringify(reply)}`;
        expect(reply.block.hash).toBe(blockHash);
        return null;
      });
      const unreadable = (await Promise.all(reads)).find((each) => each !== null);
      if (unreadable !== undefined) return unreadable;
    }
    return null;
  }

  async #waitUntilNone(name: string, find: () => Promise<string | null>, pollMs = POLL_MS) {
    const deadlineMs = performance.now() + RECOVERY_MS;
    for (let found = await find(); found !== null; found = await find()) {
      if (performance.now() > deadlineMs)
        throw new Error(`${name} did not recover: ${found}\n${this.cluster.outputTail(name)}`);
      await sleep(pollMs);
    }
  }

  /** Does what the manual says if a majority has lost its votes. Returns whether that happened. */
  async #recoverIfNeeded(): Promise<boolean> {
    let isRecovered = false;
    await this.#waitUntilNone('the channel', async () => {
      const { stdout } = await this.cairn('status', '--json');
      const [status] = (JSON.parse(stdout) as ClusterStatus).channels;
      if (status === undefined) return stdout;
      if (status.leader !== null && status.up >= status.quorum) return null;
      const isDown = status.members.some(({ state }) => state === 'down');
      if (isDown || status.leader !== null || status.up >= status.quorum) return stdout;
      const { exitCode, stderr } = await this.cairn('recover', '-c', 'mychannel', '--yes');
      isRecovered ||= exitCode === 0;
      return `${stdout}\n${stderr}`;
    });
    return isRecovered;
  }

  damagedFilesOf(name: string): string[] {
    const { data } = this.cluster.place(name);
    return readdirSync(data).flatMap((file) => (/^damaged-/.test(file) ? join(data, file) : []));
  }

  /** Waits until the orderer reports health, and checks that the report is true. */
  async expectRepaired(name: string): Promise<void> {
    await this.#waitUntilNone(name, () => this.#findProblem(name));
    const damage = await this.#findDamage(name);
    if (this.damagedFilesOf(name).length > 0) expect(damage, `${name} reports health`).toBeNull();
    await this.#waitUntilNone(name, () => this.#findUnreadable(name));
    if (damage !== null) await this.#waitUntilNone(name, () => this.#findDamage(name), 3_000);
    await this.#waitUntilNone(name, () => this.#findProblem(name));
    for (const file of this.damagedFilesOf(name)) rmSync(file);
  }

  async #reset(): Promise<void> {
    const { cluster } = this;
    await Promise.all(cluster.names.map((name) => cluster.kill(name)));
    for (const name of cluster.names) {
      rmSync(cluster.place(name).data, { recursive: true });
      copyData(this.#folder(`saved-${name}`), cluster.place(name).data);
    }
    this.#receipts.length = BLOCKS;
    await Promise.all(cluster.names.map((name) => cluster.start(name)));
    await cluster.settled();
  }

  /** Runs one trial, and returns its description. Every third trial damages two members at once. */
  async run(seed: number): Promise<string> {
    const { cluster } = this;
    if (this.#isDirty) await this.#reset();
    this.#isDirty = true;
    const below = seededBelow(seed);
    const newest = await this.#submit(this.#receipts.length);
    expect(newest.block).toBeGreaterThan(Math.max(...this.#receipts.map(({ block }) => block)));
    this.#receipts.push(newest);
    await cluster.waitForHeight(newest.block + 1);
    const first = below(3);
    const victims = (seed % 3 === 2 ? [0, 1] : [0]).map((at) => cluster.names[(first + at) % 3]!);
    const isKilled = below(2) === 0;
    await Promise.all(victims.map((name) => (isKilled ? cluster.kill(name) : cluster.stop(name))));
    const story = victims.map((name, at) => {
      expect(treeDepthOf(readDataFile(this.fileOf(name)))).toBeGreaterThanOrEqual(3);
      // Each target comes up equally often, alone and with a second damaged member.
      const target = DAMAGE_TARGETS[(Math.floor(seed / 3) + seed + at * below(6)) % 6]!;
      const choices = below(3) === 0 ? [{ target }, {}] : [{ target }];
      const damages = damageFile(this.fileOf(name), below, choices);
      return `${name} (${isKilled ? 'killed' : 'stopped'}): ${damages.map((each) => each.name).join(', ')}`;
    });
    try {
      const restartsMs = victims.map(() => (below(2) === 0 ? below(1_500) : null));
      await Promise.all(victims.map((name, at) => this.#start(name, restartsMs[at] ?? null)));
      if (victims.length > 1 && (await this.#recoverIfNeeded())) story.push('recovered');
      for (const name of victims) {
        await this.#waitUntilNone(name, () => this.#findProblem(name));
        if (this.damagedFilesOf(name).length > 0) story.push(`${name} salvaged`);
        await this.expectRepaired(name);
      }
      for (const at of [below(BLOCKS), this.#receipts.length - 1]) {
        const { block, blockHash } = this.#receipts[at]!;
        expect(await this.#submit(at)).toMatchObject({ block, blockHash, duplicate: true });
      }
    } catch (cause) {
      throw new Error(`Seed ${seed} failed. ${story.join('; ')}`, { cause });
    }
    this.#isDirty = false;
    return `Seed ${seed}: ${story.join('; ')}`;
  }

  async #start(name: string, restartMs: number | null): Promise<void> {
    await this.cluster.start(name);
    if (restartMs === null) return;
    await sleep(restartMs);
    await this.cluster.kill(name);
    await this.cluster.start(name);
  }
}
