/**
 * A harness node: a real core whose effects are collected into etcd's `Ready`.
 *
 * The core differs from etcd on purpose in a few ways, which this adapter compensates for:
 *
 * - Vote requests are listed with the messages that are sent before the write.
 * - Committed entries that are about to be written appear as committed in the same Ready.
 * - An invalid configuration proposal is replaced by an empty entry, so the core's own validation
 *   is turned off.
 * - A joint configuration with `autoLeave` is left once a Ready is acknowledged, which is normally
 *   the host's job.
 */

import {
  type ConfState,
  type Effects,
  type Entry,
  type HardState,
  type Index,
  isJoint,
  type Message,
  NO_INDEX,
  NO_MEMBER,
  RaftCore,
  type RaftEvent,
  type RaftOptions,
  type Role,
  type Term,
  toIndex,
  toTerm,
} from '@cairn/raft';
import { decodeChange, type EtcdChange, encodeChange, toCoreChange } from './changes.ts';
import { Storage } from './storage.ts';

export interface Ready {
  readonly mustSync: boolean;
  readonly soft: { readonly leader: number; readonly role: Role } | null;
  readonly hard: HardState | null;
  readonly entries: readonly Entry[];
  readonly committed: readonly Entry[];
  readonly messages: readonly Message[];
}

/** A node's initial state. Its log starts after this index. */
export interface Bootstrap {
  readonly index: Index;
  readonly term: Term;
  readonly conf: ConfState;
}

export interface NodeSettings {
  readonly options: RaftOptions;
  readonly rejectUnfitChanges: boolean;
  readonly bootstrap: Bootstrap;
}

interface Gathered {
  before: Message[];
  after: Message[];
  entries: Entry[];
  committed: Entry[];
  seq: number;
}

const nothingGathered = (): Gathered => ({
  before: [],
  after: [],
  entries: [],
  committed: [],
  seq: 0,
});

export class HarnessNode {
  readonly core: RaftCore;
  readonly storage: Storage;
  /** The next random election timeout. Null selects the longest. */
  electionTimeout: number | null = null;
  readonly #settings: NodeSettings;
  readonly #onEvent: (event: RaftEvent) => void;
  #gathered = nothingGathered();
  #soft: { readonly leader: number; readonly role: Role } = { leader: 0, role: 'follower' };
  #hard: HardState;
  #applied: number;
  #pendingChange = 0;
  /**
   * Whether the current joint configuration is left automatically, as requested by the change that
   * entered it.
   */
  #autoLeave = false;

  constructor(settings: NodeSettings, onEvent: (event: RaftEvent) => void) {
    const { bootstrap, options } = settings;
    this.#settings = settings;
    this.#onEvent = onEvent;
    this.storage = new Storage(bootstrap.index);
    this.#applied = bootstrap.index;
    this.#hard = { term: toTerm(0), vote: NO_MEMBER, commit: bootstrap.index };
    const init = {
      hard: this.#hard,
      conf: bootstrap.conf,
      terms: [{ first: bootstrap.index, term: bootstrap.term }],
      first: toIndex(bootstrap.index + 1),
      last: bootstrap.index,
      applied: bootstrap.index,
    };
    this.core = new RaftCore(options, init, {
      reader: { entries: (low, high, bytesMax) => this.storage.read(low, high, bytesMax) },
      random: { below: (limit) => this.#draw(limit) },
      confChangeOf: (entry, current) => {
        const change = decodeChange(entry);
        if (!isJoint(current)) this.#autoLeave = change.transition !== 'explicit';
        return toCoreChange(change);
      },
      idleHeartbeatIn: () => options.heartbeatTicks,
    });
    this.#absorb(this.core.take());
  }

  #draw(limit: number): number {
    if (this.electionTimeout === null) return limit - 1;
    return this.electionTimeout - this.#settings.options.electionTicks;
  }

  /** Runs an action on the core, and collects its effects. */
  act<T>(action: (core: RaftCore) => T): T {
    const result = action(this.core);
    while (this.core.hasEffects()) this.#absorb(this.core.take());
    return result;
  }

  /** Unlike etcd, the core does not respond to an append that only carries a new commit index. */
  step(message: Message): void {
    const replies = this.#gathered.after.length;
    this.act((core) => core.step(message));
    if (message.type !== 'append' || this.#gathered.after.length > replies) return;
    const { from: to, to: from, term, prevIndex: index } = message;
    const reply = { type: 'appendResponse', from, to, term, reject: false, index } as const;
    this.#gathered.after.push(reply);
  }

  #absorb(effects: Effects): void {
    const gathered = this.#gathered;
    for (const message of [...effects.send, ...effects.afterWrite]) {
      const isResponse = message.type === 'voteResponse' || message.type === 'appendResponse';
      (isResponse ? gathered.after : gathered.before).push(message);
    }
    gathered.committed.push(...effects.commit);
    if (effects.write !== null) this.#gather(effects.write);
    for (const event of effects.events) {
      this.#observe(event);
      this.#onEvent(event);
    }
  }

