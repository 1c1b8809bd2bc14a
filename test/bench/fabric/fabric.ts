/**
 * `fabric`: signed envelopes from their application until they are delivered in blocks, through three orderers of Fabric and
 * through three adapters and three Cairn orderers. No peer takes part, so all CPU time is spent on ordering.
 */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type BlockSigner, createSigner } from '@cairn/fabric';
import { credentials } from '@grpc/grpc-js';
import { common, orderer } from '@hyperledger/fabric-protos';
import { until } from '../../support/until.ts';
import { type Bench, say } from '../bench.ts';
import { dataFolder, readFlags, UsageError, type Values } from '../options.ts';
import { cpuSecondsOf, spentBetween } from '../support/cpu-time.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine } from '../support/machine.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
import { Network, type Service } from './network.ts';

const flags = {
  programs: {
    value: '',
    meaning: "folder with Fabric's orderer, osnadmin, cryptogen, configtxgen",
  },
  against: { value: '', meaning: 'another built checkout of Cairn' },
  timeouts: { value: '2s,10ms', meaning: 'the values of BatchTimeout to compare' },
  rounds: { value: 4, meaning: 'rounds of each, in turn, after one that is not measured' },
  transactions: { value: 10_000, meaning: 'transactions of 3 kB in a round' },
  streams: { value: 3, meaning: 'streams of the application, spread over the three addresses' },
  open: { value: 500, meaning: 'transactions of a stream that have no answer yet' },
  folder: dataFolder,
};

export const fabricBench: Bench = {
  name: 'fabric',
  summary: "envelopes until they are delivered, through adapters and through Fabric's own orderers",
  flags,
  run: async (words) => runFabricBench(readFlags(flags, words)),
};

type Client = orderer.AtomicBroadcastClient;

const varint = (value: number): number[] =>
  value < 128 ? [value] : [128 + (value % 128), ...varint(Math.floor(value / 128))];

/** A message of Protocol Buffers, by the numbers of its fields. */
const message = (fields: Readonly<Record<number, number | string | Buffer>>): Buffer =>
  Buffer.concat(
    Object.entries(fields).flatMap(([number, value]) => {
      const tag = Number(number) * 8;
      if (typeof value === 'number') return [Buffer.from([tag, ...varint(value)])];
      return [Buffer.from([tag + 2, ...varint(value.length)]), Buffer.from(value)];
    }),
  );

function envelopeOf(signer: BlockSigner, type: number, data: Buffer): common.Envelope {
  const { creator } = signer;
  const nonce = signer.nonce();
  const id = createHash('sha256').update(nonce).update(creator).digest('hex');
  const time = message({ 1: Math.floor(Date.now() / 1_000) });
  const channel = message({ 1: type, 3: time, 4: 'trial', 5: id });
  const header = message({ 1: channel, 2: message({ 1: creator, 2: nonce }) });
  const payload = message({ 1: header, 2: data });
  return common.Envelope.deserializeBinary(message({ 1: payload, 2: signer.sign(payload) }));
}

/** Orderers do not look into what was endorsed. */
function transactionOf(signer: BlockSigner): common.Envelope {
  const action = message({ 2: message({ 2: randomBytes(2_000) }) });
  return envelopeOf(signer, common.HeaderType.ENDORSER_TRANSACTION, message({ 1: action }));
}

/** The first block that it gives is the newest one. */
function follow(client: Client, signer: BlockSigner) {
  const newest = message({ 1: message({}) });
  const never = message({ 3: message({ 1: Number.MAX_SAFE_INTEGER }) });
  const stream = client.deliver().on('error', () => {});
  const request = message({ 1: newest, 2: never });
  stream.write(envelopeOf(signer, common.HeaderType.DELIVER_SEEK_INFO, request));
  return stream;
}

async function isServing(client: Client, signer: BlockSigner): Promise<boolean> {
  const stream = follow(client, signer);
  const [first] = await once(stream, 'data').catch(() => []);
  stream.cancel();
  return first?.hasBlock() === true;
}

