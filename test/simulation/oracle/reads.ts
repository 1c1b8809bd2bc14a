/**
 * Checks the blocks that an orderer serves (I-17, and promises 3 and 6).
 *
 * A served block must be committed, and the serving orderer's durable commit index must cover it,
 * so that the orderer can serve it again after a crash. `clients/query-clients.ts` checks the
 * replies about missing blocks.
 */
import { describeEntry } from './log-tree.ts';
import type { Checker, Model } from './model.ts';
import type { FailureReporter, ServedBlock } from './observer.ts';

export function reads(model: Model, reporter: FailureReporter): Checker {
  return {
    served: ({ node, channel: name, number, hash }: ServedBlock) => {
      const channel = model.channel(name);
      const entry = channel.committedBlocks[number];
      const text = `${node} shows block ${number} of ${name}`;
      if (entry === undefined) {
        const blocks = channel.committedBlocks.length;
        reporter.fail('I-17', `${text}, and only ${blocks} blocks are committed`);
        return;
      }
      if (model.cluster.hashOf(entry.block!) !== hash) {
        reporter.fail(
          'I-17',
          `${text} with hash ${hash}, and ${describeEntry(entry)} is committed`,
        );
        return;
      }
      const { durable, hasLostData } = channel.replica(node);
      if (hasLostData || durable.hard.commit >= entry.index) return;
      const disk = `its disk knows of commit ${durable.hard.commit} only`;
      reporter.fail('I-17', `${text}, which is log index ${entry.index}, and ${disk}`);
    },
  };
}
