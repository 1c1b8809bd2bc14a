/**
 * Buffers outgoing appends. Identical appends for several members are merged into one frame, and
 * commit notifications are delayed in case they become redundant.
 *
 * After its entries commit, the leader sends an empty append that carries only the new commit
 * index. The next append to the same members carries that index too, so while blocks follow each
 * other back to back, the notification is held briefly, and is usually never sent. Otherwise it is
 * sent immediately, because the consumers of a follower are waiting for it.
 */

import { getOrCreate } from '@cairn/platform';
import type { MemberId } from '@cairn/raft';
import type { Channel } from '../channel/channel.ts';
import { type AppendMessage, isSameAppend } from '../frames/index.ts';
import type { Clock } from '../ports.ts';

/** An append and its receivers. */
export interface Append {
  readonly channel: Channel;
  readonly message: AppendMessage;
  readonly members: MemberId[];
}

const COMMIT_DELAY_MS = 2;

export class Appends {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly #publish: (appends: readonly Append[]) => void;
  #ready: Append[] = [];
  /** Held commit notifications. A timer is running whenever this is not empty. */
  #commitOnly: Append[] = [];
  /**
   * Members that have been sent entries but have not been told that those entries are committed.
   */
  readonly #awaitingCommit = new WeakMap<Channel, Set<MemberId>>();
  #committedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the latest entries, of any channel, followed a commit within `COMMIT_DELAY_MS`. */
  #isBackToBack = false;

  /** `publish` receives the commit notifications that no later append made redundant. */
  constructor(
    clock: Pick<Clock, 'after' | 'monotonicMs'>,
    publish: (appends: readonly Append[]) => void,
  ) {
    this.#clock = clock;
    this.#publish = publish;
  }

  /**
   * Adds an append. After its data directory is replaced, an orderer has two nodes for a while, and
   * is sent each append once for each node.
   */
  add(channel: Channel, message: AppendMessage): void {
    const { to, entries } = message;
    for (const { channel: about, members } of this.#commitOnly) {
      if (about === channel && members.includes(to)) members.splice(members.indexOf(to), 1);
    }
    const unaware = getOrCreate(this.#awaitingCommit, channel, () => new Set<MemberId>());
    const nowMs = this.#clock.monotonicMs();
    const isCommitOnly = entries.length === 0 && unaware.delete(to);
    if (isCommitOnly) this.#committedAtMs = nowMs;
    if (entries.length > 0) {
      unaware.add(to);
      this.#isBackToBack = nowMs - this.#committedAtMs < COMMIT_DELAY_MS;
    }
    const isHeld = isCommitOnly && this.#isBackToBack;
    if (isHeld && this.#commitOnly.length === 0) {
      this.#clock.after(COMMIT_DELAY_MS, () => this.#publishCommitOnly());
    }
    const appends = isHeld ? this.#commitOnly : this.#ready;
    const same = appends.find(
      (each) => each.channel === channel && isSameAppend(each.message, message),
    );
    if (same === undefined) appends.push({ channel, message, members: [to] });
    else if (!same.members.includes(to)) same.members.push(to);
  }

  #publishCommitOnly(): void {
    const held = this.#commitOnly.filter(({ members }) => members.length > 0);
    this.#commitOnly = [];
    if (held.length > 0) this.#publish(held);
  }

  /** Removes and returns the appends to send at the end of this processing pass. */
  take(): readonly Append[] {
    const ready = this.#ready;
    if (ready.length > 0) this.#ready = [];
    return ready;
  }
}
