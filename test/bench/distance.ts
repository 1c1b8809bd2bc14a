/**
 * `distance`: alternates between nearby and distant orderers. The loss of throughput shows whether
 * the pipeline limits adapt to the round-trip time.
 */
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, type Values } from './options.ts';
import { describeRound } from './peers/report.ts';
import { planOf, runRound } from './peers/round.ts';
import { describeMachine } from './support/machine.ts';
import { spreadOf } from './support/statistics.ts';

const flags = {
  rounds: { value: 3, meaning: 'rounds of each, one after the other in turn' },
  seconds: { value: 8, meaning: 'measured seconds in a round' },
  'warm-up': { value: 20, meaning: 'seconds of load before that' },
  size: { value: 256, meaning: 'bytes of a payload' },
  apart: { value: 160, meaning: 'ms from one orderer to another and back' },
  open: { value: 0, meaning: 'transactions open at once; 0 = the default of the client library' },
  lone: { value: 50, meaning: 'sequential submissions at the idle cluster' },
  folder: dataFolder,
};

export const distanceBench: Bench = {
  name: 'distance',
  summary: 'throughput with orderers far apart, beside the same cluster without distance',
  flags,
  run: async (words) => runDistance(readFlags(flags, words)),
};

async function runDistance(values: Values<typeof flags>): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  const plan = planOf(values, values.size, values.lone);
  const rates: { readonly near: number[]; readonly far: number[] } = { near: [], far: [] };
  for (let number = 1; number <= values.rounds; number++) {
    for (const [place, apartMs] of [['near', 0] as const, ['far', values.apart] as const]) {
      const round = await runRound('Cairn', plan, { apartMs });
      rates[place].push(round.transactionsPerSecond);
      const lone = round.report.loneLatencyMs.p50.toFixed(1);
      const words = describeRound(round);
      say(
        `round ${number} of ${values.rounds}  ${String(apartMs).padStart(4)} ms apart  ${words}, lone ${lone} ms`,
      );
    }
  }
  const share = spreadOf(rates.far).median / spreadOf(rates.near).median;
  const paired = spreadOf(rates.far.map((rate, i) => rate / rates.near[i]!));
  const range = `${paired.min.toFixed(2)}..${paired.max.toFixed(2)} round by round`;
  say(`\nfar / near: ${share.toFixed(2)} of the medians; ${range}`);
}