/** `envelopes` is shared by all streams. */
async function broadcast(client: Client, envelopes: common.Envelope[], openMax: number) {
  const stream = client.broadcast();
  const send = (): void => {
    const next = envelopes.pop();
    if (next !== undefined) stream.write(next);
    else if (!stream.writableEnded) stream.end();
  };
  for (let open = 0; open < openMax; open++) send();
  for await (const answer of stream) {
    if (answer.getStatus() !== common.Status.SUCCESS) throw new Error(answer.getInfo());
    send();
  }
}

/** What is written behind has a second for it. */
const SETTLE_MS = 1_500;

async function measure(
  { processes }: Service,
  clients: readonly Client[],
  signer: BlockSigner,
  { transactions, streams, open }: Values<typeof flags>,
): Promise<Record<string, number>> {
  const envelopes = Array.from({ length: transactions }, () => transactionOf(signer));
  const blocks = follow(clients[0]!, signer);
  await once(blocks, 'data');
  const [before, startMs] = [cpuSecondsOf(processes), performance.now()];
  let [delivered, count] = [0, 0];
  const isDelivered = new Promise<void>((done) => {
    blocks.on('data', (answer: orderer.DeliverResponse) => {
      count++;
      delivered += answer.getBlock()?.getData()?.getDataList().length ?? 0;
      if (delivered >= transactions) done();
    });
  });
  await Promise.all(
    Array.from({ length: streams }, (_, at) => broadcast(clients[at % 3]!, envelopes, open)),
  );
  await isDelivered;
  const perSecond = (transactions * 1_000) / (performance.now() - startMs);
  blocks.cancel();
  await sleep(SETTLE_MS);
  const figures: Record<string, number> = { 'tx/s': perSecond, 'tx a block': transactions / count };
  for (const [name, seconds] of spentBetween(before, cpuSecondsOf(processes))) {
    for (const part of ['all', name.replace(/\d$/, 's')]) {
      const key = `CPU us a tx, ${part}`;
      figures[key] = (figures[key] ?? 0) + (seconds * 1e6) / transactions;
    }
  }
  return figures;
}

async function runFabricBench(values: Values<typeof flags>): Promise<void> {
  if (!existsSync(join(values.programs, 'osnadmin'))) {
    throw new UsageError('--programs must name the folder "bin" of Fabric 2.5 or 3.1.');
  }
  const folder = makeFolder(values.folder);
  for (const line of describeMachine(folder.path)) say(line);
  process.env.TMPDIR = folder.path;
  const network = new Network(resolve(values.programs), folder.path);
  const first = (name: string): Buffer =>
    readFileSync(join(network.user, name, readdirSync(join(network.user, name))[0]!));
  const signer = createSigner('OrgMSP', first('signcerts'), first('keystore'));
  const trust = credentials.createSsl(readFileSync(network.tlsAuthority));
  const services = new Map<string, Service>();
  for (const timeout of values.timeouts.split(',')) {
    services.set(`etcdraft, ${timeout}`, await network.etcdraft(timeout));
    services.set(`Cairn, ${timeout}`, await network.cairn(timeout));
    if (values.against === '') continue;
    const program = resolve(values.against, 'packages/cli/bin/cairn.js');
    services.set(`${values.against}, ${timeout}`, await network.cairn(timeout, program));
  }
  const sides = [...services].map(([name, service]) => ({
    name,
    service,
    clients: service.ports.map(
      (port) => new orderer.AtomicBroadcastClient(`localhost:${port}`, trust),
    ),
    rounds: [] as Record<string, number>[],
  }));
  for (let round = 0; round <= values.rounds; round++) {
    say(round === 0 ? 'warming up' : `round ${round} of ${values.rounds}`);
    for (const { name, service, clients, rounds } of sides) {
      for (const each of clients) await until(`${name} serves`, () => isServing(each, signer));
      const figures = await measure(service, clients, signer, values);
      if (round > 0) rounds.push(figures);
    }
  }
  for (const { name, service, rounds } of sides) {
    say(`\n${name}`);
    for (const key of Object.keys(rounds[0] ?? {})) {
      say(`  ${key.padEnd(24)} ${formatSpread(spreadOf(rounds.map((each) => each[key]!)), 0)}`);
    }
    await service.close();
  }
  await folder.remove();
}
