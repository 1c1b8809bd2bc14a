/**
 * The `liveness` profile: the faults never heal, but a majority stays connected, so every call must
 * succeed within bounds on its time and its bytes. The bounds do not depend on how slow the minority
 * is. Each application runs one operation at a time, so all bytes on its link belong to that one.
 */
import { utf8 } from '@cairn/ledger';
import { CairnError, type RequestOutcome, rejection, rejectionIn } from '@cairn/transport';
import { ExitChecker } from '../faults/exit-checker.ts';
import { FaultBudget } from '../faults/fault-budget.ts';
import type { RunOptions, RunResult } from '../runs/run.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';
import { createRng, type Rng } from '../world/random.ts';
import type { Application } from './application.ts';
import { ApplicationRun } from './application-run.ts';
import type { LedgerModel } from './ledger-model.ts';
import { concurrently, type Operation } from './operation.ts';
import { MARGIN } from './round-trips.ts';
import { type FinishedCall, operations, pickOperation } from './workload.ts';
import { contendedUpdate, fillBlock, LARGE_BYTES, updateManyKeys } from './writes.ts';

const ROUND_TRIPS_MS = [2, 2, 30, 110, 300, 500];
/** 1 Mbit/s. */
const SLOW_BYTES_PER_MS = 125;
/** The allowance for disk writes and batching in each round trip. */
const PROCESSING_MS = 10;
/** The allowance for timers that fire on a tick. */
const TICKS_MS = 300;
/** The allowance for noticing a faulty member. An idle stream has a heartbeat every two seconds. */
const DETECTION_MS = 2_500;
/** A follower that cannot reach the leader takes this long to reject a read. */
const LATE_ERRORS_MS = 3_000;
const BYTES_FACTOR = 1.5;
/** The allowance for small requests, such as checkpoints, tiles, config blocks and probes. */
const OVERHEAD_BYTES = 48 * 1024;
/** The allowance for the envelope and the tree hashes of each block. */
const BLOCK_OVERHEAD_BYTES = 500;
/** The library audits a sample of its receipts later, and a proof has the transaction in base64. */
const AUDIT_BYTES = (LARGE_BYTES * 4) / 3;
/** Lets the orderers adapt to the faults. The applications have made no call yet. */
const SETTLE_MS = 3_000;

type Impair = (node: SimulatedNode, cluster: Cluster, rng: Rng) => void;

const SLOW_LINK_DELAYS_MS = [150, 400];

const slowDownLink: Impair = ({ name }, { network }, rng) =>
  network.addDelay(name, rng.pick(SLOW_LINK_DELAYS_MS));

const minorityFaults: Readonly<Record<string, Impair>> = {
  'has a slow link': slowDownLink,
  'has a slow disk': ({ disk }) => {
    disk.behaviour.meanMs = 300;
  },
  'has a stalled disk': ({ disk }) => {
    disk.behaviour.stalledUntilMs = Number.POSITIVE_INFINITY;
  },
  'cannot send to other orderers': ({ name }, { network, nodes }) => {
    for (const other of nodes) if (other.name !== name) network.setCut(name, other.name, true);
  },
  'cannot hear other orderers': ({ name }, { network, nodes }) => {
    for (const other of nodes) if (other.name !== name) network.setCut(other.name, name, true);
  },
  'is down': (node) => node.crash(),
};

/** The library retries at the leader, which would hide a follower that gives up too early. */
const bareReads: Operation = {
  name: 'bare reads',
  roundTrips: Number.POSITIVE_INFINITY,
  obeys: [],
  run: ({ application: { bus }, channel }) =>
    concurrently(6, async () => {
      const outcome = await new Promise<RequestOutcome>((resolve) =>
        bus.request(
          subjects.transaction(channel.name),
          utf8('unused'),
          { timeoutMs: 5_000 },
          resolve,
        ),
      );
      const why = outcome.kind === 'reply' ? rejectionIn(outcome.message) : rejection('NO_ANSWER');
      if (why !== null) throw new CairnError(why);
    }),
};

interface Measurement extends FinishedCall {
  readonly operation: Operation;
  readonly bytes: number;
  readonly bytesPerMs: number;
  /** The acknowledged height when the bytes were counted. */
  readonly height: number;
}

export function runLivenessMode(options: RunOptions): Promise<RunResult> {
  return new LivenessMode(options).play();
}

class LivenessMode {
  readonly #run: ApplicationRun;
  readonly #rng: Rng;
  readonly #durationMs: number;
  readonly #roundTripMs: number;
  readonly #measurements: Measurement[] = [];
  #slowMembers = 0;
  #minority: readonly SimulatedNode[] = [];

  constructor(options: RunOptions) {
    const rng = createRng(options.seed, 'liveness');
    this.#rng = rng;
    this.#durationMs = options.safetyMs;
    this.#roundTripMs = rng.pick(ROUND_TRIPS_MS);
    const topology = { orderers: rng.pick([3, 3, 3, 5]), hasWriters: rng.happens(0.2) };
    this.#run = new ApplicationRun(options, topology);
  }

