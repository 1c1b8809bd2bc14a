/** Which sequences of faults page, and when. `inhibition.long.test.ts` covers Alertmanager's part. */
import type { ProblemCode } from '@cairn/transport';
import { describe, test, vi } from 'vitest';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import { ALL, check, ever, firing, type Phase, pages, type State, seriesOf } from './synthetic.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

const repeat = (count: number, ...phases: Phase[]): Phase[] => Array(count).fill(phases).flat();
const reporting = (code: ProblemCode, ...members: string[]): State => ({
  problems: [{ code, members }],
});
const unavailable = firing('alertname="CairnChannelUnavailable"');

describe.skipIf(!hasPromtool).each([5, 30])('with a scrape every %i s,', (intervalSeconds) => {
  const monitor = { intervalSeconds, marksStale: true };
  const after = (...phases: Phase[]) => seriesOf([[60, {}], ...phases], monitor);

  test('a continuous outage pages after 40 s, and resolves within 90 s of its end', () =>
    check(after([180, { down: [1, 2] }], [120, {}]), { intervalSeconds, rulesSeconds: 5 }, [
      [pages, 95, null],
      [pages, 100, ['alertname', 'CairnChannelUnavailable']],
      [pages, 330, null],
    ]));

  test('an outage for half of the time pages, although its cause changes', () => {
    const cycle = repeat(
      3,
      [30, { down: [1, 2] }],
      [30, {}],
      [30, reporting('COMMIT_STALLED')],
      [30, {}],
    );
    return check(after(...cycle), { intervalSeconds, rulesSeconds: 5 }, [
      [unavailable, 240, 1],
      [unavailable, 400, 1],
    ]);
  });

  test('a channel whose members all crash for half of the time pages', () =>
    check(after(...repeat(5, [30, { down: ALL }], [30, {}])), monitor, [
      [pages, 350, ['alertname', 'CairnNoLeader']],
    ]));

  test('one short outage every two minutes does not page', () =>
    check(after(...repeat(3, [30, { down: [1, 2] }], [90, {}])), monitor, [
      [ever(pages), 400, null],
    ]));

  test.each([
    ['all members', []],
    ['one member', [1, 2]],
  ])('a rolling restart raises no alert if Prometheus scrapes %s', (_name, unlisted) => {
    const steps = ALL.flatMap((each): Phase[] => [
      [30, { unlisted, down: [each] }],
      [30, { unlisted }],
    ]);
    const series = seriesOf([[60, { unlisted }], ...steps, [120, { unlisted }]], monitor);
    return check(series, monitor, [[ever(firing()), 350, null]]);
  });

  test.each<[string, State, string[]]>([
    ['a missing member', { down: [2] }, ['CairnMembersDown', 'CairnOneFailureFromStopping']],
    ['a stalled leader', reporting('COMMIT_STALLED'), ['CairnChannelUnavailable']],
    ['a member that is catching up', reporting('MEMBER_LAGS', 'orderer2'), []],
  ])('one follower is enough to judge %s', (_name, state, alerts) =>
    check(seriesOf([[180, { ...state, unlisted: [1, 2] }]], monitor), monitor, [
      [firing(), 150, ['alertname', ...alerts]],
    ]),
  );
});

test.skipIf(!hasPromtool)('one election does not page if rules are evaluated once a minute', () => {
  const monitor = { intervalSeconds: 5, marksStale: true };
  const series = seriesOf(
    [
      [120, {}],
      [5, { isolated: ALL }],
      [300, {}],
    ],
    monitor,
  );
  return check(series, { ...monitor, rulesSeconds: 60 }, [
    [ever('ALERTS'), 400, ['alertstate', 'pending']],
  ]);
});

/** The incidents of `incidents.long.test.ts`, and a second fault of each kind that can add up. */
const incidents: Readonly<Record<string, State>> = {
  rejected: reporting('SUBMISSIONS_REJECTED'),
  overloaded: reporting('OVERLOADED'),
  lagging: reporting('MEMBER_LAGS', 'orderer2'),
  full: reporting('DISK_FULL', 'orderer1', 'orderer2', 'orderer3'),
  leaderKilled: { down: [1] },
  followerKilled: { down: [2] },
  quorumLost: { down: [1, 2] },
  slow: reporting('DISK_SLOW', 'orderer2'),
  natsDown: { offline: ALL },
  cutOff: { offline: [3] },
  nearlyFull: reporting('DISK_LOW', 'orderer2'),
  frozen: reporting('FROZEN'),
  unscraped: { unscraped: ALL },
};

test.skipIf(!hasPromtool)(
  'for every pair of incidents, in either order, exactly the outages raise an outage alert',
  () => {
    const monitor = { intervalSeconds: 30, marksStale: true };
    const all = Object.entries(incidents);
    const pairs = all.flatMap(([firstName, first]) =>
      all.flatMap(([secondName, second]) => {
        const both = <Key extends 'down' | 'offline' | 'unscraped'>(key: Key) => [
          ...(first[key] ?? []),
          ...(second[key] ?? []),
        ];
        const state = {
          ...{ down: both('down'), offline: both('offline'), unscraped: both('unscraped') },
          problems: [...(first.problems ?? []), ...(second.problems ?? [])],
        };
        const isOutage =
          new Set([...state.down, ...state.offline, ...state.unscraped]).size > 1 ||
          [firstName, secondName].includes('full');
        const job = `${firstName}-${secondName}`;
        const series = seriesOf(
          [
            [60, {}],
            [120, first],
            [150, state],
          ],
          { ...monitor, job },
        );
        return first === second ? [] : [{ job, series, isOutage }];
      }),
    );
    const outages = pairs.filter(({ isOutage }) => isOutage).map(({ job }) => job);
    const alerts = firing('alertname=~"Cairn(ChannelUnavailable|NoLeader)",channel="mychannel"');
    return check(
      pairs.flatMap(({ series }) => series),
      monitor,
      [[alerts, 270, ['job', ...outages]]],
    );
  },
);
