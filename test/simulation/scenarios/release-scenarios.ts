/**
 * Two releases in one cluster, and leaders of both in turn. The next one is stricter if the run gives it a new rule.
 */
import { thisRelease } from '@cairn/orderer';
import { NEW_BYTES_MAX, nextRelease } from '../../support/next-release.ts';
import type { Scenario } from './scenario.ts';

const [older, newer] = ['orderer1', 'orderer2'];
const large = new Uint8Array(2 * NEW_BYTES_MAX).fill(7);

export const releaseScenarios: readonly Scenario[] = [
  {
    key: 'two releases',
    name: 'what a leader of one release orders is valid for the other one',
    bugs: ['releases'],
    options: { releaseOf: (name) => (name === older ? thisRelease : nextRelease) },
    play(stage) {
      stage.begin(older);
      for (const round of [1, 2]) {
        const submit = (to: string, id: string) => {
          const asked = stage.submit(`${id}-${round}`, to, 5_000, large);
          stage.until(`${asked.id} is answered`, () => asked.reply !== null);
          return asked.reply?.status;
        };
        stage.check(submit(older, 'large') === 200, 'today takes it');
        stage.untilAgreed();
        stage.lead(newer);
        stage.check(submit(newer, 'large') === 200, 'the next release knows its receipt');
        const expected = stage.cluster.hasNewRule ? 413 : 200;
        stage.check(submit(newer, 'new') === expected, `the next release answers ${expected}`);
        stage.committed(`small-${round}`, newer);
        stage.untilAgreed();
        stage.lead(older);
      }
      stage.finish();
    },
  },
];