  play(): Promise<RunResult> {
    const run = this.#run;
    const { cluster, workload } = run;
    return run.play(async () => {
      await run.start([
        new ExitChecker(new FaultBudget(cluster.nodes.length, false), run, () => false),
      ]);
      const openings = await this.#prepareLoad();
      this.#addDistance();
      this.#impairMinority();
      workload.boundMsOf = (roundTrips) => this.#boundMsOf(roundTrips);
      await cluster.world.sleep(SETTLE_MS);
      const { applications } = workload;
      const work = concurrently(applications.length, (at) =>
        this.#work(applications[at]!, openings[at]),
      );
      await workload.drain(work, this.#durationMs);
      if (this.#minority.length === 0) await workload.perform(workload.rival, bareReads);
      const ledger = await run.judge(cluster.alive);
      for (const each of this.#measurements) this.#checkBounds(each, ledger);
    });
  }

  /** Returns each application's first operation, if it is one that is too expensive to repeat. */
  async #prepareLoad(): Promise<(Operation | undefined)[]> {
    const { workload, observer } = this.#run;
    if (!this.#rng.happens(0.3)) return this.#rng.happens(0.1) ? [updateManyKeys] : [];
    const { name, link } = workload.applications[0]!;
    observer.acted(`${name} has a link of 1 Mbit/s`);
    link.bytesPerMs = SLOW_BYTES_PER_MS;
    if (this.#rng.happens(0.3)) return [fillBlock];
    await workload.perform(workload.rival, fillBlock);
    return [];
  }

  /** Places the orderers, the applications or both at a distance from the broker. */
  #addDistance(): void {
    const { cluster, workload, observer } = this.#run;
    // The network itself takes a millisecond in each direction.
    const oneWayMs = this.#roundTripMs / 2 - 1;
    const [ordererMs, applicationMs] = this.#rng.pick([
      [oneWayMs / 2, oneWayMs / 2],
      [oneWayMs / 2, 0],
      [0, oneWayMs],
    ] as const);
    for (const { name } of cluster.nodes) cluster.network.addDelay(name, ordererMs);
    for (const { name } of workload.applications) cluster.network.addDelay(name, applicationMs);
    observer.acted(
      `round trip ${this.#roundTripMs} ms: orderers are ${ordererMs} ms from the broker, applications ${applicationMs} ms`,
    );
  }

  #impairMinority(): void {
    const { cluster, workload, observer, leader } = this.#run;
    const count = this.#rng.happens(0.25) ? 0 : this.#rng.between(1, cluster.nodes.length >> 1);
    this.#minority = cluster.nodes.filter((node) => node !== leader).slice(0, count);
    for (const node of this.#minority) {
      const [fault, impair] = this.#rng.pick(Object.entries(minorityFaults));
      observer.acted(`${node.name} ${fault}`);
      impair(node, cluster, this.#rng);
      if (impair === slowDownLink) this.#slowMembers += 1;
      workload.orderers = workload.orderers.filter((name) => name !== node.name);
    }
  }

  async #work(application: Application, opening: Operation | undefined): Promise<void> {
    const { cluster, workload } = this.#run;
    const { world } = cluster;
    const { link, rng } = application;
    const untilMs = world.nowMs + this.#durationMs;
    const pick = () => pickOperation(rng, [...operations, contendedUpdate]);
    for (let operation = opening ?? pick(); world.nowMs < untilMs; operation = pick()) {
      const before = link.bytes;
      const call = await workload.perform(application, operation);
      if (opening === fillBlock) call.cost.bytes += AUDIT_BYTES;
      // Replies to abandoned requests count for the call that sent those requests.
      const slowReplyMs = this.#slowMembers > 0 ? 2 * Math.max(...SLOW_LINK_DELAYS_MS) : 0;
      await world.sleep(this.#roundTripMs + slowReplyMs + rng.around(500));
      if (operation === updateManyKeys) await world.sleep(LATE_ERRORS_MS);
      while (link.backlogMs > 0) await world.sleep(link.backlogMs);
      const traffic = { bytes: link.bytes - before, bytesPerMs: link.bytesPerMs };
      const height = workload.history.tip.number + 1;
      if (!call.hasFailed) this.#measurements.push({ ...call, ...traffic, operation, height });
    }
  }

  /** The part of a time bound that does not depend on the amount of data. */
  #boundMsOf(roundTrips: number): number {
    const travelMs = (roundTrips + MARGIN) * (this.#roundTripMs + PROCESSING_MS);
    // A slow member that replies just before the retry does is noticed only after several requests.
    const detections = this.#minority.length + this.#slowMembers;
    return travelMs + TICKS_MS + detections * DETECTION_MS;
  }

  #checkBounds(measurement: Measurement, { blocks }: LedgerModel): void {
    const { operation, record, cost, bytes, bytesPerMs, height } = measurement;
    const neededBytes = [
      ...cost.blocks.flatMap((number) => blocks[number] ?? []),
      ...blocks.slice(cost.streamedFrom ?? height, height),
    ].reduce((sum, block) => sum + block.bytes.length + BLOCK_OVERHEAD_BYTES, cost.bytes);
    // A slow member may still reply to a request that another member has already served.
    const bytesMax = Math.ceil((BYTES_FACTOR + this.#slowMembers) * neededBytes + OVERHEAD_BYTES);
    if (bytes > bytesMax) {
      this.#run.report(
        'progress',
        record,
        `transferred ${bytes} bytes, above its bound of ${bytesMax}`,
      );
    }
    const travelMs = this.#boundMsOf(operation.roundTrips + cost.roundTrips);
    const boundMs = Math.ceil(travelMs + bytesMax / bytesPerMs + cost.waitMs);
    const tookMs = record.endMs - record.startMs;
    if (tookMs > boundMs) {
      this.#run.report('progress', record, `took ${tookMs} ms, above its bound of ${boundMs} ms`);
    }
  }
}
