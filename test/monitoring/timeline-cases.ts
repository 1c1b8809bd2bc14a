/** The timelines show a short outage at every zoom level, and do not invent one. They need no rules. */
import { describe, test } from 'vitest';
import {
  ALL,
  type check as checkWithPromtool,
  type Phase,
  queryOf,
  type State,
  seriesOf,
} from './synthetic.ts';

const [HEALTHY, DEGRADED, UNKNOWN, UNAVAILABLE] = [0, 1, 2, 3];
const FAULT_AT_SECONDS = 4_830;

const monitors = [5, 30].flatMap((intervalSeconds) =>
  [true, false].map((marksStale) => ({ intervalSeconds, marksStale, rulesSeconds: null })),
);

const verdict = (step: number) => queryOf('Health history', 'channel', `${step}s`);
const atFault = (step: number) => queryOf('Health history', '{{member}}', `${step}s`);
const noLeader = (step: number) => queryOf('Leader', 'no leader', `${step}s`);
const leaders = (step: number) => queryOf('Leader', '{{instance}}', `${step}s`, 'state-timeline');

export const testTimelines = (check: typeof checkWithPromtool): void =>
  describe.each(monitors)(
    'with a scrape every $intervalSeconds s, and staleness markers $marksStale,',
    (monitor) => {
      const withFault = (...phases: Phase[]) =>
        seriesOf([[FAULT_AT_SECONDS, {}], ...phases, [6_100, {}]], monitor);

      test.each<[string, State, number, 0 | null, string[]]>([
        ['a lost quorum', { down: [1, 2] }, UNAVAILABLE, 0, ['orderer1', 'orderer2']],
        ['a loss of NATS', { offline: ALL }, UNAVAILABLE, 0, ['orderer1', 'orderer2', 'orderer3']],
        [
          'a stalled leader',
          { problems: [{ code: 'COMMIT_STALLED', members: [] }] },
          UNAVAILABLE,
          null,
          [],
        ],
        [
          'a new leader without a report',
          { problems: [{ code: 'NOT_REPORTED', members: ['orderer1'] }] },
          UNKNOWN,
          null,
          [],
        ],
        ['a crash of all members', { down: ALL }, UNKNOWN, null, []],
        ['an isolated member', { isolated: [3] }, DEGRADED, null, ['orderer3']],
        ['a member without NATS', { offline: [3] }, DEGRADED, null, ['orderer3']],
      ])('one scrape of %s is shown in its step only', (_name, state, worst, leaderless, members) =>
        check(
          withFault([monitor.intervalSeconds, state]),
          monitor,
          // The steps of 15 minutes, 6 hours, a day, and 30 days.
          [5, 30, 120, 3_600].flatMap((step) => {
            const end = Math.ceil(FAULT_AT_SECONDS / step) * step;
            const later = end + Math.max(step, 120);
            return [
              [verdict(step), end - step, HEALTHY],
              [verdict(step), end, worst],
              [verdict(step), later, HEALTHY],
              [noLeader(step), end, leaderless],
              [noLeader(step), later, null],
              [atFault(step), end, ['member', ...members]],
              [atFault(step), later, null],
              [leaders(step), later, ['instance', 'orderer1']],
            ] as const;
          }),
        ),
      );

      test.runIf(monitor.intervalSeconds === 5)(
        'a lost quorum is shown if the dead targets leave discovery',
        () =>
          check(withFault([45, { down: [1, 2], unlisted: [1, 2] }]), monitor, [
            [verdict(3_600), 7_200, UNAVAILABLE],
          ]),
      );

      test('a rolling restart within one step is not an outage', () => {
        const steps = ALL.flatMap((each): Phase[] => [
          [30, { down: [each] }],
          [30, {}],
        ]);
        return check(withFault(...steps), monitor, [
          [verdict(3_600), 7_200, DEGRADED],
          [noLeader(3_600), 7_200, null],
          [leaders(3_600), 7_200, ['instance', 'orderer1', 'orderer2']],
        ]);
      });
    },
  );
