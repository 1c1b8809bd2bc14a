/** Scenarios in which an orderer catches up from an empty data directory. */

import { CHANNEL, dropping, type Harness } from './harness.ts';
import type { Scenario } from './scenario.ts';

const NEWCOMER = 'orderer3';
/**
 * Enough blocks to need several appends. After the first append, the wiped orderer's configuration
 * still lists the Raft node that it was before the wipe. The orderer therefore replies to each
 * heartbeat twice in one frame.
 */
const LARGE_BLOCKS = 32;
const LARGE = new Uint8Array(60_000).fill(0x78);
/** More appends than a leader sends without an acknowledgement. */
const LOST_APPENDS = 80;

function submitted(harness: Harness, id: string, payload?: Uint8Array): void {
  const submission = harness.submit(id, 'orderer1', 5_000, payload);
  harness.until(`${id} is committed`, () => submission.reply?.status === 200);
}

export const catchUpScenarios: readonly Scenario[] = [
  {
    key: 'nameless',
    name: 'an orderer that does not know its node id yet catches up, even after a disconnection',
    options: { orderers: 4 },
    play(harness) {
      harness.begin();
      // The new orderer will replay these membership changes long before it reaches the change that
      // adds the orderer itself.
      harness.changeMembers('orderer1', { orderer4: 'learner' });
      harness.changeMembers('orderer1', { orderer4: 'voter' });
      for (let at = 0; at < LARGE_BLOCKS; at++) submitted(harness, `large-${at}`, LARGE);
      harness.crash(NEWCOMER);
      harness.node(NEWCOMER).disk.wipe();
      harness.start(NEWCOMER);
      const heightThere = () => harness.node(NEWCOMER).channel(CHANNEL)?.height ?? 0;
      harness.until('it has the first blocks', () => heightThere() > 1);
      harness.check(!harness.channel(NEWCOMER).membership.isNamed, 'it does not know its node yet');
      const term = harness.term('orderer1');
      harness.interceptor.rule = dropping(({ from, to }) => from === NEWCOMER || to === NEWCOMER);
      for (let at = 0; at < LOST_APPENDS; at++) submitted(harness, `lost-${at}`);
      harness.node(NEWCOMER).reconnect(1_000);
      harness.pass();
      const { height } = harness.channel('orderer1');
      harness.until('it has all blocks', () => heightThere() >= height);
      harness.check(harness.term('orderer1') === term, 'no other leader was needed for that');
      harness.finish();
    },
  },
];
