import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Action, Plan, PlannedAction } from '../faults/plan.ts';
import { planOf } from '../faults/planner.ts';
import { profileOf } from '../faults/profile.ts';
import { run } from '../runs/run.ts';
import type { MessageFault } from '../world/message-faults.ts';
import { shortest } from './ddmin.ts';
import { type MinimiseOptions, minimise, type Tried } from './minimise.ts';
import { fewerNodes, wholePlan } from './shrink-steps.ts';

const wholeOf = (seed: number, safetyMs: number): Plan => {
  const profile = profileOf('swarm', seed);
  return wholePlan(planOf(profile, seed, safetyMs), profile);
};

describe('delta debugging', () => {
  test('keeps exactly the required elements, in order', async () => {
    const lists = fc.uniqueArray(fc.integer({ min: 0, max: 60 }), { maxLength: 30 });
    await fc.assert(
      fc.property(
        lists,
        fc.iterator(fc.boolean(), { minLength: Number.POSITIVE_INFINITY }),
        (parts, choice) => {
          const needed = parts.filter(() => choice.next().value);
          const holds = (fewer: readonly number[]) => needed.every((each) => fewer.includes(each));
          expect(shortest(parts, holds)).toEqual(needed);
        },
      ),
    );
  });

  test('returns the shortest list so far if the predicate starts to reject everything', () => {
    let requested = 0;
    const holds = (fewer: readonly number[]) => ++requested <= 5 && fewer.includes(8);
    expect(shortest([1, 2, 3, 4, 5, 6, 7, 8], holds)).toEqual([7, 8]);
  });
});

/** A fake simulator in which `fails` decides whether and when a plan fails. */
function fakeSimulator(
  fails: (plan: Plan) => number | null,
  messageFaults: readonly MessageFault[] = [],
): MinimiseOptions {
  const tried = (plan: Plan): Tried => {
    const atMs = fails(plan);
    const failure = atMs === null ? null : { invariant: 'I-4', sentence: 'it fails', atMs };
    return { failure, messageFaults };
  };
  return { run: tried, isTimeUp: () => false, progress: () => {} };
}

const at = (plan: Plan, kind: Action['kind']): PlannedAction | undefined =>
  plan.actions.find(([, action]) => action.kind === kind);

describe('minimizing a failing plan', () => {
  const crash: PlannedAction = [31_234, { kind: 'crash', node: 'leader', downMs: 777 }];
  const pause: PlannedAction = [12_345, { kind: 'pause', node: 'orderer5', forMs: 90 }];
  const whole = wholeOf(3, 60_000);
  const plan: Plan = {
    ...whole,
    change: { ...whole.change, orderers: 5 },
    actions: [
      ...Array.from(
        { length: 30 },
        (_, each): PlannedAction => [each * 400, { kind: 'flood', count: 1 }],
      ),
      pause,
      crash,
    ],
  };

  test('keeps the required actions, and moves them to earlier, round times', () => {
    const small = minimise(
      plan,
      fakeSimulator((each) =>
        at(each, 'pause') && at(each, 'crash') ? at(each, 'crash')![0] + 50 : null,
      ),
    )!;
    expect(small.plan.actions).toEqual([
      [1_000, { kind: 'pause', node: 'orderer2', forMs: 1_000 }],
      [1_000, { kind: 'crash', node: 'leader', downMs: 1_000 }],
    ]);
    expect(small.plan.safetyMs).toBe(1_050);
    expect(small.plan.change).toMatchObject({ orderers: 3, drift: 0, channels: 1 });
    expect(small.plan.change!.workload).toMatchObject({ clients: 1, submissionsMax: 0 });
  });

  test('rejects plans that violate a different invariant, and returns null for a passing plan', () => {
    const fails = (each: Plan): Tried => ({
      failure: { invariant: at(each, 'pause') ? 'I-4' : 'I-8', sentence: '', atMs: 50_000 },
      messageFaults: [],
    });
    const small = minimise(plan, { ...fakeSimulator(() => null), run: fails })!;
    expect(at(small.plan, 'pause')).toBeDefined();
    expect(small.plan.actions).toHaveLength(1);
    expect(
      minimise(
        plan,
        fakeSimulator(() => null),
      ),
    ).toBeNull();
  });

  test('replaces fault rates with the individual message faults that are required', () => {
    const networkFault: PlannedAction = [
      500,
      { kind: 'network', behaviour: { lossRate: 0.2 }, forMs: 9_000 },
    ];
    const messageFaults = Array.from({ length: 40 }, (_, each): MessageFault => [each, 'lost', 0]);
    const isLost = ({ actions, messageFaults: told }: Plan) =>
      told === undefined ? actions.length > 0 : told.some(([message]) => message === 17);
    const small = minimise(
      { ...plan, actions: [networkFault] },
      fakeSimulator((each) => (isLost(each) ? 8_000 : null), messageFaults),
    )!;
    expect(small.plan.actions).toEqual([]);
    expect(small.plan.messageFaults).toEqual([[17, 'lost', 0]]);
  });

  test('stops when its time budget runs out', () => {
    const never = { ...fakeSimulator(() => 40_000), isTimeUp: () => true };
    expect(minimise(plan, never)).toMatchObject({ runs: 1, plan: { safetyMs: 60_000 } });
  });
});

test('reducing the node count leaves no reference to a missing node, and no node partitioned from itself', () => {
  const actions: PlannedAction[] = [
    [
      1,
      {
        kind: 'cut',
        pairs: [
          ['orderer1', 'orderer4'],
          ['orderer5', 'leader'],
        ],
        forMs: 5,
      },
    ],
    [2, { kind: 'clog', from: 'orderer4', to: 'orderer1', forMs: 5 }],
    [3, { kind: 'transfer', to: 'orderer4' }],
  ];
  const [small] = fewerNodes({ ...wholeOf(3, 60_000), actions, change: { orderers: 5 } });
  expect(small!.actions).toEqual([
    [1, { kind: 'cut', pairs: [['orderer2', 'leader']], forMs: 5 }],
    [3, { kind: 'transfer', to: 'orderer1' }],
  ]);
});

test('a plan with an explicit profile and explicit message faults reproduces the same run', () => {
  const seed = seedWithLoss();
  const first = run({ seed, safetyMs: 4_000, recordsMessageFaults: true });
  expect(first.messageFaults.length).toBeGreaterThan(0);
  const plan = { ...wholeOf(seed, 4_000), messageFaults: first.messageFaults };
  const second = run({ seed, safetyMs: 4_000, plan: JSON.parse(JSON.stringify(plan)) as Plan });
  expect(second.hash).toBe(first.hash);
});

function seedWithLoss(): number {
  for (let seed = 1; ; seed++) {
    const { actions } = wholeOf(seed, 3_000);
    const isLossy = ([, action]: PlannedAction) =>
      action.kind === 'network' && (action.behaviour.lossRate ?? 0) > 0.1;
    if (actions.some(isLossy)) return seed;
  }
}
