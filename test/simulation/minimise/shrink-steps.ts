/** Steps that simplify a plan. Each step returns candidate plans, the most aggressive first. */

import type { Action, Plan, PlannedAction, ProfileChange } from '../faults/plan.ts';
import type { Profile } from '../faults/profile.ts';
import type { NodeName } from '../oracle/observer.ts';
import type { NetworkBehaviour } from '../world/network.ts';

export type Step = (plan: Plan) => readonly Plan[];

/** Embeds the profile in the plan, so that later changes to the profile do not affect it. */
export function wholePlan(plan: Plan, profile: Profile): Plan {
  const { name: _, families: __, everyMs: ___, ...change } = profile;
  return { ...plan, change };
}

/** Drops the actions after the failure. */
export function cutAt(plan: Plan, atMs: number): Plan {
  const safetyMs = Math.min(plan.safetyMs, atMs);
  return { ...plan, safetyMs, actions: plan.actions.filter(([timeMs]) => timeMs <= safetyMs) };
}

const changed = (plan: Plan, change: ProfileChange): Plan => ({
  ...plan,
  change: { ...plan.change, ...change },
});

/** Tries 25%, 50% and 75% of the duration, for failures that appear only at the end of a run. */
export const shorter: Step = (plan) =>
  [0.25, 0.5, 0.75].map((part) => cutAt(plan, Math.round(plan.safetyMs * part)));

/** Changing the node count changes the whole run, so several seeds are tried. */
export const fewerNodes: Step = (plan) => {
  if ((plan.change?.orderers ?? 0) <= 3) return [];
  const actions = plan.actions.flatMap(([timeMs, action]): PlannedAction[] => {
    const moved = movedTo(3, action);
    return moved === null ? [] : [[timeMs, moved]];
  });
  const small = changed({ ...plan, actions }, { orderers: 3 });
  return Array.from({ length: 6 }, (_, at) => ({ ...small, seed: plan.seed + at }));
};

function movedTo(count: number, action: Action): Action | null {
  const move = (name: NodeName): NodeName =>
    name.replace(/\d+$/, (digits) => String(((Number(digits) - 1) % count) + 1));
  if (action.kind === 'cut') {
    const moved = action.pairs.map(([from, to]) => [move(from), move(to)] as const);
    const pairs = moved.filter(([from, to]) => from !== to);
    return pairs.length === 0 ? null : { ...action, pairs };
  }
  const fields = Object.entries(action).map(([name, value]) =>
    ['node', 'from', 'to'].includes(name) ? [name, move(value as NodeName)] : [name, value],
  );
  const moved = Object.fromEntries(fields) as Action;
  return moved.kind === 'clog' && moved.from === moved.to ? null : moved;
}

/** Resets each unusual profile setting to its plain value, one at a time. */
export function plainer(plan: Plan): readonly Plan[] {
  const { change = {} } = plan;
  const plain: ProfileChange = {
    channels: 1,
    drift: 0,
    hasLateWords: false,
    realSignatures: false,
    readEveryMs: NEVER_MS,
    frameBytesMax: 1024 * 1024,
    batch: {},
    blocksInFlightMax: 3,
  };
  const isOther = ([name, value]: [string, unknown]) =>
    JSON.stringify(change[name as keyof ProfileChange]) !== JSON.stringify(value);
  return Object.entries(plain)
    .filter(isOther)
    .map(([name, value]) => changed(plan, { [name]: value }));
}

const NEVER_MS = 1_000_000;

export function plainerWorkload(plan: Plan): readonly Plan[] {
  const workload = plan.change?.workload;
  if (workload === undefined) return [];
  const rates = ['echoRate', 'rivalRate', 'hastyRate', 'illegalRate', 'burstRate', 'frameRate'];
  const quiet = rates
    .filter((name) => Reflect.get(workload, name) !== 0)
    .map((name) => changed(plan, { workload: { ...workload, [name]: 0 } }));
  const isAlone = workload.clients === 1;
  return isAlone ? quiet : [...quiet, changed(plan, { workload: { ...workload, clients: 1 } })];
}

export const fewerSubmissions: Step = (plan) => {
  const workload = plan.change?.workload;
  if (workload === undefined) return [];
  const { submissionsMax = 1_000 } = workload;
  return [0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512]
    .filter((count) => count < submissionsMax)
    .map((count) => changed(plan, { workload: { ...workload, submissionsMax: count } }));
};

const messageFaultRates: readonly (keyof NetworkBehaviour)[] = [
  'lossRate',
  'repeatRate',
  'repeatWithinMs',
  'reorderRate',
];

/** Removes the random fault rates, once the plan lists its message faults explicitly. */
export function withoutRates(plan: Plan): Plan {
  const actions = plan.actions.flatMap(([timeMs, action]): PlannedAction[] => {
    if (action.kind !== 'network') return [[timeMs, action]];
    const behaviour = Object.fromEntries(
      Object.entries(action.behaviour).filter(
        ([name]) => !messageFaultRates.includes(name as never),
      ),
    );
    const isEmpty = Object.keys(behaviour).length === 0;
    return isEmpty ? [] : [[timeMs, { ...action, behaviour }]];
  });
  return { ...plan, actions };
}

export const hasMessageFaults = ({ actions }: Plan): boolean =>
  actions.some(
    ([, action]) =>
      action.kind === 'network' &&
      messageFaultRates.some((name) => action.behaviour[name] !== undefined),
  );

/** Removes one setting from a network fault. */
export function calmer(plan: Plan): readonly Plan[] {
  return plan.actions.flatMap(([timeMs, action], at) => {
    if (action.kind !== 'network' || Object.keys(action.behaviour).length < 2) return [];
    return Object.keys(action.behaviour).map((name) => {
      const kept = Object.entries(action.behaviour).filter(([each]) => each !== name);
      const behaviour = Object.fromEntries(kept);
      return { ...plan, actions: plan.actions.with(at, [timeMs, { ...action, behaviour }]) };
    });
  });
}

/** Shortens the idle gap before the action at index `at`, which moves all later actions too. */
export const earlier =
  (at: number): Step =>
  (plan) => {
    const beforeMs = at === 0 ? 0 : plan.actions[at - 1]![0];
    const gapMs = plan.actions[at]![0] - beforeMs;
    return [500, 2_000, 4_000]
      .filter((shortMs) => gapMs > 2 * shortMs)
      .map((shortMs) => ({
        ...plan,
        actions: plan.actions.map(
          ([timeMs, action], index): PlannedAction =>
            index < at ? [timeMs, action] : [timeMs - gapMs + shortMs, action],
        ),
      }));
  };

const timesIn = ['forMs', 'downMs', 'awayMs', 'afterMs'];

/** Rounds the times of the action at index `at` to 1 s, 100 ms or 10 ms. */
export const rounded =
  (at: number): Step =>
  (plan) =>
    [1_000, 100, 10].flatMap((unit) => {
      const round = (value: number) => Math.max(unit, Math.round(value / unit) * unit);
      const [timeMs, action] = plan.actions[at]!;
      const fields = Object.entries(action).map(([name, value]) =>
        timesIn.includes(name) ? [name, round(value)] : [name, value],
      );
      const planned: PlannedAction = [round(timeMs), Object.fromEntries(fields) as Action];
      const isSame = JSON.stringify(planned) === JSON.stringify(plan.actions[at]);
      return isSame ? [] : [inOrder({ ...plan, actions: plan.actions.with(at, planned) })];
    });

const inOrder = (plan: Plan): Plan => ({
  ...plan,
  actions: plan.actions.toSorted(([left], [right]) => left - right),
});
