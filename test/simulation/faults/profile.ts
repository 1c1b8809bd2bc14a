/**
 * A profile defines a run's topology, its workload, and which fault families occur and how often.
 *
 * In `swarm`, each seed picks its own families and weights, which finds more bugs than enabling all
 * of them every time. `light` is a swarm with a smaller workload, so it runs several times faster.
 * Most other profiles always enable a fixed set of families.
 *
 * `standard` and `singles` are for benchmarks. Both have the same faults and twenty submissions per
 * second. `standard` submits mostly batches, while `singles` submits mostly single transactions,
 * each of which needs its own block.
 */
import type { BatchConfig, RaftConfig } from '@cairn/ledger';
import { standardWorkload, type WorkloadBehaviour } from '../clients/clients.ts';
import { createRng, type Rng } from '../world/random.ts';

export const families = [
  'crashes',
  'crashPoints',
  'blackouts',
  'stops',
  'pauses',
  'partitions',
  'isolation',
  'oneWay',
  'bridges',
  'clogs',
  'loss',
  'repeats',
  'reorder',
  'latency',
  'garbage',
  'reconnects',
  'overflow',
  'slowDisks',
  'stalledDisks',
  'diskErrors',
  'bitFlips',
  'rollBacks',
  'wipes',
  'wallClocks',
  'transfers',
  'members',
  'batches',
  'ambushes',
  'floods',
  'strandedChanges',
  'lies',
  'fullDisks',
  'hostileMembers',
  'drains',
] as const;

/** These families are rarely enabled, and are chosen by a separate random stream. */
const rareFamilies: readonly Family[] = [
  'ambushes',
  'floods',
  'strandedChanges',
  'lies',
  'fullDisks',
];
/**
 * Each of the next two fault families is enabled by its own random stream, so that it does not
 * change the other random choices of a seed.
 */
const hostile: Family = 'hostileMembers';
const drains: Family = 'drains';

/**
 * `freezes` and `archives` each belong to one profile and are not part of the swarm. A frozen
 * channel orders nothing, and pruning requires hundreds of blocks.
 */
export type Family = (typeof families)[number] | 'freezes' | 'archives';

export interface Profile {
  readonly name: string;
  readonly orderers: number;
  readonly channels: number;
  readonly workload: WorkloadBehaviour;
  readonly readEveryMs: number;
  /** The weight of each enabled family. */
  readonly families: ReadonlyMap<Family, number>;
  /** Mean time between two actions. */
  readonly everyMs: number;
  /** Clocks run fast or slow by up to this fraction. */
  readonly drift: number;
  readonly raft: RaftConfig;
  readonly batch: Partial<BatchConfig>;
  readonly blocksInFlightMax: number;
  /** Whether messages that are in flight when their sender exits are still delivered. */
  readonly hasLateWords: boolean;
  readonly frameBytesMax: number;
  readonly realSignatures: boolean;
  /** Whether the channels are restricted to one writer, whose key the valid clients use. */
  readonly hasWriters?: boolean;
  /** Whether additional clients submit atomic batches. */
  readonly hasAtomicBatches?: boolean;
  /** The number of archives. Setting it enables pruning. */
  readonly archives?: number;
  /** The time that a disk takes to read a page that is not cached. */
  readonly readMs?: number;
  /**
   * Whether each restart switches an orderer between the current release and a fictional next one.
   */
  readonly hasNeighbours?: boolean;
}

/**
 * The fault families of each profile. `swarm` and `light` each pick a random subset of their
 * families.
 */
