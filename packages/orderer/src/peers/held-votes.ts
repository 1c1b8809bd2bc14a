/**
 * Holds vote messages that their receivers would not accept yet (`peer.ts`). Raft does not
 * retransmit votes, so they wait here. Acknowledgements are dropped instead, because Raft does
 * retransmit those.
 *
 * Votes expire after two ticks, and pre-votes sooner. Otherwise, stale requests from several
 * orderers would arrive together and split the vote.
 */

import { getOrCreate } from '@cairn/platform';
import type { Message } from '@cairn/raft';
import type { Channel } from '../channel/channel.ts';
import { isAcknowledgement } from '../joining/acknowledgements.ts';
import type { Clock } from '../ports.ts';
import type { Peer } from './peer.ts';

export interface HeldVote {
  readonly channel: Channel;
  readonly message: Message;
  readonly sinceMs: number;
}

/** The latest held message for each channel and message type. */
type Votes = Map<string, HeldVote>;

/**
 * How long a pre-vote request is held. This is longer than a handshake between two processes on a
 * local network. A peer that starts later sends its own pre-vote requests, and delivering the held
 * requests as well would split the vote.
 */
const PRE_VOTE_HELD_MS = 20;

export class HeldVotes {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #ofThisTick = new Map<Peer, Votes>();
  #ofLastTick = new Map<Peer, Votes>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  tick(): void {
    this.#ofLastTick = this.#ofThisTick;
    this.#ofThisTick = new Map();
  }

  add(to: Peer, channel: Channel, message: Message): void {
    const votes = getOrCreate(this.#ofThisTick, to, (): Votes => new Map());
    const sinceMs = this.#clock.monotonicMs();
    votes.set(`${channel.name}/${message.type}`, { channel, message, sinceMs });
  }

  /**
   * Removes a peer's held votes and returns those that may still be sent. `wasRunning` is true if
   * the peer's process started before this one.
   */
  take(to: Peer, wasRunning: boolean): readonly HeldVote[] {
    const [older, newer] = [this.#ofLastTick.get(to), this.#ofThisTick.get(to)];
    const held = [...(older?.values() ?? []), ...(newer?.values() ?? [])];
    this.#ofLastTick.delete(to);
    this.#ofThisTick.delete(to);
    const preVotesSinceMs = this.#clock.monotonicMs() - PRE_VOTE_HELD_MS;
    return held.filter(
      ({ message, sinceMs }) => isPromise(message) || wasRunning || sinceMs >= preVotesSinceMs,
    );
  }
}

/**
 * Returns whether a message is a *promise*, which other members rely on: a vote, a vote request
 * (which implies the candidate's own vote) or an acknowledgement. A pre-vote promises nothing, so
 * it does not have to wait until the receiver has recorded that this process started (`starts.ts`).
 */
export function isPromise(message: Message): boolean {
  if (message.type === 'vote' || message.type === 'voteResponse') return !message.pre;
  return isAcknowledgement(message);
}

export const isVote = ({ type }: Message): boolean => type === 'vote' || type === 'voteResponse';
