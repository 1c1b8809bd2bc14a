/**
 * A member that sends well-formed frames with absurd or false values, in addition to its normal
 * traffic.
 *
 * Raft tolerates crashes but not Byzantine faults, so this member avoids lies that a receiver
 * cannot detect. It never acknowledges entries that it lacks, grants a vote, claims a longer log in
 * a real election, or marks the receiver's entries as committed. It does send arbitrary terms,
 * indexes and counts, false claims of leadership, rejections, notices and unused frame kinds.
 */

import {
  encodeMemberNotice,
  encodeRaftMessage,
  type FramedMessage,
  type Heartbeat,
  type MemberNotice,
  splitFrame,
} from '@cairn/orderer/frames';
import type { Index, MemberId, Term } from '@cairn/raft';
import { joinPieces } from '@cairn/transport';
import { encodeHeartbeatFrames } from '../../support/heartbeat-frames.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Channel, SimulatedNode } from '../world/node.ts';
import { EPOCH_MS } from '../world/node-clock.ts';
import { createRng, type Rng } from '../world/random.ts';

const EVERY_MS = 60;
const HUGE = 2 ** 53 - 2;
const NO_BYTES = new Uint8Array(0);

/**
 * A log position that is behind every real log. If the forged vote requests claimed a longer log,
 * the orderer that they impersonate could win votes in that term.
 */
const SHORTEST_LOG = { lastIndex: 1 as Index, lastTerm: 1 as Term };

type Body = FramedMessage extends infer Each
  ? Each extends FramedMessage
    ? Omit<Each, 'from' | 'to'>
    : never
  : never;

export class HostileMember {
  readonly #cluster: Cluster;
  readonly #node: SimulatedNode;
  readonly #rng: Rng;

  constructor(cluster: Cluster, node: SimulatedNode, words: number) {
    this.#cluster = cluster;
    this.#node = node;
    this.#rng = createRng(words, 'hostile member');
  }

  /** Keeps sending to random members until `isOver` returns true. */
  start(isOver: () => boolean): void {
    if (isOver()) return;
    const victim = this.#rng.pick(this.#cluster.nodes);
    const channel = this.#node.channel(this.#rng.pick(this.#cluster.channels));
    if (channel !== undefined && victim !== this.#node) this.#attack(channel, victim.name);
    this.#cluster.world.in(this.#rng.around(EVERY_MS), () => this.start(isOver));
  }

  #attack(channel: Channel, victim: string): void {
    const to = channel.membership.nodeNamed(victim);
    if (to === null) return;
    switch (this.#rng.below(8)) {
      case 0:
        return this.#heartbeat(channel, victim);
      case 1:
        return this.#send(channel, victim, this.#notice(channel, to));
      case 2:
        return this.#send(channel, victim, this.#fragment(channel, to));
      default:
        return this.#send(channel, victim, this.#frame(channel, to));
    }
  }

