/**
 * The `client` profile: applications call the library concurrently while a fault plan runs. A call
 * may fail with an outage, but must never return a wrong result. After the faults heal, every call
 * must end, and new calls must succeed. Some seeds then lose their majority, briefly or permanently.
 */
import { ok } from 'node:assert';
import type { CairnError } from '@cairn/client';
import { repeat } from '../clients/repeat.ts';
import { ExitChecker } from '../faults/exit-checker.ts';
import { FaultBudget } from '../faults/fault-budget.ts';
import { Nemesis } from '../faults/nemesis.ts';
import { planOf } from '../faults/planner.ts';
import { profileOf } from '../faults/profile.ts';
import { Recoverer } from '../recovery/recoverer.ts';
import type { RunOptions, RunResult } from '../runs/run.ts';
import type { SimulatedNode } from '../world/node.ts';
import { createRng, type Rng } from '../world/random.ts';
import { ApplicationRun } from './application-run.ts';
import type { CallRecord } from './history.ts';
import { type Call, concurrently, hasCode, type Operation } from './operation.ts';
import { audit } from './reads.ts';
import { follow, followers } from './streams.ts';
import { pickOperation } from './workload.ts';
import { submit } from './writes.ts';

const CALL_EVERY_MS = 200;
const DISCONNECT_EVERY_MS = 5_000;
/** Long enough for an election, or for a member to notice that the others are gone. */
const SETTLE_MS = 4_000;
/** Much shorter than the discovery that precedes `CHANNEL_NOT_FOUND`. */
const ABSENCE_SAMPLE_MS = 10;

function isOutage(error: CairnError, operation: Operation): boolean {
  // A specific orderer may be down, or may have lost its data.
  const isMemberLost = hasCode(error, 'NOT_FOUND', 'NOT_FOUNDED', 'BLOCK_NOT_FOUND');
  if (operation === audit && isMemberLost) return true;
  return error.retryable || hasCode(error, 'OUTCOME_UNKNOWN', 'QUORUM_AT_RISK');
}

/**
 * Returns a function that decides whether a call may report the channel as missing. That requires a
 * call that does not know the channel's id, and a moment during the call when no connected orderer
 * had the channel.
 */
function watchAbsence({ cluster }: ApplicationRun): (call: CallRecord) => boolean {
  const { world, nodes, channels } = cluster;
  let absentAtMs = Number.NEGATIVE_INFINITY;
  const sample = (): void => {
    const isServed = nodes.some((node) => node.isConnected && node.channel(channels[0]!));
    if (!isServed) absentAtMs = world.nowMs;
    world.in(ABSENCE_SAMPLE_MS, sample);
  };
  sample();
  return ({ knowsChannelId, startMs }) => !knowsChannelId && absentAtMs >= startMs;
}

export function runClientMode(options: RunOptions): Promise<RunResult> {
  const { seed, safetyMs } = options;
  const rng = createRng(seed, 'client');
  const profile = profileOf('light', seed);
  const { orderers, raft } = profile;
  const ending = rng.pick([null, followThroughOutage, recoverFrom]);
  // Clients follow only an approved recovery. The changes in a fault plan have no approvals.
  const policies = { hasWriters: rng.happens(0.2), hasAdministrator: ending === recoverFrom };
  const run = new ApplicationRun(options, { orderers, raft, ...policies });
  const { cluster, workload } = run;
  const { world } = cluster;
  // Tiny blocks would reject every atomic batch. The applications change the limits themselves.
  const actions = planOf(profile, seed, safetyMs).actions.filter(
    ([, { kind }]) => kind !== 'batch',
  );
  const budget = new FaultBudget(
    orderers,
    actions.some(([, { kind }]) => kind === 'member'),
  );
  const nemesis = new Nemesis(cluster, budget, run.observer);
  for (const application of workload.applications) {
    application.keys = ['account-a', 'account-b'];
    cluster.network.addDelay(application.name, rng.pick([0, 5, 40]));
  }
  return run.play(async () => {
    await run.start([
      new ExitChecker(budget, run, (name) => nemesis.mayBeRemovedFromAll(name)),
      nemesis,
    ]);
    const mayLookMissing = watchAbsence(run);
    workload.isExcused = (error, operation, call) =>
      isOutage(error, operation) || (hasCode(error, 'CHANNEL_NOT_FOUND') && mayLookMissing(call));
    nemesis.follow(actions.map(([timeMs, action]) => [world.nowMs + timeMs, action]));
    disconnectRandomly(run, rng, safetyMs);
    await callRandomly(run, rng, safetyMs);
    nemesis.heal();
    await world.sleep(SETTLE_MS);
    await workload.drain(Promise.resolve());
    await requireSuccess(run);
    const survivor = votersOf(run).find((node) => node !== run.leader);

    workload.isExcused = isOutage;
    if (survivor !== undefined) await ending?.(run, survivor, rng);
    await run.judge(nemesis.core);
  });
}

