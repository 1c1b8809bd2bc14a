/**
 * Checks membership changes (I-14).
 *
 *   a  A leader's log holds at most one unapplied config entry.
 *   b  A leader proposes a config entry only after committing an entry of its own term.
 *   c  Two members with different configurations cannot win the same term with disjoint
 *      quorums. This is checked whenever a candidate requests votes.
 *   d  A new leader has votes from a majority of each voter set in its configuration.
 *   e  No member campaigns while a committed configuration is unapplied.
 *   f  A node id always refers to the same orderer and data directory, and is never reused.
 *   g  Raft counts votes by the latest applied config block.
 */
import { raftConfOf } from '@cairn/ledger';
import type { RaftStatus } from '@cairn/raft';
import type { ChannelModel, Leading } from './channel-model.ts';
import type { LogEntry } from './log-tree.ts';
import type { Checker, Model } from './model.ts';
import type { ChannelView, FailureReporter, NodeName, SentMessage } from './observer.ts';
import { type Contender, disjointQuorums } from './quorums.ts';
import type { Replica } from './replica.ts';

export function configuration(model: Model, reporter: FailureReporter): Checker {
  return new Configuration(model, reporter);
}

class Configuration implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;
  /** The votes that each candidate has received, keyed by channel, term and candidate. */
  readonly #grants = new Map<string, Set<number>>();
  readonly #members = new Map<
    string,
    { readonly names: Map<number, string>; present: Set<number> }
  >();

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  #fail(sentence: string): void {
    this.#reporter.fail('I-14', sentence);
  }

  messageSent(sent: SentMessage): void {
    const { message } = sent;
    if (message.type === 'append') this.#checkProposal(sent);
    else if (message.type === 'vote' && !message.pre) this.#checkRivals(sent);
  }

  #checkProposal({ from, channel: name, message }: SentMessage): void {
    if (message.type !== 'append') return;
    for (const { kind, term, index } of message.entries) {
      if (kind !== 'config' || term !== message.term) continue;
      const { commitOf } = this.#model.channel(name);
      if (commitOf.has(term)) continue;
      const text = `${from} proposes configuration ${index} of ${name} in term ${term}`;
      this.#fail(`${text}, and has committed nothing of that term`);
    }
  }

  /** Compares the candidate with each running member that uses a different configuration. */
  #checkRivals({ from, channel: name }: SentMessage): void {
    const channel = this.#model.channel(name);
    const own = channel.replica(from);
    const config = configInForce(own);
    if (config === null) return;
    for (const other of channel.replicas.values()) {
      const rival = configInForce(other);
      if (other === own || !other.isUp || rival === null || rival === config) continue;
      const chosen = disjointQuorums(
        contender(channel, own, config),
        contender(channel, other, rival),
      );
      if (chosen === null) continue;
      const text = `${from} could win a term of ${name} by members ${chosen.join(', ')}`;
      const configs = `configurations ${config.index} and ${rival.index}`;
      this.#fail(`${text}, and ${other.node} the same term by others: ${configs}`);
    }
  }

  messageDelivered({ to, channel, message }: SentMessage): void {
    if (message.type !== 'voteResponse' || message.pre || !message.granted) return;
    const key = `${channel} ${message.term} ${to}`;
    const grants = this.#grants.get(key);
    if (grants === undefined) this.#grants.set(key, new Set([message.from]));
    else grants.add(message.from);
  }

  led: NonNullable<Checker['led']> = (channel: ChannelModel, { node, term }: Leading) => {
    const replica = channel.replica(node);
    const config = configInForce(replica);
    if (config === null) return;
    const grants = this.#grants.get(`${channel.name} ${term} ${node}`);
    const has = (id: number) =>
      grants?.has(id) === true || channel.replicaOfNode(id)?.node === node;
    if (channel.isQuorum(config, has)) return;
    const voters = [...(grants ?? [])].join(', ') || 'nobody else';
    const text = `${node} leads ${channel.name} in term ${term} by the votes of ${voters}`;
    this.#fail(`${text}: no majority of configuration ${config.index}`);
  };

  channelChanged(node: NodeName, name: string, now: ChannelView, before: ChannelView | null): void {
    const channel = this.#model.channel(name);
    const replica = channel.replica(node);
    if (now.role === 'leader') this.#checkPending(replica, now);
    else if (now.role !== 'follower' && now.role !== before?.role)
      this.#checkCandidacy(replica, now);
    if (now.applied !== before?.applied) this.#checkInForce(channel, replica, before);
  }

  #checkPending({ node, channel, issued }: Replica, { applied, term }: ChannelView): void {
    const end = issued.entries[issued.last];
    const begin = issued.entries[applied];
    if (end === undefined || begin === undefined || end.configCount - begin.configCount <= 1)
      return;
    const text = `${node} leads ${channel} in term ${term} with ${end.configCount - begin.configCount}`;
    this.#fail(`${text} config entries in (${applied}, ${issued.last}]: one at a time`);
  }

  #checkCandidacy(
    { node, channel, issued }: Replica,
    { role, applied, commit }: ChannelView,
  ): void {
    const end = issued.entries[Math.min(commit, issued.last)];
    const begin = issued.entries[applied];
    if (end === undefined || begin === undefined || end.configCount === begin.configCount) return;
    // Skip the check if the last written log is not the committed one. With a slow disk, the node
    // might have replaced its in-memory log without having issued a write yet.
    if (this.#model.channel(channel).committed[end.index] !== end) return;
    const text = `${node} is ${role} in ${channel} with applied ${applied} and commit ${commit}`;
    this.#fail(`${text}, and configuration ${end.config!.index} between: apply it first`);
  }

  #checkInForce(channel: ChannelModel, replica: Replica, before: ChannelView | null): void {
    const { node, issued, view } = replica;
    const applied = issued.entries[view?.applied ?? 0];
    const previous = before === null ? null : issued.entries[before.applied];
    if (applied?.config == null || applied.config === previous?.config) return;
    const status = this.#model.cluster.statusOf(node, channel.name);
    if (status === undefined) return;
    const expected = textOf(raftConfOf(channel.configOf(applied.config)));
    const counted = textOf(status.conf);
    if (expected === counted) return;
    const text = `${node} counts by ${counted} in ${channel.name}`;
    this.#fail(`${text}, and configuration ${applied.config.index} says ${expected}`);
  }

  committed: NonNullable<Checker['committed']> = (channel, entry) => {
    if (entry.kind !== 'config') return;
    let known = this.#members.get(channel.name);
    if (known === undefined) {
      known = { names: new Map(), present: new Set() };
      this.#members.set(channel.name, known);
    }
    const { nodes } = channel.configOf(entry);
    for (const { id, name: orderer, directory } of nodes) {
      const name = `${orderer} with directory ${directory}`;
      const before = known.names.get(id);
      const isBack = before !== undefined && !known.present.has(id);
      known.names.set(id, name);
      if (!isBack && (before === undefined || before === name)) continue;
      const text = `configuration ${entry.index} of ${channel.name} gives id ${id} to ${name}`;
      this.#fail(`${text}, which was ${before}'s${isBack ? ' until it left' : ''}`);
    }
    known.present = new Set(nodes.map(({ id }) => id));
  };
}

