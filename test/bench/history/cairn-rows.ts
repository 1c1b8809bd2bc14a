/** The rows of the `history` benchmark for one checkout, whose three voters hold the same ledger. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { say } from '../bench.ts';
import { type CairnCluster, startCairn } from '../support/cairn-cluster.ts';
import { type Checkout, cliOf } from '../support/checkout.ts';
import { buildOnce } from '../support/folder.ts';
import { installLedger, writeLedger } from '../support/ledger/data-files.ts';
import { History, PAYLOAD_BYTES } from '../support/ledger/history.ts';
import { CHANNEL, payloadOf, timeMs } from '../support/load.ts';
import { type Figures, format } from '../support/report.ts';
import { loadIntoCache, ownMemoryMiB, waitUntilQuiet } from '../support/resources.ts';
import { percentile } from '../support/statistics.ts';
import type { Workspace } from '../support/workspace.ts';
import { measureCost } from './cost.ts';

/** In the order of measurement. The writer lengthens the ledger, so its row comes last. */
export const ONLINE_ROWS = ['archive', 'replay', 'catch-up', 'archive-writer'] as const;
export const OFFLINE_ROWS = ['verify-archive', 'follow-csv'] as const;
type Row = (typeof ONLINE_ROWS)[number] | (typeof OFFLINE_ROWS)[number];

const GENESIS_FILE = 'genesis.block';
const BLOCKS_PER_COMMIT = 1_000;
const POLL_MS = 500;
const WARM_UP_WRITES = 300;

interface Ledger {
  readonly directory: string;
  readonly blocks: number;
}

interface Writer {
  readonly rate: number;
  readonly seconds: number;
}

export async function buildLedger(parent: string, blocks: number): Promise<Ledger> {
  const directory = join(parent, `history-${blocks}-blocks`);
  await buildOnce(directory, async (unfinished) => {
    say(`Building a ledger of ${format(blocks)} blocks.`);
    const roles = ['voter', 'voter', 'voter'] as const;
    const history = new History({ height: blocks, terms: 100, changes: 10, roles });
    await writeLedger(unfinished, history, (writer) =>
      writer.appendInterleaved(blocks, BLOCKS_PER_COMMIT),
    );
    writeFileSync(join(unfinished, GENESIS_FILE), history.genesis.bytes);
  });
  return { directory, blocks };
}

export class CairnHistory {
  readonly #cluster: CairnCluster;
  readonly #channel: ChannelClient;
  readonly #ledger: Ledger;
  readonly #writer: Writer;
  readonly #archive: string;
  readonly #output: string;

