/**
 * Checks the commit index and the applied entries.
 *
 *   I-9   Every node applies the same committed chain. The model checks that it never changes.
 *   I-10  A committed entry is on the disks of a majority of each voter set.
 *   I-11  A leader advances the commit index only to an entry of its own term.
 *   I-12  commit never decreases, commit <= last, and applied <= min(commit, durable). A follower's
 *         commit is at most what leaders have reported, and a restart preserves the stored commit.
 *
 * Within one event, a leader may apply a configuration and then commit more entries under it. In
 * that case, a quorum of either configuration is sufficient.
 */
import { describeEntry, type LogEntry } from './log-tree.ts';
import type { Checker, CommitRaise, Model } from './model.ts';
import type { ChannelView, FailureReporter, NodeName } from './observer.ts';
import type { LogImage } from './replica.ts';

export function commits(model: Model, reporter: FailureReporter): Checker {
  return new Commits(model, reporter);
}

class Commits implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  leaderCommitted: NonNullable<Checker['leaderCommitted']> = (raise) => {
    const { channel, replica, term, index, entry } = raise;
    if (entry?.term === term && this.#isOnQuorum(raise, entry)) return;
    const text = `${replica.node} commits ${index} of ${channel.name} in term ${term}`;
    if (entry === undefined) {
      this.#reporter.fail('I-10', `${text}, which stands on no disk at all`);
    } else if (entry.term !== term) {
      this.#reporter.fail('I-11', `${text}, which is ${describeEntry(entry)}: not of its own term`);
    } else {
      const holders = [...channel.replicas.values()].filter((each) => each.holds(entry));
      const names = holders.map(({ node }) => node).join(', ');
      this.#reporter.fail('I-10', `${text}, and only the disks of ${names || 'nobody'} hold it`);
    }
  };

  #isOnQuorum({ channel, replica }: CommitRaise, entry: LogEntry): boolean {
    const holds = (id: number) => channel.replicaOfNode(id)?.holds(entry) === true;
    const applied = replica.view?.applied ?? replica.durable.hard.commit;
    return channel
      .configsBetween(entry.parent!, applied)
      .some((each) => channel.isQuorum(each, holds));
  }

  channelChanged: NonNullable<Checker['channelChanged']> = (node, name, now, before) => {
    const channel = this.#model.channel(name);
    const { durable } = channel.replica(node);
    const rule = brokenRule(now, before, durable, channel.commit);
    if (rule !== null) this.#reporter.fail('I-12', `${describe(node, name, now)}: ${rule}`);
    else if (now.applied !== before?.applied) this.#checkApplied(node, name, now);
  };

  #checkApplied(node: NodeName, name: string, now: ChannelView): void {
    const channel = this.#model.channel(name);
    const own = channel.replica(node).durable.entries[now.applied];
    const committed = channel.committed[now.applied];
    if (own === committed) return;
    const text = `${describe(node, name, now)}: it applies ${describeEntry(own)}`;
    this.#reporter.fail('I-9', `${text}, and ${describeEntry(committed)} was committed`);
  }

  wrote: NonNullable<Checker['wrote']> = ({ channel, replica, write, before }) => {
    const { commit } = write.hard;
    if (commit >= before.commit && commit <= write.last) return;
    const text = `${replica.node} writes commit ${commit} of ${channel.name}`;
    if (commit < before.commit) this.#reporter.fail('I-12', `${text} after ${before.commit}`);
    if (commit > write.last) this.#reporter.fail('I-12', `${text}, its log ends at ${write.last}`);
  };
}

/** Describes the rule that the channel's indexes violate, or returns null. */
function brokenRule(
  now: ChannelView,
  before: ChannelView | null,
  durable: LogImage,
  told: number,
): string | null {
  const least = before?.commit ?? durable.hard.commit;
  if (now.commit < least) return `commit falls from ${least}`;
  if (before !== null && now.applied < before.applied) {
    return `applied falls from ${before.applied}`;
  }
  if (now.commit > now.last) return 'commit is beyond the log';
  if (now.applied > now.commit) return 'applied is beyond commit';
  if (now.applied > durable.last) {
    return `applied is beyond the disk, which ends at ${durable.last}`;
  }
  return now.commit > told ? `leaders have told of ${told} only` : null;
}

function describe(
  node: NodeName,
  name: string,
  { role, term, commit, applied, last }: ChannelView,
) {
  return `${node} (${role}, term ${term}) has ${applied}/${commit}/${last} in ${name}`;
}