  /**
   * Mirrors etcd on a role change: the election timeout is reset, and a new leader assumes that any
   * entry in its log might be a pending configuration change.
   */
  #observe(event: RaftEvent): void {
    if (event.type !== 'role') return;
    if (event.role !== 'preCandidate') this.electionTimeout = null;
    if (event.role === 'leader') this.#pendingChange = this.core.lastIndex - 1;
  }

  #gather(write: NonNullable<Effects['write']>): void {
    const gathered = this.#gathered;
    gathered.seq = write.seq;
    const from = write.entries[0]?.index ?? NO_INDEX;
    if (from !== 0) gathered.entries = gathered.entries.filter((entry) => entry.index < from);
    gathered.entries.push(...write.entries);
    const config = write.entries.findLast((entry) => entry.kind === 'config');
    if (config !== undefined && this.core.isLeader) this.#pendingChange = config.index;
  }

  get hasReady(): boolean {
    const { before, after, entries, committed } = this.#gathered;
    const work = [before, after, entries, committed].some((list) => list.length > 0);
    return work || this.#softChange() !== null || this.#hardChange() !== null;
  }

  #softChange(): Ready['soft'] {
    const { leader, role } = this.core;
    return leader === this.#soft.leader && role === this.#soft.role ? null : { leader, role };
  }

  #hardChange(): HardState | null {
    const { term, vote, commit } = this.core.status;
    const same =
      term === this.#hard.term && vote === this.#hard.vote && commit === this.#hard.commit;
    return same ? null : { term, vote, commit };
  }

  /** Passes one Ready to `handle` for printing, and then stores, applies and acknowledges it. */
  processReady(handle: (ready: Ready) => void): readonly Message[] {
    const gathered = this.#gathered;
    const ready = this.#ready(gathered);
    this.#gathered = nothingGathered();
    this.#soft = ready.soft ?? this.#soft;
    this.#hard = ready.hard ?? this.#hard;
    handle(ready);
    this.storage.append(gathered.entries);
    this.#apply(gathered.committed);
    this.act((core) => core.persisted(gathered.seq));
    this.#apply(
      this.#gathered.committed.splice(0, ready.committed.length - gathered.committed.length),
    );
    if (ready.committed.length > 0) this.#leaveJointIfDue();
    return ready.messages;
  }

  #leaveJointIfDue(): void {
    const isDue = this.#autoLeave && isJoint(this.core.status.conf);
    if (!this.core.isLeader || !isDue || this.#pendingChange > this.#applied) return;
    this.act((core) => core.proposeConfig(new Uint8Array(0)));
  }

  #ready(gathered: Gathered): Ready {
    const hard = this.#hardChange();
    const ballot =
      hard !== null && (hard.term !== this.#hard.term || hard.vote !== this.#hard.vote);
    return {
      mustSync: gathered.entries.length > 0 || ballot,
      soft: this.#softChange(),
      hard,
      entries: gathered.entries,
      committed: [...gathered.committed, ...this.#aboutToCommit(gathered)],
      messages: [...gathered.before, ...gathered.after],
    };
  }

  /**
   * Returns this Ready's committed entries, which the core releases only after they are written.
   */
  #aboutToCommit(gathered: Gathered): Entry[] {
    const handed = gathered.committed.at(-1)?.index ?? this.#applied;
    const first = gathered.entries[0];
    if (first === undefined || first.index > handed + 1) return [];
    return gathered.entries.filter((e) => e.index > handed && e.index <= this.core.commit);
  }

  #apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#applied = entry.index;
      this.act((core) => core.applied(entry.index));
    }
  }

  /** Returns false if the proposal was dropped. */
  propose(data: Uint8Array): boolean {
    return this.act((core) => core.propose(data)).ok;
  }

  proposeChange(change: EtcdChange, v1: boolean): boolean {
    if (this.#settings.rejectUnfitChanges && this.unfit(change) !== null) {
      return this.propose(new Uint8Array(0));
    }
    return this.act((core) => core.proposeConfig(encodeChange(change, v1))).ok;
  }

  /** Returns the reason why etcd would replace `change` with an empty entry, or null. */
  unfit(change: EtcdChange): string | null {
    const joint = isJoint(this.core.status.conf);
    const leaves = change.operations.length === 0;
    if (this.#pendingChange > this.#applied) {
      const { applied } = this.core.status;
      return `possible unapplied conf change at index ${this.#pendingChange} (applied to ${applied})`;
    }
    if (joint && !leaves) return 'must transition out of joint config first';
    if (!joint && leaves) return 'not in joint state; refusing empty conf change';
    return null;
  }
}
