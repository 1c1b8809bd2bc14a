/**
 * One member that sends, beside its honest traffic, well-formed frames with absurd or lying numbers.
 *
 * Raft tolerates crashes, not lies: what could only be refuted by other members' disks is left out.
 * So the member never acknowledges what it does not have, never grants a vote, never claims a longer
 * log for a real vote, and never calls entries committed that the receiver holds. All else may come:
 * terms, indexes and counts of any size, claims to lead, rejections, notices, and kinds not in use.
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
import { whole } from '@cairn/transport';
import { encodeHeartbeatFrames } from '../../support/heartbeat-frames.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Channel, SimulatedNode } from '../world/node.ts';
import { EPOCH_MS } from '../world/node-clock.ts';
import { createRng, type Rng } from '../world/random.ts';

const EVERY_MS = 60;
const HUGE = 2 ** 53 - 2;
const NO_BYTES = new Uint8Array(0);

/**
 * Behind every other one: a vote for it would be a lie that elects, because the orderer itself may be a candidate in the
 * same term.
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
  readonly #chance: Rng;

  constructor(cluster: Cluster, node: SimulatedNode, words: number) {
    this.#cluster = cluster;
    this.#node = node;
    this.#chance = createRng(words, 'hostile member');
  }

  /** Sends to one other member after the other until `isOver`. */
  speak(isOver: () => boolean): void {
    if (isOver()) return;
    const victim = this.#chance.pick(this.#cluster.nodes);
    const channel = this.#node.channel(this.#chance.pick(this.#cluster.channels));
    if (channel !== undefined && victim !== this.#node) this.#attack(channel, victim.name);
    this.#cluster.world.in(this.#chance.around(EVERY_MS), () => this.speak(isOver));
  }

  #attack(channel: Channel, victim: string): void {
    const to = channel.membership.nodeNamed(victim);
    if (to === null) return;
    switch (this.#chance.below(8)) {
      case 0:
        return this.#heartbeat(channel, victim);
      case 1:
        return this.#say(channel, victim, this.#notice(channel, to));
      case 2:
        return this.#say(channel, victim, this.#fragment(channel, to));
      default:
        return this.#say(channel, victim, this.#frame(channel, to));
    }
  }

  #say({ name }: Channel, victim: string, payload: Uint8Array): void {
    const subject = `cairn.${name}.raft.${victim}.${this.#node.name}`;
    this.#cluster.mail.forge(this.#node.name, subject, payload);
  }

  #frame(channel: Channel, to: MemberId): Uint8Array {
    const message = { from: channel.nodeId, to, ...this.#body(channel) } as FramedMessage;
    return whole(encodeRaftMessage(this.#originOf(channel), message));
  }

  #originOf({ channelId, membership }: Channel) {
    return { channelId, node: membership.idInFrames, directory: this.#directory };
  }

  get #directory(): number {
    return this.#node.orderer!.store.directory;
  }

  #body(channel: Channel): Body {
    const chance = this.#chance;
    const term = this.#term(channel);
    const huge = this.#huge() as Index;
    switch (chance.below(8)) {
      case 0:
        return { type: 'vote', term, ...SHORTEST_LOG, pre: false, force: true };
      case 1:
        return { type: 'vote', term, ...this.#longLog(term, huge), pre: true, force: false };
      case 2:
        return { type: 'voteResponse', term, granted: false, pre: chance.happens(0.5) };
      case 3:
        return this.#append(term, huge);
      case 4:
        return { type: 'appendResponse', term, reject: false, index: huge };
      case 5: {
        const index = Math.max(0, channel.standing.last + chance.between(-2, 2)) as Index;
        const hintTerm = chance.pick([0, term]) as Term;
        return { type: 'appendResponse', term, reject: true, index, hintIndex: huge, hintTerm };
      }
      case 6:
        return { type: 'timeoutNow', term, lastIndex: channel.standing.last };
      default:
        return this.#snapshot(term, huge);
    }
  }

  /** A pre-vote binds nobody. */
  #longLog(term: Term, lastIndex: Index) {
    const lastTerm = (term - this.#chance.pick([0, 1])) as Term;
    return { lastIndex, lastTerm };
  }

  /** Beyond the receiver's log, so that nothing it holds is called committed or replaced. */
  #append(term: Term, commit: Index): Body {
    const prevIndex = this.#chance.pick([0, 2 ** 40]) as Index;
    const count = prevIndex === 0 ? 0 : this.#chance.pick([0, 1, 5_000]);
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

  /** The newest one, one that follows soon, the highest that elections explain, or an absurd one. */
  #term({ standing: { term } }: Channel): Term {
    const nowMs = EPOCH_MS + Math.floor(this.#cluster.world.nowMs);
    const soon = term + this.#chance.between(1, 3);
    const absurd = [2 ** 45, 2 ** 52, 2 ** 53 - 2 ** 32, HUGE];
    const far = this.#chance.pick([2 ** 32, 2 ** 40, nowMs, ...absurd, ...absurd]);
    return this.#chance.pick([term, term, soon, Math.max(term, far)]) as Term;
  }

  #huge(): number {
    return this.#chance.pick([2 ** 32, 2 ** 40, HUGE]);
  }

  /** Of one channel, up to many times in one frame. */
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
    const heartbeats = Array.from({ length: this.#chance.pick([1, 3, 2_000]) }, () => heartbeat);
    const sender = {
      directory: this.#directory,
      wallMs: this.#huge(),
      isBelowDiskReserve: false,
      ...{ leads: 0, isDrained: false },
    };
    for (const frame of encodeHeartbeatFrames(sender, heartbeats, 1024 * 1024)) {
      this.#cluster.mail.forge(
        this.#node.name,
        `cairn.heartbeat.${victim}.${this.#node.name}`,
        frame,
      );
    }
  }

  /** Invitations, requests and acknowledgements with signatures that are made up; or a kind not in use. */
  #notice(channel: Channel, member: MemberId): Uint8Array {
    const chance = this.#chance;
    const { orderer } = this.#cluster.node(channel.nodes.nameOf(member)!);
    const directory = orderer?.store.directory ?? 1;
    const [term, index, seal] = [this.#huge(), this.#huge(), chance.bytes(8)];
    const notices: readonly MemberNotice[] = [
      { kind: 'invitation', replaced: chance.pick([0, member, 99]) },
      { kind: 'joinRequest', replaced: member, signature: chance.bytes(64) },
      { kind: 'acknowledged', member, directory, term, index, seal },
    ];
    const bytes = encodeMemberNotice(this.#originOf(channel), chance.pick(notices));
    if (chance.happens(0.3)) bytes[1] = 200;
    return bytes;
  }

  /** The beginning of a large frame that never ends. */
  #fragment(channel: Channel, member: MemberId): Uint8Array {
    const frame = new Uint8Array(2 ** 21);
    frame.set(this.#notice(channel, member));
    return splitFrame(frame, this.#chance.below(2 ** 32), 600)[0]!;
  }
}
