/**
 * `fabric`: measures throughput from the submission of signed envelopes to their delivery in
 * blocks, with etcdraft and with Cairn. No peer takes part, so all CPU time is spent on ordering.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BlockSigner } from '@cairn/fabric';
import { common, type orderer } from '@hyperledger/fabric-protos';
import { type Bench, say } from '../bench.ts';
import { readFlags, type Values } from '../options.ts';
import { cpuSecondsOf, spentBetween } from '../support/cpu-time.ts';
import { type Figures, networkFlags, report, withServices } from './comparison.ts';
import type { Service } from './network.ts';
import { type Client, connect, envelopeOf, follow } from './orderer-client.ts';
import { message } from './wire.ts';

const flags = {
  ...networkFlags,
  rounds: { value: 4, meaning: 'measured rounds, after one for warming up' },
  transactions: { value: 10_000, meaning: 'transactions of 3 kB in a round' },
  streams: { value: 3, meaning: 'streams of the application, spread over the three addresses' },
  open: { value: 500, meaning: 'unanswered transactions per stream' },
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
  const figures: Figures = { 'tx/s': perSecond, 'tx per block': transactions / count };
  for (const [name, seconds] of spentBetween(before, cpuSecondsOf(processes))) {
    for (const part of ['all', name.replace(/\d$/, 's')]) {
      const key = `CPU µs per tx, ${part}`;
      figures[key] = (figures[key] ?? 0) + (seconds * 1e6) / transactions;
    }
  }
  return figures;
}

async function runFabricBench(values: Values<typeof flags>): Promise<void> {
  await withServices(values, async (network, sides) => {
    const clients = sides.map(({ service }) => connect(network, service));
    for (let round = 0; round <= values.rounds; round++) {
      say(round === 0 ? 'warming up' : `round ${round} of ${values.rounds}`);
      for (const [index, { service, rounds }] of sides.entries()) {
        const figures = await measure(service, clients[index]!, network.signer, values);
        if (round > 0) rounds.push(figures);
      }
    }
    for (const side of sides) report(side);
  });
}
