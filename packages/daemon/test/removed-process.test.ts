/**
 * Runs an orderer that was removed from one of its two channels, with a real disk and real NATS.
 * The removal is written to every data directory before the first start.
 */
import { readFileSync } from 'node:fs';
import {
  type Block,
  buildBlock,
  type ChannelConfig,
  changeSettings,
  configBlockPart,
  configOf,
  decodeGenesis,
  type Hash,
  nextNodes,
  orThrow,
  parseBlockNumber,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Index, MemberId, Term } from '@cairn/raft';
import { openLmdbDisk, Store } from '@cairn/store';
import { readCompleteLines, readCompleteText } from '@cairn/test/support/complete-lines';
import { fatal } from '@cairn/test/support/fatal';
import { parsePrometheus } from '@cairn/test/support/prometheus-text';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { OrdererConfig } from '../src/config.ts';
import { fetchJson } from './support/fetch-json.ts';
import { RunningCluster, seedOf } from './support/running-cluster.ts';
import { readEvents } from './support/server-sent-events.ts';

const names = ['orderer1', 'orderer2', 'orderer3'];
const REMOVED = 'orderer3';
const TERM = 2 as Term;

function configBlock(previous: Block, channelId: Hash, config: ChannelConfig): Block {
  const number = parseBlockNumber(previous.header.number + 1);
  const { timestampMs } = previous.header;
  const header = { kind: 'config', channelId, number, previousHash: previous.hash } as const;
  return buildBlock({
    crypto: nodeCrypto,
    signer: nodeCrypto.createSigner(seedOf('orderer1')),
    header: { ...header, timestampMs, term: TERM, proposer: 1 as never, configNumber: number },
    parts: [configBlockPart(number, config)],
  });
}

/**
 * Builds the config blocks that remove the orderer: the settings change, and the two
 * joint-consensus steps that remove its Raft node.
 */
function removalAfter(genesis: Block): readonly Block[] {
  const before = orThrow(configOf(genesis));
  const members = before.members.filter(({ name }) => name !== REMOVED);
  const blocks: Block[] = [];
  const steps = (config: ChannelConfig | null): void => {
    if (config === null) return;
    blocks.push(configBlock(blocks.at(-1) ?? genesis, genesis.hash, config));
    steps(nextNodes(config, () => true));
  };
  steps(changeSettings(before, { members }));
  return blocks;
}

async function writeRemoval({ directory, channels }: OrdererConfig): Promise<void> {
  const { genesis: path } = channels.find(({ name }) => name === 'mychannel')!;
  const bytes = new Uint8Array(readFileSync(path));
  const { block: genesis } = orThrow(decodeGenesis(nodeCrypto, bytes));
  const disk = await openLmdbDisk({ directory, mapBytes: 1024 ** 3, fatal });
  const store = Store.open(disk, { directory: null });
  const channel = store.channel(genesis.hash);
  const entries = removalAfter(genesis).map(({ header: { number }, bytes }) => ({
    index: (number + 1) as Index,
    term: TERM,
    kind: 'config' as const,
    block: { number, bytes },
  }));
  const hard = { term: TERM, vote: 0 as MemberId, commit: entries.at(-1)!.index };
  const update = { hard, truncateFrom: 0 as Index, entries, index: null };
  await new Promise<void>((done) => store.commit([{ channel, ...update }], done));
  await disk.close();
}

let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.start({
    orderers: names.length,
    channels: { mychannel: names, audit: names },
    prepare: writeRemoval,
  });
});
afterAll(() => cluster.end());

describe('an orderer that was removed from one of its two channels', () => {
  test('is ready, and votes in the other channel', async () => {
    const channels = ['mychannel', 'audit'].map((channel) => ({ channel, problem: null }));
    const { json: readiness } = await fetchJson(`${cluster.operations(REMOVED)}/readyz`);
    expect(readiness).toEqual({ ready: true, channels });
    await cluster.stopOrderer('orderer1');
    const url = `${cluster.door(REMOVED)}/v1/channels/audit/transactions`;
    const submit = () => fetchJson(url, { method: 'POST', body: 'two of three' });
    await until('a submission succeeds', async () => (await submit()).status === 200);
    await cluster.startOrderer('orderer1');
    await cluster.settled();
  });

  test('is not reported as broken by the cluster status or the metrics', async () => {
    // A survey omits the replies that take over a second, as they can on a loaded machine.
    const survey = async () => (await fetchJson(`${cluster.door(REMOVED)}/v1/cluster`)).json;
    await expect.poll(survey).toMatchObject({
      orderers: names.map((name) => ({ name, up: true })),
      channels: [
        { channel: 'audit', voters: 3, up: 3, problems: [] },
        { channel: 'mychannel', voters: 2, up: 2, problems: [] },
      ],
    });
    const text = await (await fetch(`${cluster.operations(REMOVED)}/metrics`)).text();
    const sizes = parsePrometheus(text).filter(({ name }) => name === 'cairn_raft_cluster_size');
    expect(sizes.map(({ value }) => value).sort()).toEqual([0, 3]);
  });

  test('has a REST API that reports the channel as its members do', async () => {
    const channel = `${cluster.door(REMOVED)}/v1/channels/mychannel`;
    const id = 'through-its-door';
    const events = await readEvents(`${channel}/events`);
    const submitted = await fetchJson(`${channel}/transactions`, {
      method: 'POST',
      body: 'two of two',
      headers: { 'Idempotency-Key': id },
    });
    expect(submitted).toMatchObject({ status: 200, json: { id, block: 4 } });
    expect(await events.take(1)).toMatchObject([{ event: 'block', id: '4' }]);
    events.close();
    // If the removed orderer still served this channel, it would get a third of the requests. Ask
    // often enough to notice that.
    for (let turn = 0; turn < 20; turn++) {
      const { json: said } = await fetchJson(`${channel}/transactions/${id}`);
      expect(said).toMatchObject({ state: 'committed', block: 4, height: 5 });
      expect((await fetchJson(channel)).json.height).toBe(5);
    }
    expect((await fetchJson(`${channel}/blocks/4`)).json.block.number).toBe(4);
  });

  test('logs the removal', () => {
    const lines = readCompleteLines(cluster.logFile(REMOVED));
    const [warning, ...others] = lines.map((line) => JSON.parse(line)).filter(isOfRemoval);
    expect(others).toEqual([]);
    expect(warning).toMatchObject({ channel: 'mychannel', node: REMOVED });
  });

  test('keeps both stored channels, even if its configuration lists only one', async () => {
    await cluster.stopOrderer(REMOVED);
    const config = cluster.configOf(REMOVED);
    const channels = config.channels.filter(({ name }) => name === 'mychannel');
    await cluster.startOrderer(REMOVED, { ...config, channels });
    await cluster.settled();
    const { json: readiness } = await fetchJson(`${cluster.operations(REMOVED)}/readyz`);
    expect(readiness.channels).toHaveLength(2);
    const log = () => readCompleteText(cluster.logFile(REMOVED));
    await expect.poll(log).toContain('holds channel audit, which the configuration does not name');
  });
});

const isOfRemoval = ({ msg = '' }: { readonly msg?: string }): boolean =>
  msg.includes('Block [3] removed this orderer from channel mychannel');
