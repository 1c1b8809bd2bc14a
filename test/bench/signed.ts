/**
 * `signed`: compares throughput in channels with and without a writer policy.
 *
 * Rounds are interleaved, because machine speed drifts.
 */
import { randomBytes } from 'node:crypto';
import { SignatureThreads } from '@cairn/daemon';
import { decodeSeed, encodeKey, encodeSeed, orThrow, type SignedMessage } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, type Values } from './options.ts';
import { planOf, runRound } from './peers/round.ts';
import { describeMachine } from './support/machine.ts';
import { formatSpread, spreadOf } from './support/statistics.ts';

const flags = {
  rounds: { value: 3, meaning: 'rounds of each, one after the other in turn' },
  seconds: { value: 8, meaning: 'measured seconds in a round' },
  'warm-up': { value: 20, meaning: 'seconds of load before that' },
  size: { value: 256, meaning: 'bytes of a record' },
  open: { value: 0, meaning: 'transactions open at once; 0 = the default of the client library' },
  records: { value: 64, meaning: 'records in a signed transaction' },
  folder: dataFolder,
};

export const signedBench: Bench = {
  name: 'signed',
  summary: 'signed transactions in a channel with writers, beside unsigned ones',
  flags,
  run: async (words) => runSigned(readFlags(flags, words)),
};

const seed = encodeSeed(new Uint8Array(randomBytes(32)));
const signer = nodeCrypto.createSigner(orThrow(decodeSeed(seed)));
const writers = { keys: [encodeKey(signer.publicKey)] };

const VERIFIED = 20_000;

/** Measures signature verifications per CPU second, including messaging with worker threads. */
async function verifiedOnOneCore(): Promise<number> {
  const threads = new SignatureThreads(1);
  const message = new Uint8Array(randomBytes(117));
  const signed = { author: signer.publicKey, message, signature: signer.sign(message) };
  const verify = (count: number): Promise<readonly boolean[]> =>
    new Promise((resolve) => threads.verify(Array<SignedMessage>(count).fill(signed), resolve));
  await verify(1_000);
  const before = process.cpuUsage();
  await verify(VERIFIED);
  const { user, system } = process.cpuUsage(before);
  await threads.close();
  return (VERIFIED * 1e6) / (user + system);
}

async function runSigned(values: Values<typeof flags>): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  const perSecond = Math.round(await verifiedOnOneCore()).toLocaleString('en-US');
  say(`a core verifies ${perSecond} signatures a second`);
  const unsigned = planOf(values, values.size);
  const variants = [
    { name: 'unsigned', plan: unsigned, options: {} },
    ...[values.records, 1].map((records) => ({
      name: `${records} signed`,
      plan: { ...unsigned, packedTransactions: records, authorSeed: seed },
      options: { policies: { writers } },
    })),
  ];
  const rates = new Map<string, number[]>(variants.map(({ name }) => [name, []]));
  for (let number = 1; number <= values.rounds; number++) {
    for (const { name, plan, options } of variants) {
      const round = await runRound('Cairn', plan, options);
      const { transactionsPerSecond: rate, cpuSeconds, loadAverage } = round;
      rates.get(name)!.push(rate);
      const shown = `${Math.round(rate).toLocaleString('en-US')} records/s`;
      // Milliseconds per 1,000 records equal microseconds per record.
      const leaderUs = (1000 * (cpuSeconds.get('leader') ?? Number.NaN)).toFixed(1);
      const load = `(load average before: ${loadAverage.toFixed(2)})`;
      say(
        `round ${number} of ${values.rounds}  ${name.padEnd(10)} ${shown}, ${leaderUs} us of the leader for each ${load}`,
      );
    }
  }
  const first = rates.get('unsigned')!;
  for (const [name, all] of rates) {
    const share = spreadOf(all.map((rate, at) => rate / first[at]!));
    say(
      `${name.padEnd(10)} ${formatSpread(spreadOf(all), 0)} records/s, ${formatSpread(share, 2)}`,
    );
  }
}
