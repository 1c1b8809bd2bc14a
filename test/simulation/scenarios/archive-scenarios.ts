/** Scenarios for reads of pruned blocks. */
import { equalBytes, TILE_WIDTH, utf8 } from '@cairn/ledger';
import { contentTypes, rejectionIn } from '@cairn/transport';
import { subjects } from '../world/cluster.ts';
import { CHANNEL } from './harness.ts';
import type { Scenario } from './scenario.ts';

export const archiveScenarios: readonly Scenario[] = [
  {
    key: 'modified archive',
    name: 'a pruned block is not served if its archived copy was modified',
    options: { orderers: 1, archives: 1 },
    play(harness) {
      harness.begin();
      const archives = harness.cluster.archives!;
      const number = 100;
      for (let at = 0; at < 2 * TILE_WIDTH; at++) harness.committed(`payment-${at}`, 'orderer1');
      const original = harness.channel('orderer1').visible.bytesOf(number);
      const isPruned = () => harness.node('orderer1').isPruned(CHANNEL, number);
      harness.until('the block is pruned', isPruned, 120_000);
      const bus = harness.cluster.connectClient('reader');
      const isServed = (): boolean => {
        const blocks: (Uint8Array | null)[] = [];
        const options = { timeoutMs: 5_000, headers: { Accept: contentTypes.bytes } };
        bus.request(subjects.fetch(CHANNEL), utf8(`${number}`), options, (outcome) => {
          const hasBlock = outcome.kind === 'reply' && rejectionIn(outcome.message) === null;
          blocks.push(hasBlock ? outcome.message.payload : null);
        });
        harness.until('the read ends', () => blocks.length > 0);
        const [block = null] = blocks;
        if (block !== null && !equalBytes(block, original))
          harness.fail(`block ${number} has changed`, 'promise 3');
        return block !== null;
      };
      archives.damage(0, 'changed', 0);
      harness.check(!isServed(), 'the read is rejected');
      archives.heal();
      harness.run(10_000);
      harness.check(isServed(), 'the repaired archive supplies the block');
      harness.finish();
    },
  },
];