const familiesOfProfile: Readonly<Record<string, readonly Family[]>> = {
  // Tests the replies to resubmissions after an unknown outcome.
  retries: [
    ...(['pauses', 'partitions', 'isolation', 'crashes', 'transfers', 'loss', 'latency'] as const),
    ...(['slowDisks', 'stops', 'reconnects', 'clogs', 'freezes'] as const),
  ],
  swarm: families,
  // Floods are excluded because they are a heavy load.
  light: families.filter((family) => family !== 'floods'),
  calm: [],
  // Keeps a constant load while orderers restart and members change.
  steady: ['crashes', 'stops', 'transfers', 'members'],
  crashes: ['crashes', 'crashPoints', 'blackouts', 'stops', 'pauses', 'slowDisks', 'ambushes'],
  network: [
    ...(['partitions', 'isolation', 'oneWay', 'bridges', 'clogs', 'loss', 'repeats'] as const),
    ...(['reorder', 'latency', 'garbage', 'reconnects', 'overflow', 'floods'] as const),
  ],
  disks: [
    'crashPoints',
    'slowDisks',
    'stalledDisks',
    'diskErrors',
    'bitFlips',
    'wipes',
    'rollBacks',
    'lies',
    'fullDisks',
  ],
  members: ['members', 'transfers', 'batches', 'crashes', 'isolation', 'strandedChanges'],
  returns: ['members', 'wipes', 'rollBacks', 'bitFlips', 'crashes', 'stops', 'transfers'],
  hostile: ['hostileMembers', 'crashes', 'isolation', 'pauses', 'transfers', 'loss', 'wallClocks'],
  // Tests unauthorized clients and a hostile member.
  writers: ['hostileMembers', 'crashes', 'isolation', 'transfers', 'loss', 'batches'],
  atomic: [
    'batches',
    'crashes',
    'pauses',
    'isolation',
    'transfers',
    'loss',
    'slowDisks',
    'freezes',
  ],
  // Alternates leadership between two releases.
  releases: ['crashes', 'stops', 'transfers', 'isolation', 'loss', 'batches'],
  archives: [
    ...(['archives', 'crashes', 'crashPoints', 'stops', 'transfers', 'isolation'] as const),
    ...(['pauses', 'slowDisks', 'wipes', 'rollBacks', 'bitFlips', 'members'] as const),
  ],
  // Prunes, repairs and removes while reads wait for the disk.
  cold: ['crashes', 'stops', 'transfers', 'isolation', 'wipes', 'bitFlips', 'members'],
  clocks: ['wallClocks', 'transfers', 'crashes', 'pauses', 'isolation', 'loss', 'members'],
};

/** Request rates and batch sizes that amount to twenty submissions per second. */
const measured = {
  standard: { rate: 2.7, frameRate: 0.8, frameMax: 16 },
  singles: { rate: 13, frameRate: 0.1, frameMax: 6 },
} as const satisfies Readonly<Record<string, Partial<WorkloadBehaviour>>>;

export type MeasuredProfile = keyof typeof measured;

export const profileNames = [...Object.keys(familiesOfProfile), ...Object.keys(measured)];

/** Lower weights for the most disruptive families. The default weight is 1. */
const weightOf: Partial<Record<Family, number>> = {
  bitFlips: 0.2,
  rollBacks: 0.3,
  wipes: 0.2,
  blackouts: 0.3,
  diskErrors: 0.4,
  lies: 0.3,
  floods: 0.3,
};

const standardFamilies: readonly Family[] = [
  ...(['crashes', 'crashPoints', 'pauses', 'partitions', 'isolation', 'loss', 'repeats'] as const),
  ...(['reorder', 'slowDisks', 'transfers', 'members', 'stops'] as const),
];

const defaultTiming: RaftConfig = { tickMs: 100, electionTicks: 10, heartbeatTicks: 2 };

export function profileOf(name: string, seed: number): Profile {
  if (isMeasured(name)) return measuredProfile(name);
  const subjects = familiesOfProfile[name];
  if (subjects === undefined) throw new RangeError(`there is no profile ${name}`);
  const rng = createRng(seed, 'topology');
  const isLight = name === 'light';
  const isSwarm = name === 'swarm' || isLight;
  const load = isLight ? lightLoad : (loadOfProfile[name] ?? usualLoad);
  const chosen = subjects
    .filter((family) => !rareFamilies.includes(family) && family !== hostile && family !== drains)
    .filter(() => !isSwarm || rng.happens(0.3));
  const rare = createRng(seed, 'rare');
  const rareOnes = subjects
    .filter((family) => rareFamilies.includes(family))
    .filter(() => !isSwarm || rare.happens(0.12));
  const attack = createRng(seed, 'hostile');
  const isAttacked = subjects.includes(hostile) && (!isSwarm || attack.happens(0.15));
  const isDrained =
    subjects.includes(drains) && (!isSwarm || createRng(seed, 'drains').happens(0.2));
  return {
    name,
    orderers: rng.pick([1, 3, 3, 3, 3, 5, 5, 5, 5, 5]),
    channels: rng.happens(0.2) ? 2 : 1,
    workload: { ...workloadOf(rng, load), ...repeatsOf(name, seed) },
    readEveryMs: load.readEveryMs,
    families: new Map([
      ...weighted(chosen, rng),
      ...weighted(rareOnes, rare),
      ...weighted(isAttacked ? [hostile] : [], attack),
      ...weighted(isDrained ? [drains] : [], createRng(seed, 'drained')),
    ]),
    everyMs: rng.pick([300, 800, 1_500, 1_500, 3_000]),
    drift: rng.happens(0.4) ? 0.2 : 0,
    raft: rng.happens(0.2) ? { ...defaultTiming, heartbeatTicks: 3 } : defaultTiming,
    ...pipelineOf(rng.pick([1, 3, 3, 8]), rareOnes.includes('floods')),
    hasLateWords: rare.happens(0.2),
    frameBytesMax: rng.pick([1024 * 1024, 1024 * 1024, 8 * 1024, 1_500]),
    realSignatures: rng.happens(0.01),
    ...(name === 'writers' && { hasWriters: true }),
    ...(name === 'atomic' && withAtomicBatches(createRng(seed, 'atomic'))),
    ...(name === 'releases' && { hasNeighbours: true }),
    ...(name === 'archives' && archived(createRng(seed, 'archives'))),
    ...(name === 'cold' && { ...archived(createRng(seed, 'archives')), readMs: 2 }),
  };
}