/** Uses the process's latest state, or its disk if the process is down. */
function configInForce({ issued, view, durable }: Replica): LogEntry | null {
  return issued.entries[view?.applied ?? durable.hard.commit]?.config ?? null;
}

function contender(channel: ChannelModel, own: Replica, config: LogEntry): Contender {
  const ids = channel.configOf(config).nodes.map(({ id }) => id);
  const supporters = ids.filter((id) => {
    const other = channel.replicaOfNode(id);
    return other !== undefined && isUpToDate(own, other);
  });
  return { supporters, isQuorum: (voters) => channel.isQuorum(config, (id) => voters.has(id)) };
}

/** Raft's election restriction: compare the last terms first, and then the log lengths. */
function isUpToDate(candidate: Replica, voter: Replica): boolean {
  const own = candidate.issued.entries[candidate.issued.last]!;
  const other = voter.issued.entries[voter.issued.last]!;
  return own.term > other.term || (own.term === other.term && own.index >= other.index);
}

type Lists = Pick<RaftStatus['conf'], 'voters' | 'outgoing' | 'learners' | 'learnersNext'>;

function textOf(lists: { readonly [Name in keyof Lists]: readonly number[] }): string {
  const { voters, outgoing, learners, learnersNext } = lists;
  const sorted = (ids: readonly number[]) => [...ids].sort((one, other) => one - other).join(',');
  return [voters, outgoing, learners, learnersNext].map(sorted).join(' | ');
}
