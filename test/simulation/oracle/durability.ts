/**
 * Checks that every claim about a disk is true at the moment it is made.
 *
 *   I-4   Vote requests, votes and acknowledgements are sent only after their state is durable.
 *   I-13  A member's disk holds the entry at its `match` index, and at a heartbeat's commit index.
 *   I-15  A process starts with exactly the state that was last durable.
 *   I-30  A node never deletes its last intact copy of a committed block, except by pruning.
 *
 * A message that waited for a slow disk may be sent after its term has ended on that node, because
 * a later write, merged with its own, made a higher term durable. Such a message is harmless. If
 * the node voted in the higher term, it still held the entry when it voted. If it did not vote, it
 * is not part of any quorum that elects a leader without the entry.
 *
 * I-10 also reads the disks, but is in `commit.ts`. The model reports gaps in a written log as
 * I-15.
 */
import type { Message } from '@cairn/raft';
import { describeEntry } from './log-tree.ts';
import type { Checker, Model } from './model.ts';
import type { FailureReporter, SentMessage } from './observer.ts';
import type { Replica } from './replica.ts';

type Vote = Extract<Message, { type: 'vote' }>;

export function durability(model: Model, reporter: FailureReporter): Checker {
  return new Durability(model, reporter);
}

class Durability implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  messageSent(sent: SentMessage): void {
    const { from, channel, message } = sent;
    switch (message.type) {
      case 'heartbeat':
        this.#checkHeartbeatCommit(sent, message.commit);
        break;
      case 'vote':
        if (!message.pre) this.#checkRequest(this.#replica(from, channel), message);
        break;
      case 'voteResponse':
        if (message.pre || !message.granted) break;
        this.#checkVote(this.#replica(from, channel), message.term, this.#voteFor(sent), 'a vote');
        break;
      case 'appendResponse':
        if (message.reject || message.index === 0) break;
        this.#checkAcknowledgement(this.#replica(from, channel), message.term, message.index);
        break;
      default:
        break;
    }
  }

  /**
   * Returns the id under which the sender knows the receiver. That is the sender's stored vote if
   * the vote refers to the receiver, possibly by an older id, and otherwise the id in the message.
   */
  #voteFor({ from, to, channel, message }: SentMessage): number {
    const { vote } = this.#replica(from, channel).durable.hard;
    return this.#model.channel(channel).replicaOfNode(vote)?.node === to ? vote : message.to;
  }

  #replica(node: string, channel: string): Replica {
    return this.#model.channel(channel).replica(node);
  }

  /** The receiver applies the commit index to its own log, so it must hold the committed entry. */
  #checkHeartbeatCommit({ from, to, channel: name, message }: SentMessage, commit: number): void {
    const channel = this.#model.channel(name);
    const committed = channel.committed[commit];
    const receiver = channel.replica(to);
    if (committed === undefined || receiver.holds(committed) || receiver.hasLostData) return;
    const disk = `whose disk holds ${describeEntry(receiver.durable.entries[commit])} there`;
    const text = `${from} tells ${to} in term ${message.term} that ${commit} of ${name} is committed`;
    this.#reporter.fail('I-13', `${text}, ${disk}, and not ${describeEntry(committed)}`);
  }

  #checkVote({ node, channel, durable }: Replica, term: number, vote: number, what: string): void {
    const { hard } = durable;
    if (hard.term > term || (hard.term === term && hard.vote === vote)) return;
    const disk = `its disk holds term ${hard.term}, vote ${hard.vote}`;
    const text = `${node} sends ${what} of ${channel} for member ${vote} in term ${term}`;
    this.#reporter.fail('I-4', `${text}, and ${disk}: on disk first`);
  }

  #checkRequest(replica: Replica, { term, from, lastIndex, lastTerm }: Vote): void {
    this.#checkVote(replica, term, from, 'a vote request');
    const { node, channel, durable, view } = replica;
    if (view?.role !== 'candidate' || view.term !== term) return;
    const last = durable.entries[lastIndex];
    if (last !== undefined && last.term === lastTerm) return;
    const quoted = `its log ends at ${lastIndex}/t${lastTerm}`;
    const disk = `its disk holds ${describeEntry(last)} there`;
    this.#reporter.fail(
      'I-4',
      `${node} asks for votes in ${channel}, saying ${quoted}, and ${disk}`,
    );
  }

  #checkAcknowledgement(replica: Replica, term: number, index: number): void {
    const { channel, durable } = replica;
    if (durable.hard.term > term) return;
    const entry = durable.entries[index];
    if (durable.hard.term < term || entry === undefined) {
      const disk = `its disk holds term ${durable.hard.term} and ends at ${durable.last}`;
      const text = describeAcknowledgement(replica, term, index);
      this.#reporter.fail('I-4', `${text}, and ${disk}: on disk first`);
      return;
    }
    const expected = this.#leaderEntry(channel, term, index);
    if (expected === undefined ? entry.term === term : expected === entry) return;
    if (expected === null) return;
    const text = describeAcknowledgement(replica, term, index);
    const disk = `its disk holds ${describeEntry(entry)}`;
    this.#reporter.fail(
      'I-4',
      `${text}, where the leader has ${describeEntry(expected)} and ${disk}`,
    );
  }

  /**
   * Returns the entry at this index in the log of the term's leader. Returns undefined if the
   * leader has not written the entry yet, and null if no node leads that term anymore.
   */
  #leaderEntry(channelName: string, term: number, index: number) {
    const channel = this.#model.channel(channelName);
    const leading = channel.leaders.get(term);
    const leader = leading === undefined ? undefined : channel.replica(leading.node);
    if (leader === undefined || !leader.isLeaderIn(term)) return null;
    return leader.issued.entries[index];
  }

  blockDeleted(node: string, channel: string, number: number, bytes: Uint8Array): void {
    const isCommitted = this.#model
      .channel(channel)
      .committed.some((entry) => entry?.block != null && Buffer.compare(entry.block, bytes) === 0);
    if (!isCommitted) return;
    this.#reporter.fail('I-30', `${node} deletes its last copy of block ${number} of ${channel}`);
  }

  channelChanged: NonNullable<Checker['channelChanged']> = (node, channel, now, before) => {
    if (before === null) this.#checkRecovery(this.#replica(node, channel), now);
    if (now.role === 'leader' && now.commit !== before?.commit) this.#checkMatches(node, channel);
  };

  /**
   * Checks that a process starts with the state on its disk. The term may be one higher, because a
   * sole voter campaigns immediately.
   */
  #checkRecovery({ node, channel, durable }: Replica, now: NonNullable<Replica['view']>): void {
    const { hard, last } = durable;
    const isCampaigning = now.role === 'candidate' && now.term === hard.term + 1;
    const isSame = now.last === last && now.commit === hard.commit && now.applied === hard.commit;
    if (isSame && (now.term === hard.term || isCampaigning)) return;
    const found = `term ${now.term}, commit ${now.commit}, applied ${now.applied}, last ${now.last}`;
    const disk = `term ${hard.term}, commit ${hard.commit}, last ${last}`;
    const text = `${node} starts ${channel} with ${found}, and its disk holds ${disk}`;
    this.#reporter.fail('I-15', text);
  }

  #checkMatches(node: string, name: string): void {
    const channel = this.#model.channel(name);
    const leader = channel.replica(node);
    const status = this.#model.cluster.statusOf(node, name);
    if (status === undefined || status.term !== channel.highestTerm) return;
    for (const { id, match } of status.progress) {
      const member = match === 0 ? undefined : channel.replicaOfNode(id);
      if (member === undefined || member.hasLostData) continue;
      const held = member.durable.entries[match];
      const own = leader.issued.entries[match];
      if (held !== undefined && (own === undefined ? held.term === status.term : held === own)) {
        continue;
      }
      const text = `${node} leads ${name} in term ${status.term} with match ${match} of ${member.node}`;
      const disk = `whose disk holds ${describeEntry(held)} there`;
      this.#reporter.fail('I-13', `${text}, ${disk}, and not ${describeEntry(own)}`);
    }
  }
}

function describeAcknowledgement({ node, channel }: Replica, term: number, index: number): string {
  return `${node} acknowledges ${index} of ${channel} in term ${term}`;
}
