/** The first screen, and the guide's one-line queries, in each state of a channel. They need no rules. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import {
  ALL,
  type check as checkWithPromtool,
  queryOf,
  type State,
  seriesOf,
} from './synthetic.ts';

const [HEALTHY, DEGRADED, UNKNOWN, UNAVAILABLE] = [0, 1, 2, 3];
const NOW_SECONDS = 240;
const monitor = { intervalSeconds: 15, marksStale: true, rulesSeconds: null };

const seriesIn = (state: State) =>
  seriesOf(
    [
      [120, {}],
      [180, state],
    ],
    monitor,
  );

/** Returns the query in this row of the monitoring guide's table. */
export function guideQueryOf(row: string): string {
  const guide = readFileSync(join(checkout, 'docs', 'operations', 'monitoring.md'), 'utf8');
  return new RegExp(`^\\| ${row} \\| \`(.+?)\``, 'm').exec(guide)![1]!;
}

export function testStates(check: typeof checkWithPromtool): void {
  const oneDown = ['MEMBER_DOWN', 'NO_SPARE'];
  test.each<[string, State, number, string, string[], string[]]>([
    ['a healthy channel', {}, HEALTHY, 'orderer1', ['all'], ['NO_PROBLEMS']],
    ['a failover', { down: [1] }, DEGRADED, 'orderer2', ['lost'], oneDown],
    [
      'a failover from a follower',
      { down: [1], unlisted: [1, 2] },
      DEGRADED,
      'orderer2',
      ['lost'],
      oneDown,
    ],
    ['an isolated member', { isolated: [3] }, DEGRADED, 'orderer1', ['lost'], oneDown],
    [
      'a lost quorum',
      { down: [1, 2] },
      UNAVAILABLE,
      'no leader',
      ['lost'],
      ['NO_QUORUM', 'NO_LEADER', 'MEMBER_DOWN'],
    ],
    ['a loss of NATS', { offline: ALL }, UNAVAILABLE, 'no leader', ['lost'], ['NATS_DISCONNECTED']],
    ['a crash of all members', { down: ALL }, UNKNOWN, 'unknown', [], ['NO_METRICS']],
  ])('the first screen shows %s', (_name, state, verdict, leader, spares, codes) =>
    check(seriesIn(state), monitor, [
      [queryOf('Health', 'health'), NOW_SECONDS, verdict],
      [queryOf('Channels', ''), NOW_SECONDS, verdict],
      ...['Healthy', 'Degraded', 'Unknown', 'Unavailable'].map(
        (tile, rank) =>
          [queryOf(tile, tile.toLowerCase()), NOW_SECONDS, Number(rank === verdict)] as const,
      ),
      [queryOf('Leader', '{{instance}}'), NOW_SECONDS, ['instance', leader]],
      [queryOf('Failures tolerated', '{{spares}}'), NOW_SECONDS, ['spares', ...spares]],
      [queryOf('Problems', ''), NOW_SECONDS, ['code', ...codes]],
    ]),
  );

  test("the guide's one-line queries show a failover", () =>
    check(seriesIn({ down: [1] }), monitor, [
      [guideQueryOf('Leader'), NOW_SECONDS, ['leader', 'orderer2']],
      [guideQueryOf('Cluster size'), NOW_SECONDS, 3],
      [guideQueryOf('Verdict'), NOW_SECONDS, DEGRADED],
    ]));
}
