/**
 * Checks logs against each other, and against earlier commits and acknowledgements.
 *
 *   I-5  Entries with the same index and term are identical and have identical predecessors (the
 *        log tree detects this). Terms never decrease along a log.
 *   I-6  A leader only appends to its log.
 *   I-7  No node removes a committed entry, or one that it acknowledged in its current term.
 *   I-8  A new leader holds every entry that was committed in an earlier term.
 */
import type { ChannelModel, Leading } from './channel-model.ts';
import { describeEntry, type LogEntry } from './log-tree.ts';
import type { Checker, Model, SeenWrite } from './model.ts';
import type { FailureReporter, SentMessage } from './observer.ts';

export function logs(model: Model, reporter: FailureReporter): Checker {
  return new Logs(model, reporter);
}

class Logs implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  messageSent({ from, channel, message }: SentMessage): void {
    if (message.type !== 'appendResponse' || message.reject) return;
    const { acknowledged } = this.#model.channel(channel).replica(from);
    if (message.term > acknowledged.term) {
      acknowledged.term = message.term;
      acknowledged.index = message.index;
    } else if (message.term === acknowledged.term && message.index > acknowledged.index) {
      acknowledged.index = message.index;
    }
  }

  wrote: NonNullable<Checker['wrote']> = (seen) => {
    this.#checkTerms(seen);
    const first = seen.removed[0];
    if (first !== undefined) this.#checkRemoval(seen, first);
  };

  #checkTerms({ replica, write: { entries, hard } }: SeenWrite): void {
    for (const entry of entries) {
      if (entry.term >= entry.parent!.term && entry.term <= hard.term) continue;
      const text = `${replica.node} writes ${describeEntry(entry)} in term ${hard.term}`;
      this.#reporter.fail('I-5', `${text}: terms never fall along a log, nor pass the term`);
    }
  }

  #checkRemoval({ channel, replica, write, before }: SeenWrite, first: LogEntry): void {
    const { node, acknowledged } = replica;
    const text = `${node} takes ${describeEntry(first)} out of ${channel.name}`;
    if (replica.isLeaderIn(write.hard.term)) {
      this.#reporter.fail('I-6', `${text} while it leads term ${write.hard.term}`);
    }
    if (first.index <= before.commit) {
      this.#reporter.fail('I-7', `${text}, and has written that ${before.commit} is committed`);
    } else if (acknowledged.term === write.hard.term && first.index <= acknowledged.index) {
      const promise = `has acknowledged up to ${acknowledged.index} in term ${acknowledged.term}`;
      this.#reporter.fail('I-7', `${text}, and ${promise}`);
    } else if (channel.committed[first.index] === first) {
      this.#reporter.fail('I-7', `${text}, which is committed`);
    }
  }

  led: NonNullable<Checker['led']> = (channel: ChannelModel, { node, term }: Leading) => {
    let index = 0;
    for (const [lower, committed] of channel.commitOf) {
      if (lower < term && committed > index) index = committed;
    }
    const own = channel.replica(node).issued.entries[index];
    const committed = channel.committed[index];
    if (own === committed) return;
    const text = `${node} leads ${channel.name} in term ${term} with ${describeEntry(own)}`;
    this.#reporter.fail('I-8', `${text} where ${describeEntry(committed)} was committed`);
  };

  life: NonNullable<Checker['life']> = (node, { kind }) => {
    if (kind !== 'started') return;
    // Acknowledgements remain binding after a restart, unless the data directory lost data.
    if (!this.#model.hasLostData(node)) return;
    for (const channel of this.#model.channels.values()) {
      channel.replica(node).acknowledged = { term: 0, index: 0 };
    }
  };
}
