/**
 * Checks elections and votes over the whole run, across restarts.
 *
 *   I-1  A term has at most one leader, and no node leads the same term twice.
 *   I-2  A member votes for one candidate per term. Requesting votes is a vote for itself.
 *   I-3  The term never decreases, and a vote never changes within its term.
 *
 * A data directory that was rolled back or wiped has lost its votes, so its later messages are not
 * compared with its earlier ones. The log invariants detect any harm that its votes cause.
 */
import type { Checker, Model } from './model.ts';
import type { FailureReporter, NodeName, SentMessage } from './observer.ts';
import type { Replica } from './replica.ts';

export function elections(model: Model, reporter: FailureReporter): Checker {
  return new Elections(model, reporter);
}

class Elections implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;
  /** The candidate voted for in each term, keyed by node and channel. */
  readonly #votes = new Map<string, Map<number, number>>();

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  led: NonNullable<Checker['led']> = (channel, { term, node, life }, before) => {
    if (before === undefined || this.#model.hasLostData(before.node)) return;
    const text = `${node} (life ${life}) leads ${channel.name} in term ${term}`;
    const other = `${before.node} (life ${before.life}) has led that term`;
    this.#reporter.fail('I-1', `${text}, and ${other}: a term has one leader, once`);
  };

  messageSent({ from, channel, message }: SentMessage): void {
    if (message.type === 'vote') {
      if (!message.pre) this.#vote(from, channel, message.term, message.from);
    } else if (message.type === 'voteResponse') {
      if (message.granted && !message.pre) this.#vote(from, channel, message.term, message.to);
    }
  }

  #vote(node: NodeName, channel: string, term: number, candidate: number): void {
    const key = `${node} ${channel}`;
    let votes = this.#votes.get(key);
    if (votes === undefined) {
      votes = new Map();
      this.#votes.set(key, votes);
    }
    const before = votes.get(term) ?? candidate;
    votes.set(term, candidate);
    if (before === candidate) return;
    const text = `${node} votes for member ${candidate} in term ${term} of ${channel}`;
    this.#reporter.fail('I-2', `${text}, having voted for member ${before}: one vote a term`);
  }

  wrote: NonNullable<Checker['wrote']> = ({ replica, write: { hard }, before }) => {
    if (hard.term < before.term) {
      const text = `term ${hard.term} after ${before.term}: it never falls`;
      this.#reporter.fail('I-3', `${writes(replica)} ${text}`);
    } else if (hard.term === before.term && before.vote !== 0 && hard.vote !== before.vote) {
      const votes = `vote ${hard.vote} in term ${hard.term} after vote ${before.vote}`;
      this.#reporter.fail('I-3', `${writes(replica)} ${votes}: a vote stays`);
    }
  };

  channelChanged: NonNullable<Checker['channelChanged']> = (node, channel, now, before) => {
    const least = before?.term ?? this.#model.channel(channel).replica(node).durable.hard.term;
    if (now.term >= least) return;
    const since = before === null ? 'on its disk' : 'an event ago';
    const text = `${node} is in term ${now.term} of ${channel}`;
    this.#reporter.fail('I-3', `${text} and was in ${least} ${since}: it never falls`);
  };

  forgot: NonNullable<Checker['forgot']> = (node, channel) => {
    this.#votes.delete(`${node} ${channel}`);
  };
}

const writes = ({ node, channel }: Replica): string => `${node} writes for ${channel}`;
