/** Generates a fault plan from a profile and a seed. */
import type { CrashPoint } from '../world/node.ts';
import { createRng, type Rng } from '../world/random.ts';
import type { Action, Plan, PlannedAction, Target } from './plan.ts';
import type { Family, Profile } from './profile.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** The number of submissions in a burst. Each one gets its own block. */
const FLOOD = 300;

export function planOf(profile: Profile, seed: number, safetyMs: number): Plan {
  const planner = new Planner(profile, createRng(seed, 'nemesis'));
  return { seed, profile: profile.name, safetyMs, actions: planner.actions(safetyMs) };
}

class Planner {
  readonly #profile: Profile;
  readonly #rng: Rng;
  readonly #names: readonly string[];
  /** The nodes that have a backup to roll back to. */
  readonly #copied: string[] = [];
  #badClock: string | null = null;
  /** At most one member's credentials are compromised. */
  #hostileMember: string | null = null;

  constructor(profile: Profile, rng: Rng) {
    this.#profile = profile;
    this.#rng = rng;
    this.#names = Array.from({ length: profile.orderers }, (_, at) => `orderer${at + 1}`);
  }

  actions(safetyMs: number): PlannedAction[] {
    const { families, everyMs } = this.#profile;
    const planned: PlannedAction[] = [];
    if (families.size === 0) return planned;
    for (let timeMs = 1_000; timeMs < safetyMs; timeMs += 1 + this.#rng.around(everyMs)) {
      for (const action of this.#actionsOf(this.#family())) planned.push([timeMs, action]);
    }
    const all = this.#profile.archives === undefined ? planned : withHistory(planned, safetyMs);
    return withChangeOfLeader(all, safetyMs);
  }

  #family(): Family {
    const { families } = this.#profile;
    const sum = [...families.values()].reduce((all, weight) => all + weight, 0);
    let left = this.#rng.real() * sum;
    for (const [family, weight] of families) {
      left -= weight;
      if (left <= 0) return family;
    }
    return [...families.keys()][0]!;
  }