  private constructor(
    cluster: CairnCluster,
    channel: ChannelClient,
    ledger: Ledger,
    writer: Writer,
  ) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#ledger = ledger;
    this.#writer = writer;
    this.#archive = join(cluster.folder, 'archive');
    this.#output = join(cluster.folder, 'output');
  }

  static async start(workspace: Workspace, checkout: Checkout, ledger: Ledger, writer: Writer) {
    const cluster = await startCairn(workspace, checkout, {
      prepare: (orderer) => installLedger(ledger.directory, orderer),
    });
    await cluster.waitUntilReady();
    const client = await cluster.connect();
    workspace.defer(() => client.close());
    const channel = client.channel(CHANNEL);
    await channel.block(ledger.blocks - 1, { certified: true, timeoutMs: 120_000 });
    await waitUntilQuiet(cluster.orderers);
    return new CairnHistory(cluster, channel, ledger, writer);
  }

  /** The offline rows need an archive, and run without orderers. */
  async prepare(row: Row): Promise<void> {
    if (!OFFLINE_ROWS.some((each) => each === row)) return;
    if (!existsSync(this.#archive)) await this.measure('archive');
    await this.#cluster.stopAll();
  }

  measure(row: Row): Promise<Figures> {
    const genesis = join(this.#ledger.directory, GENESIS_FILE);
    const source = ['--archive', this.#archive, '--genesis', genesis];
    for (const { directory } of this.#running) loadIntoCache(directory);
    switch (row) {
      case 'archive':
        return this.#measureCommand(this.#archiveWords(this.#archive));
      case 'replay':
        return this.#measureCost(() => this.#replay());
      case 'catch-up':
        return this.#measureCatchUp();
      case 'archive-writer':
        return this.#measureWriter();
      case 'verify-archive':
        return this.#measureCommand(['verify', ...source]);
      case 'follow-csv':
        return this.#measureCommand(['follow', ...source, '--csv']);
    }
  }

  get #running() {
    return this.#cluster.orderers.filter(({ current }) => current?.isRunning());
  }

  #measureCost(work: () => Promise<unknown>): Promise<Figures> {
    return measureCost(this.#ledger.blocks, () => [this.#cluster.broker, ...this.#running], work);
  }

  /** Also empties the directory, so that the command copies every block. */
  #archiveWords(directory: string): string[] {
    rmSync(directory, { recursive: true, force: true });
    const { url } = this.#cluster.broker;
    return ['archive', '-c', CHANNEL, '--server', url, '--to', directory, '--once'];
  }

  #startCommand(words: readonly string[]): Promise<GuardedProcess> {
    const { checkout, folder } = this.#cluster;
    rmSync(this.#output, { force: true });
    const parameters = [cliOf(checkout), ...words, '--dir', folder];
    return startGuarded({ command: process.execPath, parameters, outputFile: this.#output });
  }

  async #measureCommand(words: readonly string[]): Promise<Figures> {
    let peakMiB = 0;
    const cost = await this.#measureCost(async () => {
      const command = await this.#startCommand(words);
      const timer = setInterval(() => {
        try {
          peakMiB = Math.max(peakMiB, ownMemoryMiB(command.pid) || 0);
        } catch {
          // The command has just exited.
        }
      }, POLL_MS / 5);
      const exitCode = await command.ended;
      clearInterval(timer);
      if (exitCode !== 0) throw new Error(`${words[0]} failed: ${command.output().slice(-2_000)}`);
    });
    return { ...cost, 'Peak memory of the command, MiB': peakMiB };
  }

  async #replay(): Promise<void> {
    const { blocks } = this.#ledger;
    let bytes = 0;
    for await (const block of this.#channel.blocks({ from: 0, to: blocks - 1 }))
      for (const { payload } of block.transactions) bytes += payload.length;
    if (bytes < 0.99 * blocks * PAYLOAD_BYTES) throw new Error(`Replayed only ${bytes} bytes.`);
  }

  async #measureCatchUp(): Promise<Figures> {
    const cluster = this.#cluster;
    const member = (await cluster.findRoles(CHANNEL)).followers[0]!;
    await member.stop();
    rmSync(member.directory, { recursive: true });
    const hasAll = async () => (await member.gauge('cairn_ledger_height')) >= this.#ledger.blocks;
    const cost = await this.#measureCost(async () => {
      await member.start(cluster.checkout);
      await member.waitFor('it had every block', hasAll, POLL_MS);
    });
    await cluster.waitUntilReady();
    await waitUntilQuiet(cluster.orderers);
    return cost;
  }

  /** Writes at a fixed rate until the archiver has finished, or the time is over. */
  async #measureWriter(): Promise<Figures> {
    const { rate, seconds } = this.#writer;
    const payload = payloadOf(PAYLOAD_BYTES);
    const write = () => timeMs(() => this.#channel.submit(payload));
    for (let done = 0; done < WARM_UP_WRITES; done++) await write();
    const command = await this.#startCommand(this.#archiveWords(`${this.#archive}-unfinished`));
    const writes: Promise<number>[] = [];
    const timer = setInterval(() => writes.push(write()), 1_000 / rate);
    await Promise.race([command.ended, sleep(seconds * 1_000)]);
    clearInterval(timer);
    const sorted = Float64Array.from(await Promise.all(writes)).sort();
    await command.kill();
    return {
      'Writer p99, ms': percentile(sorted, 0.99),
      'Writer p50, ms': percentile(sorted, 0.5),
    };
  }
}
