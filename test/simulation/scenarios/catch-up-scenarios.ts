/**
 * An orderer on an empty directory, and what can happen to it before it has the whole chain.
 */

import { CHANNEL, type Harness, losing } from './harness.ts';
import type { Scenario } from './scenario.ts';

const NEWCOMER = 'orderer3';
/**
 * Blocks that take several appends. With the first, the newcomer has not caught up, and so its former
 * node is still in the configuration: it answers each heartbeat twice, in one frame.
 */
const LARGE_BLOCKS = 32;
const LARGE = new Uint8Array(60_000).fill(0x78);
/** A leader sends fewer appends than this without an acknowledgement. */
const LOST_APPENDS = 80;

function submitted(stage: Harness, id: string, payload?: Uint8Array): void {
  const asked = stage.submit(id, 'orderer1', 5_000, payload);
  stage.until(`${id} is committed`, () => asked.reply?.status === 200);
}

export const catchUpScenarios: readonly Scenario[] = [
  {
    key: 'nameless',
    name: 'an orderer that does not know its node id yet receives everything, also after the broker has cut it off',
    bugs: [],
    options: { orderers: 4 },
    play(stage) {
      stage.begin();
      // Old changes of members, which the newcomer meets long before the one that names it.
      stage.changeMembers('orderer1', { orderer4: 'learner' });
      stage.changeMembers('orderer1', { orderer4: 'voter' });
      for (let at = 0; at < LARGE_BLOCKS; at++) submitted(stage, `large-${at}`, LARGE);
      stage.crash(NEWCOMER);
      stage.node(NEWCOMER).disk.wipe();
      stage.start(NEWCOMER);
      const heightThere = () => stage.node(NEWCOMER).channel(CHANNEL)?.height ?? 0;
      stage.until('it has the first blocks', () => heightThere() > 1);
      stage.check(!stage.channel(NEWCOMER).membership.isNamed, 'it does not know its node yet');
      const term = stage.term('orderer1');
      stage.post.rule = losing(({ from, to }) => from === NEWCOMER || to === NEWCOMER);
      for (let at = 0; at < LOST_APPENDS; at++) submitted(stage, `lost-${at}`);
      stage.node(NEWCOMER).reconnect(1_000);
      stage.pass();
      const { height } = stage.channel('orderer1');
      stage.until('it has all blocks', () => heightThere() >= height);
      stage.check(stage.term('orderer1') === term, 'no other leader was needed for that');
      stage.finish();
    },
  },
];
