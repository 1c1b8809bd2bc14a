/**
 * Kills orderers while they migrate, write and merge the id index, and submits old ids again
 * throughout. Fails if an id is ordered twice, or gets a receipt that differs from its original
 * one.
 *
 * The second run also flips a bit in the index of each killed orderer, except the last one, so that
 * one member can always answer.
 */
import { randomInt, randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChannelClient, isReceipt } from '@cairn/client';
import { openLmdbDisk } from '@cairn/store';
import { fatal } from '../../support/fatal.ts';
import { say } from '../bench.ts';
import { CHANNEL, thisCheckout } from '../peers/cairn-cluster.ts';
import { type Orderer, ScaleCluster } from './cluster.ts';
import type { ScaleOptions } from './flags.ts';
import { addChannel, format } from './load.ts';

const OLD_IDS = 150_000;
const BATCH_IDS = 500;
const PAUSE_MS_MAX = 300;
/**
 * The database key of a channel's record consists of this byte, the channel's slot number, one
 * letter for the table, and the key within that table.
 */
const CHANNEL_RECORDS = 0x10;
const TABLE_AT = 5;
const INDEX_TABLES = 'Xefp';

export async function measureKills(folder: string, options: ScaleOptions): Promise<void> {
  for (const flipsBits of [false, true]) {
    say(`\nkills: ${options.kills} kills${flipsBits ? ', with flipped bits in the index' : ''}`);
    await ScaleCluster.run({ folder, checkout: options.against || thisCheckout }, (cluster) =>
      run(cluster, options.kills, flipsBits),
    );
    rmSync(folder, { recursive: true });
  }
}

/** Remembers the position in each id's first receipt, and checks later receipts against it. */
export class Receipts {
  readonly ids: string[] = [];
  readonly positions = new Map<string, string>();
  repeated = 0;

  async submit(channel: ChannelClient, ids: readonly string[]): Promise<void> {
    const submissions = ids.map((id) => ({ id, payload: id }));
    for await (const { outcome } of channel.submitMany(submissions, { untilCommitted: true })) {
      if (!isReceipt(outcome)) {
        if (outcome.error.code === 'DATA_DAMAGED') continue;
        throw new Error(`A transaction was rejected: ${JSON.stringify(outcome)}`);
      }
      const position = `${outcome.block}/${outcome.index}`;
      const first = this.positions.get(outcome.id);
      if (first === undefined) this.ids.push(outcome.id);
      else if (first === position) this.repeated += 1;
      else throw new Error(`${outcome.id} got a receipt for ${first}, and then for ${position}.`);
      this.positions.set(outcome.id, position);
    }
  }

  async compareWithChain(channel: ChannelClient): Promise<void> {
    const chain = new Map<string, string>();
    const { number: newest } = await channel.block('newest');
    for await (const block of channel.blocks({ from: 1, to: newest })) {
      for (const [index, { id }] of block.transactions.entries()) {
        if (chain.has(id)) throw new Error(`${id} was ordered twice.`);
        chain.set(id, `${block.number}/${index}`);
      }
    }
    for (const [id, position] of this.positions) {
      if (chain.get(id) !== position) throw new Error(`${id} is not at ${position}.`);
    }
  }
}

const newIds = (length: number): string[] => Array.from({ length }, () => randomUUID());

async function run(cluster: ScaleCluster, kills: number, flipsBits: boolean): Promise<void> {
  const receipts = new Receipts();
  await addChannel(cluster, CHANNEL);
  const client = await cluster.connect();
  const channel = client.channel(CHANNEL);
  await receipts.submit(channel, newIds(OLD_IDS));
  await cluster.stopAll();
  await Promise.all(cluster.orderers.map((orderer) => orderer.start(thisCheckout)));
  let isKilling = true;
  const write = async (): Promise<void> => {
    while (isKilling) {
      const { ids } = receipts;
      const old = new Set(Array.from({ length: BATCH_IDS }, () => ids[randomInt(ids.length)]!));
      await receipts.submit(channel, [...old, ...newIds(BATCH_IDS)]);
      await sleep(randomInt(PAUSE_MS_MAX));
    }
  };
  const kill = async (): Promise<void> => {
    await killRepeatedly(cluster, kills, flipsBits);
    isKilling = false;
  };
  await Promise.all([write(), kill()]);
  await receipts.compareWithChain(channel);
  await client.close();
  const { ids, repeated } = receipts;
  say(
    `  ${format(ids.length)} ids, each ordered once; ${format(repeated)} repeated receipts match.`,
  );
}

async function killRepeatedly(
  { orderers }: ScaleCluster,
  kills: number,
  flipsBits: boolean,
): Promise<void> {
  let duringBackgroundWork = 0;
  let flips = 0;
  for (let count = 0; count < kills; count++) {
    const victim = orderers[count % orderers.length]!;
    const isOpen = async () => (await victim.gauge('cairn_ledger_height')) > 0;
    await victim.waitFor('it opened the channel', isOpen, 20);
    await sleep(randomInt(PAUSE_MS_MAX));
    if ((await victim.gauge('cairn_index_merge_backlog_ids')) > 0) duringBackgroundWork += 1;
    await victim.kill();
    if (flipsBits && victim !== orderers.at(-1)) {
      await flipIndexBit(victim);
      flips += 1;
    }
    await victim.start(thisCheckout);
    await victim.waitForProbe('/readyz');
  }
  say(`  ${duringBackgroundWork} kills during a migration or merge; ${flips} flipped bits.`);
}

/** Flips a bit in the id index, in one of the first `recordsMax` records of one of `tables`. */
export async function flipIndexBit(
  { directory }: Orderer,
  tables = INDEX_TABLES,
  recordsMax = 100_000,
): Promise<void> {
  const disk = await openLmdbDisk({ directory, fatal });
  const range = { from: Uint8Array.of(CHANNEL_RECORDS), to: Uint8Array.of(CHANNEL_RECORDS + 1) };
  const [first] = disk.range({ ...range, limit: 1 });
  const records = [...tables].flatMap((table) => {
    const keyOf = (letter: number) => Uint8Array.of(...first!.key.subarray(0, TABLE_AT), letter);
    const letter = table.charCodeAt(0);
    const inTable = disk.range({ from: keyOf(letter), to: keyOf(letter + 1), limit: recordsMax });
    return inTable.length === 0 ? [] : [inTable[randomInt(inTable.length)]!];
  });
  const { key, value } = records[randomInt(records.length)]!;
  value[randomInt(value.length)]! ^= 1 << randomInt(8);
  await new Promise<void>((resolve) => disk.commit([{ type: 'put', key, value }], resolve));
  await disk.close();
}
