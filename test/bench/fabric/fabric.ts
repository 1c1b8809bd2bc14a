/**
 * `fabric`: measures throughput, or latency at a fixed rate, from the submission of signed
 * envelopes to their delivery in blocks, with etcdraft and with Cairn. No peer takes part, so all
 * CPU time is spent on ordering.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BlockSigner } from '@cairn/fabric';
import { common, type orderer } from '@hyperledger/fabric-protos';
import { type Bench, say } from '../bench.ts';
import { readFlags, type Values } from '../options.ts';
import { cpuSecondsOf, spentBetween } from '../support/cpu-time.ts';
import type { Figures } from '../support/report.ts';
import { compare, cpuFigures, networkFlags, type Side, withServices } from './comparison.ts';
import type { Service } from './network.ts';
import { type Client, connect, envelopeOf, follow } from './orderer-client.ts';
import { type Committer, measureLone, measureRate, rateFlags } from './rate.ts';
import { message } from './wire.ts';

const flags = {
  ...networkFlags,
  rounds: { value: 4, meaning: 'measured rounds, after a warm-up' },
  transactions: { value: 10_000, meaning: 'transactions of 3 kB in a round' },
  streams: { value: 3, meaning: 'streams of the application, spread over the three addresses' },
  open: { value: 500, meaning: 'unanswered transactions per stream' },
  rate: { value: 0, meaning: 'send this many transactions per second, each on its own stream' },
  ...rateFlags,
};

export const fabricBench: Bench = {
  name: 'fabric',
  summary: "envelopes until they are delivered, through adapters and through Fabric's own orderers",
  flags,
  run: async (words) => runFabricBench(readFlags(flags, words)),
};

/** Orderers do not parse the endorsed action, so it can be random. */
function transactionOf(signer: BlockSigner): common.Envelope {
  const action = message({ 2: message({ 2: randomBytes(2_000) }) });
  return envelopeOf(signer, common.HeaderType.ENDORSER_TRANSACTION, message({ 1: action }));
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

/** The wait after the load. It lets deferred writes finish, so that their CPU time is counted. */
const SETTLE_MS = 1_500;

async function measure(
  { processes }: Service,
  clients: readonly Client[],
  signer: BlockSigner,
  { transactions, streams, open }: Values<typeof flags>,
): Promise<Figures> {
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
  const cpu = cpuFigures(spentBetween(before, cpuSecondsOf(processes)), transactions);
  return { 'tx/s': perSecond, 'tx per block': transactions / count, ...cpu };
}

/** Acts like a peer's Gateway: sends each transaction to a random orderer, and follows just one. */
function createCommitter(clients: readonly Client[], signer: BlockSigner): Committer {
  const waiting = new Map<string, (block: number) => void>();
  follow(clients[0]!, signer).on('data', (answer: orderer.DeliverResponse) => {
    const block = answer.getBlock();
    for (const bytes of block?.getData()?.getDataList_asU8() ?? []) {
      const signature = common.Envelope.deserializeBinary(bytes).getSignature_asB64();
      waiting.get(signature)?.(block!.getHeader()!.getNumber());
      waiting.delete(signature);
    }
  });
  return {
    async commit() {
      const envelope = transactionOf(signer);
      const block = new Promise<number>((done) => waiting.set(envelope.getSignature_asB64(), done));
      await broadcast(clients[randomInt(clients.length)]!, [envelope], 1);
      const acceptedAtMs = performance.now();
      return { block: await block, acceptedAtMs };
    },
  };
}

async function runFabricBench(values: Values<typeof flags>): Promise<void> {
  await withServices(values, async (network, sides) => {
    const { signer } = network;
    const clients = new Map(sides.map((side) => [side, connect(network, side.service)]));
    say('warming up');
    if (values.rate === 0) {
      const saturate = (side: Side) => measure(side.service, clients.get(side)!, signer, values);
      for (const side of sides) await saturate(side);
      await compare(sides, 'saturated', values.rounds, saturate);
    } else {
      const committers = new Map(
        sides.map((side) => [side, createCommitter(clients.get(side)!, signer)]),
      );
      const warmUp = { rate: values.rate, seconds: values['warm-up'] };
      await Promise.all([...committers.values()].map((each) => measureRate(each, warmUp, [])));
      await compare(sides, 'fixed rate', values.rounds, async (side) => ({
        ...(await measureLone(committers.get(side)!, values.lone)),
        ...(await measureRate(committers.get(side)!, values, side.service.processes)),
      }));
    }
    for (const client of [...clients.values()].flat()) client.close();
  });
}
