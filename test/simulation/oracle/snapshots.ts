/**
 * Checks that snapshots are never used (I-18).
 *
 * The log is the ledger and is never compacted, so lagging members catch up from the log. No node
 * sends a snapshot, and every log starts at index 2, right after block 0. If snapshots are added,
 * this file must instead check that their index, term and configuration match the committed chain,
 * exceed the receiver's commit index, and are installed atomically.
 */
import type { Checker, Model } from './model.ts';
import type { FailureReporter } from './observer.ts';

const GENESIS_INDEX = 1;

export function snapshots(_model: Model, reporter: FailureReporter): Checker {
  return {
    messageSent: ({ from, to, channel, message }) => {
      if (message.type !== 'snapshot') return;
      const text = `${from} sends ${to} a snapshot of ${channel} at ${message.snapshot.index}`;
      reporter.fail('I-18', `${text}: no orderer sends one`);
    },
    wrote: ({ replica, record: { first } }) => {
      if (first === GENESIS_INDEX + 1) return;
      const text = `${replica.node} writes that its log of ${replica.channel} begins at ${first}`;
      reporter.fail('I-18', `${text}: logs are whole`);
    },
  };
}
