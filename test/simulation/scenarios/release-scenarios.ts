/** A cluster in which two releases lead in turn. A mutant can make the next release stricter. */
import { thisRelease } from '@cairn/orderer';
import { NEW_BYTES_MAX, nextRelease } from '../../support/next-release.ts';
import type { Scenario } from './scenario.ts';

const [older, newer] = ['orderer1', 'orderer2'];
const large = new Uint8Array(2 * NEW_BYTES_MAX).fill(7);

export const releaseScenarios: readonly Scenario[] = [
  {
    key: 'two releases',
    name: 'blocks ordered by a leader of one release are valid for the other release',
    options: { releaseOf: (name) => (name === older ? thisRelease : nextRelease) },
    play(harness) {
      harness.begin(older);
      for (const round of [1, 2]) {
        const submit = (to: string, id: string) => {
          const submission = harness.submit(`${id}-${round}`, to, 5_000, large);
          harness.until(`${submission.id} is answered`, () => submission.reply !== null);
          return submission.reply?.status;
        };
        harness.check(submit(older, 'large') === 200, 'today takes it');
        harness.untilAgreed();
        harness.lead(newer);
        harness.check(submit(newer, 'large') === 200, 'the next release knows its receipt');
        const expected = harness.cluster.hasNewRule ? 413 : 200;
        harness.check(submit(newer, 'new') === expected, `the next release answers ${expected}`);
        harness.committed(`small-${round}`, newer);
        harness.untilAgreed();
        harness.lead(older);
      }
      harness.finish();
    },
  },
];