  #send({ name }: Channel, victim: string, payload: Uint8Array): void {
    const subject = `cairn.${name}.raft.${victim}.${this.#node.name}`;
    this.#cluster.memberNetwork.forge(this.#node.name, subject, payload);
  }

  #frame(channel: Channel, to: MemberId): Uint8Array {
    const message = { from: channel.nodeId, to, ...this.#body(channel) } as FramedMessage;
    return joinPieces(encodeRaftMessage(this.#originOf(channel), message));
  }

  #originOf({ channelId, membership }: Channel) {
    return { channelId, node: membership.idInFrames, directory: this.#directory };
  }

  get #directory(): number {
    return this.#node.orderer!.store.directory;
  }

  #body(channel: Channel): Body {
    const rng = this.#rng;
    const term = this.#term(channel);
    const huge = this.#huge() as Index;
    switch (rng.below(8)) {
      case 0:
        return { type: 'vote', term, ...SHORTEST_LOG, pre: false, force: true };
      case 1:
        return { type: 'vote', term, ...this.#longLog(term, huge), pre: true, force: false };
      case 2:
        return { type: 'voteResponse', term, granted: false, pre: rng.happens(0.5) };
      case 3:
        return this.#append(term, huge);
      case 4:
        return { type: 'appendResponse', term, reject: false, index: huge };
      case 5: {
        const index = Math.max(0, channel.statusSummary.last + rng.between(-2, 2)) as Index;
        const hintTerm = rng.pick([0, term]) as Term;
        return { type: 'appendResponse', term, reject: true, index, hintIndex: huge, hintTerm };
      }
      case 6:
        return { type: 'timeoutNow', term, lastIndex: channel.statusSummary.last };
      default:
        return this.#snapshot(term, huge);
    }
  }

  /** Claiming a long log is safe here, because a pre-vote is not binding. */
  #longLog(term: Term, lastIndex: Index) {
    const lastTerm = (term - this.#rng.pick([0, 1])) as Term;
    return { lastIndex, lastTerm };
  }

  /**
   * Uses only indexes beyond the receiver's log, so that none of the receiver's entries is
   * committed or replaced.
   */
  #append(term: Term, commit: Index): Body {
    const prevIndex = this.#rng.pick([0, 2 ** 40]) as Index;
    const count = prevIndex === 0 ? 0 : this.#rng.pick([0, 1, 5_000]);
    const entries = Array.from({ length: count }, (_, at) => ({
      index: (prevIndex + 1 + at) as Index,
      term,
      kind: 'noop' as const,
      data: NO_BYTES,
    }));
    return { type: 'append', term, prevIndex, prevTerm: 0 as Term, commit, entries };
  }

  #snapshot(term: Term, index: Index): Body {
    const voters = [1, 2, 3] as MemberId[];
    const conf = { voters, outgoing: [], learners: [], learnersNext: [] };
    return { type: 'snapshot', term, snapshot: { index, term, conf, data: NO_BYTES } };
  }

  /** Picks the current term, a slightly higher one, the highest plausible one, or an absurd one. */
  #term({ statusSummary: { term } }: Channel): Term {
    const nowMs = EPOCH_MS + Math.floor(this.#cluster.world.nowMs);
    const soon = term + this.#rng.between(1, 3);
    const absurd = [2 ** 45, 2 ** 52, 2 ** 53 - 2 ** 32, HUGE];
    const far = this.#rng.pick([2 ** 32, 2 ** 40, nowMs, ...absurd, ...absurd]);
    return this.#rng.pick([term, term, soon, Math.max(term, far)]) as Term;
  }

  #huge(): number {
    return this.#rng.pick([2 ** 32, 2 ** 40, HUGE]);
  }

  /** Sends one channel's heartbeat, repeated up to 2,000 times. */
  #heartbeat(channel: Channel, victim: string): void {
    const { channelId, membership } = channel;
    const { idInFrames: node } = membership;
    const term = this.#term(channel);
    const heartbeat: Heartbeat = {
      type: 'heartbeat',
      channelId,
      node,
      term,
      commit: this.#huge(),
      probe: HUGE,
    };
    const heartbeats = Array.from({ length: this.#rng.pick([1, 3, 2_000]) }, () => heartbeat);
    const sender = {
      directory: this.#directory,
      wallMs: this.#huge(),
      isBelowDiskReserve: false,
      leads: 0,
      isDrained: false,
    };
    for (const frame of encodeHeartbeatFrames(sender, heartbeats, 1024 * 1024)) {
      this.#cluster.memberNetwork.forge(
        this.#node.name,
        `cairn.heartbeat.${victim}.${this.#node.name}`,
        frame,
      );
    }
  }

  /**
   * Builds an invitation, join request or acknowledgement with a fake signature, or an unused kind.
   */
  #notice(channel: Channel, member: MemberId): Uint8Array {
    const rng = this.#rng;
    const { orderer } = this.#cluster.node(channel.nodes.nameOf(member)!);
    const directory = orderer?.store.directory ?? 1;
    const [term, index, seal] = [this.#huge(), this.#huge(), rng.bytes(8)];
    const notices: readonly MemberNotice[] = [
      { kind: 'invitation', replaced: rng.pick([0, member, 99]) },
      { kind: 'joinRequest', replaced: member, signature: rng.bytes(64) },
      { kind: 'acknowledged', member, directory, term, index, seal },
    ];
    const bytes = encodeMemberNotice(this.#originOf(channel), rng.pick(notices));
    if (rng.happens(0.3)) bytes[1] = 200;
    return bytes;
  }

  /** Builds the first fragment of a large frame that is never completed. */
  #fragment(channel: Channel, member: MemberId): Uint8Array {
    const frame = new Uint8Array(2 ** 21);
    frame.set(this.#notice(channel, member));
    return splitFrame(frame, this.#rng.below(2 ** 32), 600)[0]!;
  }
}
