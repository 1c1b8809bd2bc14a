/**
 * `peers`: compares bulk throughput with JetStream's and with another checkout's. All clusters stay
 * up throughout, and take turns under load.
 */
import { randomBytes } from 'node:crypto';
import { decodeSeed, encodeKey, encodeSeed, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { type Bench, say } from './bench.ts';
import { dataFolder, type Flags, parseCounts, readFlags, type Values } from './options.ts';
import { startBulkClient, THROUGHPUT } from './support/bulk.ts';
import { startCairn } from './support/cairn-cluster.ts';
import { type Checkout, checkoutsOf, otherCheckout } from './support/checkout.ts';
import { startJetStream } from './support/jetstream-cluster.ts';
import { CHANNEL } from './support/load.ts';
import { type Figures, format, report, reportLoadRatios, systemOf } from './support/report.ts';
import { waitUntilQuiet } from './support/resources.ts';
import { runRounds, type Trial } from './support/rounds.ts';
import { type Workspace, withWorkspace } from './support/workspace.ts';

const flags = {
  against: otherCheckout,
  'no-jetstream': { value: false, meaning: 'do not measure JetStream' },
  rounds: { value: 5, meaning: 'measurements of each system' },
  seconds: { value: 4, meaning: 'duration of one measurement' },
  'warm-up': { value: 15, meaning: 'unmeasured seconds of each load on Cairn' },
  size: { value: 1024, meaning: 'record size in bytes' },
  signed: {
    value: '',
    meaning: 'also sign transactions with these numbers of records, separated by commas',
  },
  apart: { value: 0, meaning: "round-trip time between Cairn's orderers, in ms" },
  open: { value: 0, meaning: "transactions in flight on Cairn; 0 uses the library's default" },
  window: { value: 0, meaning: 'messages in flight on JetStream; 0 finds the best number' },
  gogc: { value: 0, meaning: "GOGC of JetStream's servers; 0 uses Go's default" },
  folder: dataFolder,
} as const satisfies Flags;

type Options = Values<typeof flags>;

const UNSIGNED = 'unsigned';
const SIGNED_CHANNEL = 'signed';
const WINDOWS = [4, 8, 16, 32, 64, 128];
const MESSAGE_BYTES = 64 * 1024;

export const peersBench: Bench = {
  name: 'peers',
  summary: 'bulk throughput, latency and CPU time, beside JetStream with three replicas',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const checkouts = checkoutsOf(options.against);
    const signed = options.signed === '' ? [] : parseCounts('signed', options.signed);
    await withWorkspace(options.folder, async (workspace) => {
      const trials: Trial[] = [];
      for (const checkout of checkouts) {
        trials.push(...(await prepareCairn(workspace, checkout, signed, options)));
      }
      if (!options['no-jetstream']) trials.push(await prepareJetStream(workspace, options));
      trials.sort((left, right) => right.load.localeCompare(left.load));
      const results = await runRounds(trials, options.rounds);
      report(`Bulk load, ${options.size}-byte records`, results);
      reportLoadRatios('Signed / unsigned', results, THROUGHPUT, () => UNSIGNED);
    });
  },
};

async function prepareCairn(
  workspace: Workspace,
  checkout: Checkout,
  signed: readonly number[],
  options: Options,
): Promise<Trial[]> {
  const system = systemOf('Cairn', checkout);
  const cluster = await startCairn(workspace, checkout, { apartMs: options.apart });
  await cluster.addChannel(CHANNEL);
  const authorSeed = encodeSeed(new Uint8Array(randomBytes(32)));
  if (signed.length > 0) {
    const { publicKey } = nodeCrypto.createSigner(orThrow(decodeSeed(authorSeed)));
    const policies = { writers: { keys: [encodeKey(publicKey)] } };
    await cluster.addChannel(SIGNED_CHANNEL, { policies });
  }
  const loads = [
    { load: UNSIGNED, records: 1, channel: CHANNEL },
    ...signed.map((records) => ({
      load: `signed, ${records} per transaction`,
      records,
      channel: SIGNED_CHANNEL,
      authorSeed,
    })),
  ];
  const trials: Trial[] = [];
  for (const { load, records, ...target } of loads) {
    const cairn = { checkout: checkout.path, ...target };
    const plan = { url: cluster.broker.url, sizeBytes: options.size, records, cairn };
    const client = await startBulkClient(workspace, plan);
    const measure = async (seconds = options.seconds): Promise<Figures> => {
      const servers = { ...(await cluster.findRoles(target.channel)), NATS: [cluster.broker] };
      const figures = await client.measure({ seconds, window: options.open }, servers);
      // Merges of the id index must not slow down the next system.
      await waitUntilQuiet(cluster.orderers);
      return figures;
    };
    say(`Warming up: ${load}, ${system}`);
    await measure(options['warm-up']);
    trials.push({ system, load, measure });
  }
  return trials;
}

async function prepareJetStream(workspace: Workspace, options: Options): Promise<Trial> {
  const { url, roles } = await startJetStream(workspace, { garbagePercent: options.gogc });
  const records = Math.max(1, Math.floor(MESSAGE_BYTES / options.size));
  const client = await startBulkClient(workspace, { url, sizeBytes: options.size, records });
  // The search for the fastest window is also the warm-up.
  let best = { window: 0, rate: -1 };
  for (const window of options.window > 0 ? [options.window] : WINDOWS) {
    const rate = (await client.measure({ seconds: 1, window }, roles))[THROUGHPUT]!;
    say(`Warming up: JetStream, ${window} messages of ${records} records: ${format(rate)}/s`);
    if (rate > best.rate) best = { window, rate };
  }
  const request = { seconds: options.seconds, window: best.window };
  return { system: 'JetStream', load: UNSIGNED, measure: () => client.measure(request, roles) };
}
