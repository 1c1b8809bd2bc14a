/** Runs each kind of call above its capacity. `CAIRN_CAMPAIGN=full` runs every combination. */
import { expect, test } from 'vitest';
import { callKinds, callNames } from './overload-calls.ts';
import { type Overload, ROUND_TRIPS_MS, runOverloadMode } from './overload-mode.ts';

const situations = ROUND_TRIPS_MS.flatMap((roundTripMs) =>
  ([2, 5, 'stall'] as const).map((disturbance) => ({ roundTripMs, disturbance })),
);
const isFull = process.env.CAIRN_CAMPAIGN === 'full';

const narrow = callNames.flatMap((call, at) => {
  const limits: Overload['limit'][] =
    callKinds[call].queue === 'submissions' ? ['timeoutMs'] : ['timeoutMs', 'signal'];
  const all = situations.flatMap((situation) =>
    limits.map((limit) => ({ call, ...situation, limit, tries: 1, isLinkNarrow: true })),
  );
  return isFull ? all : [all[(at * 7) % all.length]!];
});
const distant = { roundTripMs: 400, limit: 'timeoutMs', tries: 1, isLinkNarrow: false } as const;

test.each<Overload>([
  ...narrow,
  { ...distant, call: 'update of one key', disturbance: 2 },
  { ...distant, call: 'update of one key', disturbance: 5, limit: 'signal' },
  { ...distant, call: 'submitAtomic', disturbance: 2, tries: 3 },
])(
  '$call keeps succeeding at $roundTripMs ms with a $limit (disturbance: $disturbance)',
  { timeout: 300_000 },
  async (overload) => {
    const options = { seed: 1, profile: 'overload', safetyMs: 0 };
    expect((await runOverloadMode(options, overload)).failure).toBeNull();
  },
);
