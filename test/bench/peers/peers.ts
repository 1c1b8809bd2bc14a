/**
 * `peers`: compares Cairn with JetStream. Rounds are interleaved because machine speed drifts, so
 * compare only figures from the same run, and prefer medians to single rounds.
 */
import { resolve } from 'node:path';
import { type Bench, say, sayMeanwhile } from '../bench.ts';
import { dataFolder, type Flags, readFlags, type Values } from '../options.ts';
import { describeMachine, isMemory } from '../support/machine.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
import { describeRate, describeRound, describeRounds } from './report.ts';
import {
  planOf,
  type Round,
  type RoundOptions,
  type RoundPlan,
  runRound,
  type SystemName,
} from './round.ts';

const flags = {
  quick: {
    value: false,
    meaning: 'one short round: two minutes; the full run is the one to quote',
  },
  rounds: { value: 5, meaning: 'rounds of each system, one after the other in turn' },
  seconds: { value: 8, meaning: 'measured seconds in a round' },
  'warm-up': { value: 30, meaning: 'seconds of load before that: V8 compiles while it runs' },
  size: { value: 1024, meaning: 'bytes of a payload' },
  open: { value: 0, meaning: 'transactions open at once on Cairn; 0 = the default of its library' },
  window: { value: 0, meaning: 'messages open at once on JetStream; 0 = tries which is best' },
  gogc: { value: 0, meaning: "GOGC of JetStream's servers; 0 = Go's default. Our broker has 1000" },
  pack: { value: 0, meaning: 'transactions in a JetStream message; 0 = as many as fit 64 KiB' },
  lone: { value: 300, meaning: 'sequential submissions at the idle cluster' },
  against: { value: '', meaning: 'instead of JetStream: another built checkout of Cairn' },
  folder: dataFolder,
} as const satisfies Flags;

type PeersFlags = Values<typeof flags>;

const QUICK = { rounds: 1, seconds: 6, 'warm-up': 12, lone: 100 };
/** The number of requests that the plain NATS client keeps in flight. */
const BARE_OPEN = 512;
const WINDOWS = [4, 8, 16, 32, 64, 128];
const WINDOW_TRIAL = { warmUpMs: 1000, measureMs: 2000, loneTransactions: 1 };
const PACK_BYTES = 64 * 1024;

export const peersBench: Bench = {
  name: 'peers',
  summary:
    'Cairn with 3 orderers and JetStream R3 side by side: throughput, latency, processor time',
  flags,
  run: async (words) => {
    const given = readFlags(flags, words);
    const values = given.quick ? { ...given, ...QUICK, window: given.window || 64 } : given;
    if (values.against !== '') await runPairs(values, checkouts(values.against));
    else await runPeers(values);
  },
};

async function runPeers(values: PeersFlags): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  if (isMemory('.')) say('WARNING: this folder is in memory; what follows is not about a disk.');
  const plans = { Cairn: cairnPlan(values), JetStream: await jetStreamPlan(values) };
  const rounds: Round[] = [];
  for (let number = 1; number <= values.rounds; number++) {
    for (const system of ['JetStream', 'Cairn'] as const satisfies readonly SystemName[]) {
      const round = await runRound(system, plans[system]);
      rounds.push(round);
      say(`round ${number} of ${values.rounds}  ${describeRound(round)}`);
    }
  }
  const bare = await runRound('bare', { ...plans.Cairn, windowSize: BARE_OPEN });
  for (const line of describeRounds(rounds, values.size)) say(line);
  say(`\nOne bare request a transaction, ${BARE_OPEN} open: ${describeRate(bare)}`);
}

interface Variant {
  readonly name: string;
  readonly options: RoundOptions;
}

type Pair = readonly [subject: Variant, rival: Variant];

/** Compares two checkouts, each with its own orderers and client. */
function checkouts(other: string): Pair {
  return [
    { name: 'this checkout', options: {} },
    { name: 'the other', options: { checkout: resolve(other) } },
  ];
}

/** Alternates which system runs first, because the order affects the result. */
async function runPairs(values: PeersFlags, [subject, rival]: Pair): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  const plan = cairnPlan(values);
  const ratios = new Map<string, number[]>();
  const run = async ({ name, options }: Variant, number: number): Promise<Round> => {
    const round = await runRound('Cairn', plan, options);
    say(`round ${number} of ${values.rounds}  ${name.padEnd(13)}  ${describeRound(round)}`);
    return round;
  };
  for (let number = 1; number <= values.rounds; number++) {
    const isFirst = number % 2 === 1;
    const early = await run(isFirst ? subject : rival, number);
    const late = await run(isFirst ? rival : subject, number);
    const [own, other] = isFirst ? [early, late] : [late, early];
    const add = (title: string, ratio: number) =>
      ratios.set(title, [...(ratios.get(title) ?? []), ratio]);
    add('throughput', own.transactionsPerSecond / other.transactionsPerSecond);
    for (const [role, seconds] of own.cpuSeconds) {
      add(`processor time, ${role}`, seconds / other.cpuSeconds.get(role)!);
    }
  }
  say(`${subject.name}, as a share of ${rival.name}:`);
  for (const [title, shares] of ratios) say(`  ${title}: ${formatSpread(spreadOf(shares), 3)}`);
}

function cairnPlan(values: PeersFlags): RoundPlan {
  return { ...planOf(values, values.size, values.lone), peerGarbagePercent: values.gogc };
}

async function jetStreamPlan(values: PeersFlags): Promise<RoundPlan> {
  const packedTransactions = values.pack || Math.max(1, Math.floor(PACK_BYTES / values.size));
  const plan = { ...cairnPlan(values), packedTransactions, windowSize: values.window };
  return values.window > 0 ? plan : { ...plan, windowSize: await bestWindow(plan) };
}

/** Finds the number of in-flight messages at which JetStream is fastest on this machine. */
async function bestWindow(plan: RoundPlan): Promise<number> {
  const rates: number[] = [];
  for (const windowSize of WINDOWS) {
    sayMeanwhile(`JetStream: trying ${windowSize} messages open`);
    const { transactionsPerSecond } = await runRound('JetStream', {
      ...plan,
      ...WINDOW_TRIAL,
      windowSize,
    });
    rates.push(transactionsPerSecond);
  }
  const { max } = spreadOf(rates);
  const best = WINDOWS[rates.indexOf(max)]!;
  const tried = WINDOWS.map((window, i) => `${window}: ${Math.round(rates[i]!)}`).join(', ');
  say(
    `JetStream, ${plan.packedTransactions} tx a message; by messages open: ${tried}; taking ${best}`,
  );
  return best;
}
