/**
 * Restarted applications resubmit committed ids with every kind of call, while a fault plan runs.
 * Each call must return the original position or `OUTCOME_UNKNOWN`, because any rejection would be false.
 */
import {
  CairnError,
  type ChannelClient,
  isReceipt,
  type Receipt,
  type Submitted,
} from '@cairn/client';
import { expect, test } from 'vitest';
import { ExitChecker } from '../faults/exit-checker.ts';
import { FaultBudget } from '../faults/fault-budget.ts';
import { Nemesis } from '../faults/nemesis.ts';
import { planOf } from '../faults/planner.ts';
import { profileOf } from '../faults/profile.ts';
import { Trace } from '../trace/trace.ts';
import { createRng } from '../world/random.ts';
import { Application } from './application.ts';
import { ApplicationRun } from './application-run.ts';

const FIRST_SEED = Number(process.env.RESUBMISSION_SEED ?? 1_152_000_001);
const SEEDS = Number(process.env.RESUBMISSION_SEEDS ?? 8);
const FAULTS_MS = 16_000;
const RESTARTS = 16;

const payload = JSON.stringify({ eventId: 'payment', note: 'x'.repeat(300) });
const itemsOf = (name: string) => [1, 2, 3].map((at) => ({ id: `${name}-${at}`, payload }));

type Result = Receipt | CairnError;
type Call = (channel: ChannelClient, limit: { timeoutMs: number }) => Promise<Result | Result[]>;

async function collect(outcomes: AsyncIterable<Submitted>): Promise<Result[]> {
  const results: Result[] = [];
  for await (const { outcome } of outcomes)
    results.push(isReceipt(outcome) ? outcome : new CairnError(outcome));
  return results;
}

const calls: Record<string, Call> = {
  submit: (channel, limit) => channel.submit(payload, { id: 'single', ...limit }),
  'certified submit': (channel, limit) =>
    channel.submit(payload, { id: 'certified', certified: true, ...limit }),
  submitMany: (channel, limit) => collect(channel.submitMany(itemsOf('array'), limit)),
  'ordered submitMany': (channel, limit) =>
    collect(channel.submitMany(itemsOf('iterator').values(), { ordered: true, ...limit })),
  'unlimited submitMany': (channel) =>
    collect(channel.submitMany(itemsOf('unlimited'), { untilCommitted: true })),
  submitAtomic: (channel, limit) =>
    channel.submitAtomic([...itemsOf('atomic'), { key: 'savings', after: 0, payload }], limit),
  'first append': (channel, limit) =>
    channel.key('account').append(payload, { after: 0, ...limit }),
  'later append': (channel, limit) =>
    channel.key('account').append(payload, { after: 1, ...limit }),
  update: (channel, limit) =>
    channel.update({ id: 'sale', keys: ['seats'], ...limit }, () => ({ payload, append: ['+1'] })),
};

/** Fills both submission queues to the last 100 bytes. Nothing is sent, and nothing needs signing. */
function fillQueues({ bus, channel }: Application): void {
  bus.disconnect();
  const authorship = { author: new Uint8Array(32), signature: new Uint8Array(64) } as never;
  for (const [bytes, count] of [
    [250_000, 340],
    [5_000, 60],
    [1, 60],
  ] as const) {
    const item = { id: 'filler', authorship };
    const filler = new Uint8Array(bytes);
    for (let at = 0; at < count; at++) {
      channel.submit(filler, { ...item, timeoutMs: 50 }).catch(() => {});
      channel.submitAtomic([{ ...item, payload: filler }], { timeoutMs: 50 }).catch(() => {});
    }
  }
}

const disturbances: readonly ((application: Application) => void)[] = [
  () => {},
  ({ link, rng }) => link.stall(rng.between(100, 4_000)),
  ({ bus }) => bus.disconnect(),
  ({ client, channel }) => {
    // An open call keeps the client draining.
    channel.height().catch(() => {});
    void client.drain();
  },
];

test.each(Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at))(
  'no committed id is rejected with seed %i',
  { timeout: 300_000 },
  async (seed) => {
    const rng = createRng(seed, 'resubmission');
    const profile = profileOf('light', seed);
    const { orderers, raft } = profile;
    const options = { seed, profile: 'client', safetyMs: FAULTS_MS };
    const run = new ApplicationRun(options, { orderers, raft, hasWriters: seed % 2 === 0 });
    const { cluster, workload } = run;
    const { world } = cluster;
    const { actions } = planOf(profile, seed, FAULTS_MS);
    const budget = new FaultBudget(
      orderers,
      actions.some(([, { kind }]) => kind === 'member'),
    );
    const nemesis = new Nemesis(cluster, budget, run.observer);
    const positions = new Set<string>();
    const positionOf = ({ id, block, index }: Receipt) => `${id} at ${block}.${index}`;
    const wrong: string[] = [];
    const endings: string[] = [];

    function judge(name: string, result: Result): void {
      if (!(result instanceof Error)) {
        if (positions.has(positionOf(result))) endings.push('receipt');
        else wrong.push(`${name}: ${positionOf(result)}`);
      } else if (result.code === 'OUTCOME_UNKNOWN') endings.push(Object(result.cause).code);
      else wrong.push(`${name}: ${result.code} ${result.message}`);
    }

    async function resubmit({ channel, client }: Application, timeoutMs: number): Promise<void> {
      const running = Object.entries(calls).map(async ([name, call]) => {
        const results = await call(channel, { timeoutMs }).catch((error: CairnError) => error);
        for (const result of [results].flat()) judge(name, result);
      });
      await client.drain({ timeoutMs: 2 * timeoutMs });
      await Promise.all(running);
    }

    const restart = (name: string) =>
      new Application(name, seed, cluster, new Trace(world, undefined));
    const { failure } = await run.play(async () => {
      await run.start([
        new ExitChecker(budget, run, (name) => nemesis.mayBeRemovedFromAll(name)),
        nemesis,
      ]);
      for (const call of Object.values(calls)) {
        const receipts = [await call(workload.rival.channel, { timeoutMs: 10_000 })].flat();
        for (const receipt of receipts) positions.add(positionOf(receipt as Receipt));
      }
      const overloaded = restart('overloaded');
      await overloaded.channel.info();
      nemesis.follow(actions.map(([timeMs, action]) => [world.nowMs + timeMs, action]));
      fillQueues(overloaded);
      world.in(100, () => overloaded.bus.reconnect());
      const running = [resubmit(overloaded, 3_000)];
      for (let at = 0; at < RESTARTS; at++, await world.sleep(FAULTS_MS / RESTARTS)) {
        const application = restart(`restarted${at}`);
        cluster.network.addDelay(application.name, rng.pick([0, 5, 40]));
        disturbances[at % disturbances.length]!(application);
        running.push(resubmit(application, rng.pick([20, 500, 3_000])));
      }
      nemesis.heal();
      await Promise.all([...running, world.sleep(4_000)]);
      await resubmit(restart('recovered'), 30_000);
    });
    expect({ failure, wrong }).toEqual({ failure: null, wrong: [] });
    expect(endings).toEqual(
      expect.arrayContaining(['OVERLOADED', 'CLIENT_CLOSED', 'DISCONNECTED']),
    );
    expect(endings.slice(-positions.size)).toEqual(Array(positions.size).fill('receipt'));
  },
);
