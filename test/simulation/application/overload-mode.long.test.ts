/** Runs each kind of call above its capacity. `CAIRN_CAMPAIGN=full` runs every combination. */
import { expect, test } from 'vitest';
import { callKinds, callNames } from './overload-calls.ts';
import { type Overload, ROUND_TRIPS_MS, runOverloadMode, WIDE_LINK } from './overload-mode.ts';

const situations = ROUND_TRIPS_MS.flatMap((roundTripMs) =>
  ([2, 5, 'stall'] as const).map((disturbance) => ({ roundTripMs, disturbance })),
);
const isFull = process.env.CAIRN_CAMPAIGN === 'full';

const narrow = callNames.flatMap((call, at) => {
  const limits: Overload['limit'][] =
    callKinds[call].queue === 'submissions' ? ['timeoutMs'] : ['timeoutMs', 'signal'];
  const all = situations.flatMap((situation) =>
    limits.map((limit) => ({ call, ...situation, limit, tries: 1, linkCallsPerSecond: 100 })),
  );
  return isFull ? all : [all[(at * 7) % all.length]!];
});
const distant = {
  roundTripMs: 400,
  limit: 'timeoutMs',
  tries: 1,
  linkCallsPerSecond: WIDE_LINK,
} as const;

test.each<Overload>([
  ...narrow,
  { ...distant, call: 'update of one key', disturbance: 2 },
  { ...distant, call: 'update of one key', disturbance: 5, limit: 'signal' },
  { ...distant, call: 'submitAtomic', disturbance: 2, tries: 3 },
  { ...distant, call: 'update of one key', disturbance: 5, tries: 3, linkCallsPerSecond: 70 },
  {
    call: 'update of one key',
    roundTripMs: 1,
    disturbance: 5,
    limit: 'signal',
    tries: 3,
    linkCallsPerSecond: 70,
  },
  { ...distant, call: 'lookup', disturbance: 2, limit: 'signal', linkCallsPerSecond: 70 },
  { ...distant, call: 'update of one key', disturbance: 5, linkCallsPerSecond: 30 },
  {
    ...distant,
    call: 'update of separate keys',
    disturbance: 2,
    limit: 'signal',
    linkCallsPerSecond: 30,
  },
  { ...distant, call: 'submit', disturbance: 5, linkCallsPerSecond: 30 },
])(
  '$call keeps succeeding at $roundTripMs ms with a $limit (disturbance: $disturbance, link: $linkCallsPerSecond/s)',
  { timeout: 300_000 },
  async (overload) => {
    const options = { seed: 1, profile: 'overload', safetyMs: 0 };
    expect((await runOverloadMode(options, overload)).failure).toBeNull();
  },
);

test.each([
  { limit: 'timeoutMs', seed: 4 },
  { limit: 'timeoutMs', seed: 1_137_000_135 },
  { limit: 'signal', seed: 5 },
] as const)(
  'updates with a $limit keep succeeding while the first of them are retried',
  { timeout: 300_000 },
  async ({ limit, seed }) => {
    const { failure } = await runOverloadMode(
      { seed, profile: 'overload', safetyMs: 0 },
      {
        ...distant,
        call: 'update of separate keys',
        disturbance: 5,
        limit,
        tries: 3,
        linkCallsPerSecond: 70,
      },
    );
    expect(failure).toBeNull();
  },
);

test.each([
  { limit: 'signal', linkCallsPerSecond: 70, seed: 1_143_000_005 },
  { limit: 'timeoutMs', linkCallsPerSecond: 30, seed: 1_143_000_002 },
] as const)('reads of two steps keep succeeding with a $limit', async ({ seed, ...overload }) => {
  const { failure } = await runOverloadMode(
    { seed, profile: 'overload', safetyMs: 0 },
    { ...distant, call: 'prove', disturbance: 2, ...overload },
  );
  expect(failure).toBeNull();
});

test('updates that wait for half of their hidden deadline do not prolong an overload', async () => {
  const { failure } = await runOverloadMode(
    { seed: 1_025_000_032, profile: 'overload', safetyMs: 0 },
    {
      call: 'update of one key',
      roundTripMs: 150,
      disturbance: 5,
      limit: 'signal',
      tries: 1,
      linkCallsPerSecond: 70,
    },
  );
  expect(failure).toBeNull();
});