/** Small blocks make batches meet the end of a block. Large ones admit the largest batches. */
const withAtomicBatches = (rng: Rng) => ({
  hasAtomicBatches: true,
  hasWriters: rng.happens(0.5),
  batch: { maxTransactions: rng.pick([6, 100]) },
});

/**
 * Floods use many one-transaction blocks in flight, so that a leader can build up a long
 * unreplicated log suffix.
 */
function pipelineOf(drawn: number, isFlooded: boolean) {
  return isFlooded
    ? { blocksInFlightMax: 400, batch: { maxTransactions: 1 } }
    : { blocksInFlightMax: drawn, batch: {} };
}

/** Gives each transaction its own block, so that the chain quickly reaches hundreds of blocks. */
const archived = (rng: Rng) => ({
  orderers: 3,
  channels: 1,
  archives: rng.pick([1, 2]),
  batch: { maxTransactions: 1 },
  blocksInFlightMax: 400,
});

interface Load {
  /** The choices for the mean submissions per second. */
  readonly rates: readonly number[];
  readonly burstRates: readonly number[];
  readonly patienceMax: number;
  readonly readEveryMs: number;
}

const usualLoad: Load = {
  rates: [5, 20, 20, 50],
  burstRates: [0, 0.01, 0.05],
  patienceMax: 8,
  readEveryMs: 200,
};
const lightLoad: Load = {
  rates: [2, 2, 5, 10],
  burstRates: [0, 0.01],
  patienceMax: 40,
  readEveryMs: 1_000,
};

const archivedLoad: Load = {
  rates: [4],
  burstRates: [0],
  patienceMax: 8,
  readEveryMs: 200,
};
const steadyLoad: Load = { rates: [80], burstRates: [0], patienceMax: 8, readEveryMs: 1_000 };

const loadOfProfile: Readonly<Record<string, Load>> = {
  steady: steadyLoad,
  archives: archivedLoad,
  cold: { ...archivedLoad, readEveryMs: 20 },
};

function workloadOf(rng: Rng, load: Load): WorkloadBehaviour {
  const { rates, burstRates, patienceMax } = load;
  return {
    ...standardWorkload,
    patienceMax,
    rate: rng.pick(rates),
    burstRate: rng.pick(burstRates),
    hastyRate: rng.pick([0.02, 0.1]),
    echoRate: rng.pick([0.02, 0.1]),
    payloadBytesMax: rng.pick([100, 300, 300, 3_000]),
  };
}

/**
 * Enables resubmissions in one seed out of five, except in the `retries` and `writers` profiles.
 */
function repeatsOf(name: string, seed: number): Partial<WorkloadBehaviour> {
  if (name === 'retries') return { hastyRate: 0.5, repeatRate: 0.9, namelessRate: 0.1 };
  if (name === 'writers') return { illegalRate: 0.1 };
  const isOn = createRng(seed, 'repeated submissions').happens(0.2);
  return isOn ? { repeatRate: 0.7, namelessRate: 0.05 } : {};
}

function weighted(chosen: readonly Family[], rng: Rng): Map<Family, number> {
  return new Map(chosen.map((family) => [family, (weightOf[family] ?? 1) * (0.25 + rng.real())]));
}

function isMeasured(name: string): name is MeasuredProfile {
  return Object.hasOwn(measured, name);
}

function measuredProfile(name: MeasuredProfile): Profile {
  return {
    name,
    orderers: 5,
    channels: 1,
    workload: { ...standardWorkload, ...measured[name] },
    readEveryMs: 1_000,
    families: new Map(standardFamilies.map((family) => [family, 1])),
    everyMs: 1_500,
    drift: 0.05,
    raft: defaultTiming,
    batch: {},
    blocksInFlightMax: 3,
    hasLateWords: false,
    frameBytesMax: 1024 * 1024,
    realSignatures: false,
  };
}