function votersOf({ cluster, leader }: ApplicationRun): SimulatedNode[] {
  const nodes = leader?.channel(cluster.channels[0]!)?.config.nodes ?? [];
  return cluster.alive.filter(({ name }) => nodes.some((node) => node.votes && node.name === name));
}

/** Starts calls for this long, and does not wait for them to end. */
function callRandomly({ cluster, workload }: ApplicationRun, rng: Rng, durationMs: number) {
  const { world } = cluster;
  repeat(world, rng, { untilMs: world.nowMs + durationMs, everyMs: CALL_EVERY_MS }, () => {
    const patienceMs = rng.happens(0.25) ? 1 + rng.around(rng.pick([10, 500])) : undefined;
    void workload.perform(rng.pick(workload.applications), pickOperation(rng), patienceMs);
  });
  return world.sleep(durationMs);
}

function disconnectRandomly(run: ApplicationRun, rng: Rng, durationMs: number): void {
  const { world } = run.cluster;
  repeat(world, rng, { untilMs: world.nowMs + durationMs, everyMs: DISCONNECT_EVERY_MS }, () => {
    const { name, bus } = rng.pick(run.workload.applications);
    const awayMs = rng.between(1, 2_000);
    run.observer.acted(`${name} is disconnected for ${awayMs} ms`);
    bus.disconnect();
    world.in(awayMs, () => bus.reconnect());
  });
}

/** Shows that the faults have left no client in a state from which it cannot continue. */
function requireSuccess(run: ApplicationRun): Promise<void> {
  const { workload } = run;
  workload.isExcused = null;
  workload.orderers = votersOf(run).map(({ name }) => name);
  const work = concurrently(workload.applications.length, async (at) => {
    const application = workload.applications[at]!;
    await workload.perform(application, submit);
    await workload.perform(application, pickOperation(application.rng));
  });
  return workload.drain(work);
}

/** Opens one kind of stream in each application. */
function followEverywhere(
  { workload }: ApplicationRun,
  situation: string,
  consume: (call: Call, follower: Parameters<typeof follow>[1]) => Promise<unknown>,
): void {
  for (const [at, [name, follower]] of Object.entries(followers).entries()) {
    void workload.perform(workload.applications[at]!, {
      name: `${name} ${situation}`,
      roundTrips: Number.POSITIVE_INFINITY,
      obeys: [],
      run: async (call) => void (await consume(call, follower)),
    });
  }
}

/** A stream that begins without a leader must include every transaction that is submitted later. */
async function followThroughOutage(run: ApplicationRun, survivor: SimulatedNode): Promise<void> {
  const { cluster, workload, observer } = run;
  const { receipts } = workload.history;
  const others = cluster.alive.filter((node) => node !== survivor);
  observer.acted(`all orderers except ${survivor.name} are disconnected`);
  for (const node of others) node.reconnect(SETTLE_MS + 2_000);
  await cluster.world.sleep(SETTLE_MS);
  const earlier = receipts.length;
  followEverywhere(run, 'without a leader', async (call, follower) => {
    const start = await follow(call, follower, 'next');
    call.expect(() => ok(start <= receipts[earlier]!.block, `it skipped block ${start - 1}`));
  });
  await cluster.world.sleep(2_000);
  await workload.drain(Promise.resolve());
}

/** Loses all orderers except one that lags, so that the recovery discards acknowledged blocks. */
async function recoverFrom(run: ApplicationRun, survivor: SimulatedNode, rng: Rng): Promise<void> {
  const { cluster, workload, observer } = run;
  const { world, network } = cluster;
  const { history, applications, rival } = workload;
  const lost = cluster.nodes.filter((node) => node !== survivor);
  const { tip } = history;
  const keptReceipts = history.receipts.length;
  observer.acted(`${survivor.name} falls behind`);
  for (const { name } of lost) network.setCut(name, survivor.name, true);
  void workload.perform(rival, submit);
  await callRandomly(run, rng, 1_000);
  await world.sleep(rng.below(1_000));
  followEverywhere(run, 'across a recovery', (call, follower) =>
    follow(call, follower, history.tip),
  );
  await world.sleep(rng.below(2_000));
  for (const node of lost) {
    for (const { name } of [...applications, rival]) {
      network.setCut(name, node.name, true);
      network.setCut(node.name, name, true);
    }
  }
  await run.endEra(cluster.alive);
  // A recovery breaks the invariants of Raft on purpose.
  run.observe([]);
  for (const node of lost) node.destroy();
  await world.sleep(SETTLE_MS);
  history.tip = tip;
  history.receipts.length = keptReceipts;
  // Positions and versions may be gone, and proofs need a new trusted state.
  workload.isExcused = (error, operation) =>
    isOutage(error, operation) ||
    hasCode(error, 'CHANNEL_MISMATCH', 'VERSION_CONFLICT', 'PIN_NEEDED');
  observer.acted(`the channel is recovered from ${survivor.name}`);
  await new Recoverer(cluster).recoverFrom(survivor.name);
  await workload.drain(callRandomly(run, rng, 2_000));
}