  #actionsOf(family: Family): readonly Action[] {
    if (family === 'members' || family === 'batches' || family === 'transfers') {
      return [this.#operator(family)];
    }
    if (family === 'ambushes' || family === 'floods' || family === 'strandedChanges') {
      return this.#combination(family);
    }
    if (family === 'lies') return this.#lie();
    if (family === 'archives') return [this.#archive()];
    if (family === 'freezes') return [{ kind: 'freeze', forMs: this.#duration(1_500) }];
    if (family === 'hostileMembers') return [this.#hostile()];
    if (family === 'drains') {
      return [{ kind: 'drain', node: this.#target(), forMs: this.#duration(8_000) }];
    }
    return isNetworkFamily(family) ? this.#networkFault(family) : [this.#machineFault(family)];
  }

  #operator(family: 'members' | 'batches' | 'transfers'): Action {
    const rng = this.#rng;
    switch (family) {
      case 'transfers':
        return { kind: 'transfer', to: rng.pick(this.#names) };
      case 'members': {
        const change = rng.pick(['demote', 'promote', 'remove', 'add', 'add'] as const);
        return { kind: 'member', node: this.#target(), change };
      }
      case 'batches': {
        const timeoutMs = rng.pick([1, 20, 100, 300]);
        return { kind: 'batch', maxTransactions: rng.pick([1, 5, 50, 500]), timeoutMs };
      }
    }
  }

  /** Generates faults that are interesting only in combination. */
  #combination(family: 'ambushes' | 'floods' | 'strandedChanges'): readonly Action[] {
    const rng = this.#rng;
    const leader = 'leader';
    const forMs = 2_500 + this.#duration(2_000);
    const alone = { kind: 'isolate', node: leader, direction: 'both', forMs } as const;
    switch (family) {
      case 'ambushes': {
        const point: Extract<Action, { kind: 'ambush' }>['point'] = rng.happens(0.5)
          ? { at: 'disk', moment: 'beforeSync' }
          : { at: 'later', afterMs: rng.between(1, 8) };
        const downMs = this.#duration(3_000);
        return [
          { kind: 'ambush', point, downMs },
          { kind: 'crash', node: leader, downMs: this.#duration(3_000) },
        ];
      }
      case 'floods':
        return [alone, { kind: 'flood', count: rng.between(130, 250) }];
      case 'strandedChanges':
        return [alone, this.#operator(rng.pick(['batches', 'members'] as const))];
    }
  }

  /** Fake syncs lose data only if the process crashes, so half of them are paired with a crash. */
  #lie(): readonly Action[] {
    const rng = this.#rng;
    const node = this.#target();
    const lie = { kind: 'lie', node, forMs: this.#duration(10_000) } as const;
    if (rng.happens(0.5)) return [lie];
    const point = { at: 'send', sends: rng.between(5, 200) } as const;
    return [lie, { kind: 'crashAt', node, point, downMs: this.#duration(3_000) }];
  }

  #archive(): Action {
    const rng = this.#rng;
    const at = rng.below(2);
    if (rng.happens(0.5)) {
      const fault = rng.pick(['away', 'silent'] as const);
      return { kind: 'archive', at, fault, forMs: this.#duration(5_000) };
    }
    const fault = rng.pick(['lost', 'shortened', 'changed'] as const);
    return { kind: 'archiveFile', at, fault };
  }

  #hostile(): Action {
    this.#hostileMember ??= this.#rng.pick(this.#names);
    const words = this.#rng.below(2 ** 31);
    const forMs = this.#duration(6_000);
    return { kind: 'hostile', node: this.#hostileMember, words, forMs };
  }

  #machineFault(family: MachineFamily): Action {
    const rng = this.#rng;
    const node = this.#target();
    const downMs = this.#duration(3_000);
    switch (family) {
      case 'crashes':
        return { kind: 'crash', node, downMs };
      case 'crashPoints':
        return { kind: 'crashAt', node, point: this.#crashPoint(), downMs };
      case 'blackouts':
        return { kind: 'crashAll', downMs };
      case 'stops':
        return { kind: 'stop', node, downMs };
      case 'pauses':
        return { kind: 'pause', node, forMs: this.#duration(rng.pick([100, 1_500, 8_000])) };
      case 'slowDisks':
        return {
          kind: 'slowDisk',
          node,
          meanMs: rng.pick([5, 30, 200]),
          forMs: this.#duration(5_000),
        };
      case 'stalledDisks':
        return { kind: 'stallDisk', node, forMs: this.#duration(8_000) };
      case 'fullDisks': {
        const freeBytes = rng.pick([0, 20, 50]) * 1024 * 1024;
        return { kind: 'fillDisk', node, freeBytes, forMs: this.#duration(5_000) };
      }
      case 'diskErrors':
        return { kind: 'failDisk', node, failure: rng.pick(['error', 'full'] as const) };
      case 'bitFlips':
        return {
          kind: 'damage',
          node,
          damage: rng.pick(['bitFlip', 'bitFlip', 'tornRecord'] as const),
        };
      case 'rollBacks':
        return this.#rollBack(downMs);
      case 'wipes':
        return { kind: 'wipe', node, downMs };
      case 'wallClocks':
        return this.#wallClock(node);
    }
  }

  /** Usually picks the same node, because timestamps cannot be correct if most clocks are wrong. */
  #wallClock(node: Target): Action {
    const rng = this.#rng;
    this.#badClock ??= rng.pick(this.#names);
    const one = rng.happens(0.95) ? this.#badClock : node;
    const aheadMs = rng.pick([
      ...[0, 0, 400 * DAY_MS, -400 * DAY_MS],
      rng.between(-HOUR_MS, HOUR_MS),
    ]);
    return { kind: 'wallClock', node: one, aheadMs };
  }

  #rollBack(downMs: number): Action {
    if (this.#copied.length > 0 && this.#rng.happens(0.5)) {
      return { kind: 'rollBack', node: this.#rng.pick(this.#copied), downMs };
    }
    const node = this.#rng.pick(this.#names);
    this.#copied.push(node);
    return { kind: 'backUp', node };
  }

  #crashPoint(): CrashPoint {
    const rng = this.#rng;
    if (rng.happens(0.5)) return { at: 'send', sends: rng.below(12) };
    const moment = rng.pick(['beforeWrite', 'afterWrite', 'beforeSync', 'afterSync'] as const);
    return { at: 'disk', moment };
  }

  #networkFault(family: NetworkFamily): readonly Action[] {
    const rng = this.#rng;
    const node = this.#target();
    const forMs = this.#duration(4_000);
    const networkFault = (behaviour: Extract<Action, { kind: 'network' }>['behaviour']) => [
      { kind: 'network' as const, behaviour, forMs },
    ];
    switch (family) {
      case 'partitions':
        return [{ kind: 'cut', pairs: this.#split(rng.happens(0.25)), forMs }];
      case 'isolation':
        return [{ kind: 'isolate', node, direction: 'both', forMs }];
      case 'oneWay':
        return [{ kind: 'isolate', node, direction: rng.pick(['from', 'to'] as const), forMs }];
      case 'bridges':
        return [{ kind: 'cut', pairs: this.#bridge(), forMs }];
      case 'clogs':
        return this.#swizzle();
      case 'loss':
        return networkFault({ lossRate: rng.pick([0.01, 0.05, 0.2, 0.5]) });
      case 'repeats':
        return networkFault({
          repeatRate: rng.pick([0.05, 0.3]),
          repeatWithinMs: rng.pick([20, 500, 60_000]),
        });
      case 'reorder':
        return networkFault({ reorderRate: rng.pick([0.05, 0.3, 0.9]) });
      case 'latency':
        return networkFault({
          latencyMs: { least: rng.pick([1, 20]), mean: rng.pick([10, 60, 300]) },
        });
      case 'garbage':
        return networkFault({
          corruptRate: rng.pick([0.01, 0.1]),
          misrouteRate: rng.pick([0, 0.05]),
        });
      case 'reconnects':
        return rng.happens(0.25)
          ? [{ kind: 'broker', awayMs: this.#duration(1_000) }]
          : [{ kind: 'reconnect', node, awayMs: this.#duration(1_000) }];
      case 'overflow':
        return [{ kind: 'capacity', node, messages: rng.pick([5, 30, 200]), forMs }];
    }
  }

  /** Partitions the nodes into two groups. A one-way partition drops messages in one direction. */
  #split(isOneWay: boolean): (readonly [string, string])[] {
    const left = this.#names.filter(() => this.#rng.happens(0.4));
    const right = this.#names.filter((name) => !left.includes(name));
    const out = left.flatMap((one) => right.map((other) => [one, other] as const));
    return isOneWay ? out : [...out, ...out.map(([one, other]) => [other, one] as const)];
  }

  /**
   * Keeps one node connected to all others and cuts most other links, so that quorums overlap in
   * that node.
   */
  #bridge(): (readonly [Target, Target])[] {
    const middle = this.#rng.pick(this.#names);
    const others = this.#names.filter((name) => name !== middle);
    return others.flatMap((one) =>
      others
        .filter((other) => other !== one && this.#rng.happens(0.8))
        .map((other) => [one, other] as const),
    );
  }

  /** Clogs a random set of links, each for its own duration. */
  #swizzle(): Action[] {
    const pairs = this.#names.flatMap((from) => this.#names.map((to) => ({ from, to })));
    return pairs
      .filter(({ from, to }) => from !== to && this.#rng.happens(0.3))
      .map(({ from, to }) => ({ kind: 'clog', from, to, forMs: this.#duration(1_500) }));
  }

  #target(): Target {
    return this.#rng.happens(0.35) ? 'leader' : this.#rng.pick(this.#names);
  }

  #duration(meanMs: number): number {
    return 1 + this.#rng.around(meanMs);
  }
}

/** Adds bursts of submissions, because pruning starts only after hundreds of blocks. */
function withHistory(planned: readonly PlannedAction[], safetyMs: number): PlannedAction[] {
  const floods = [0.05, 0.3, 0.6].map((part): PlannedAction => {
    return [Math.round(safetyMs * part), { kind: 'flood', count: FLOOD }];
  });
  return [...planned, ...floods].sort(([left], [right]) => left - right);
}

/** Adds a leader crash if the plan has none, because a run with a single leader proves little. */
function withChangeOfLeader(planned: readonly PlannedAction[], safetyMs: number): PlannedAction[] {
  const lateMs = safetyMs - 5_000;
  const isThere = planned.some(
    ([timeMs, action]) => timeMs > 3_000 && timeMs < lateMs && isDeposing(action),
  );
  if (isThere) return [...planned];
  const crash: PlannedAction = [
    Math.round(safetyMs * 0.6),
    { kind: 'crash', node: 'leader', downMs: 2_500 },
  ];
  return [...planned, crash].sort(([left], [right]) => left - right);
}

function isDeposing(action: Action): boolean {
  if (action.kind === 'crashAll') return true;
  return action.kind === 'crash' && action.node === 'leader';
}

type NetworkFamily = Extract<
  Family,
  | 'partitions'
  | 'isolation'
  | 'oneWay'
  | 'bridges'
  | 'clogs'
  | 'loss'
  | 'repeats'
  | 'reorder'
  | 'latency'
  | 'garbage'
  | 'reconnects'
  | 'overflow'
>;
type MachineFamily = Exclude<
  Family,
  | NetworkFamily
  | ('members' | 'batches' | 'transfers')
  | ('ambushes' | 'floods' | 'strandedChanges' | 'lies' | 'hostileMembers' | 'drains' | 'freezes')
  | 'archives'
>;

const networkFamilies: readonly string[] = [
  ...['partitions', 'isolation', 'oneWay', 'bridges', 'clogs', 'loss', 'repeats', 'reorder'],
  ...['latency', 'garbage', 'reconnects', 'overflow'],
];

function isNetworkFamily(family: Family): family is NetworkFamily {
  return networkFamilies.includes(family);
}
