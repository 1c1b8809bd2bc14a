/**
 * Holds vote messages that their receivers would not accept yet (`peer.ts`). Raft does not
 * retransmit votes, so they wait here. Acknowledgements are dropped instead, because Raft does
 * retransmit those.
 *
 * Pre-votes expire quickly. Otherwise, stale requests from several orderers would arrive together and
 * split the vote. A vote waits for as long as its election lasts, because the receiver's disk may be slow.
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
/** How long a pre-vote is held for a peer that was already running. */
const PRE_VOTE_HELD_MS_MAX = 200;

export class HeldVotes {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #held = new Map<Peer, Votes>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  tick(): void {
    for (const [to, votes] of this.#held) {
      for (const [key, vote] of votes) if (!this.#isCurrent(vote, true)) votes.delete(key);
      if (votes.size === 0) this.#held.delete(to);
    }
  }

  add(to: Peer, channel: Channel, message: Message): void {
    const votes = getOrCreate(this.#held, to, (): Votes => new Map());
    const sinceMs = this.#clock.monotonicMs();
    votes.set(`${channel.name}/${message.type}/${isPromise(message)}`, {
      channel,
      message,
      sinceMs,
    });
  }

  /**
   * Removes a peer's held votes and returns those that may still be sent. `wasRunning` is true if
   * the peer's process started before this one.
   */
  take(to: Peer, wasRunning: boolean): readonly HeldVote[] {
    const held = [...(this.#held.get(to)?.values() ?? [])];
    this.#held.delete(to);
    return held.filter((vote) => this.#isCurrent(vote, wasRunning));
  }

  #isCurrent({ channel, message, sinceMs }: HeldVote, wasRunning: boolean): boolean {
    // A channel that has failed in the meantime must not vote.
    if (channel.state === 'failed') return false;
    if (isPromise(message)) return message.term === channel.term && channel.leaderName === null;
    const heldMsMax = wasRunning ? PRE_VOTE_HELD_MS_MAX : PRE_VOTE_HELD_MS;
    return this.#clock.monotonicMs() - sinceMs <= heldMsMax;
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
