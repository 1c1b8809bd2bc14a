/**
 * The events that the simulator reports to checkers, traces and coverage counters.
 *
 * All events are observed at ports: messages as they are sent and delivered, disk transactions as
 * they are issued and become durable, process starts and exits, channel status, and client requests
 * and replies. Observers never change the simulation, and report violations with `FailureReporter.fail`.
 *
 * Nodes are identified by orderer name (`orderer1`), and members by Raft id. Byte arrays are
 * shared, so observers must not modify them.
 */
import type { EntryKind, Index, MemberId, Message, Role, Term } from '@cairn/raft';

export type NodeName = string;

/** A decoded Raft message. The same object is reported when it is sent and at each delivery. */
export interface SentMessage {
  /** Increases throughout the run. */
  readonly id: number;
  readonly sentAtMs: number;
  readonly from: NodeName;
  readonly to: NodeName;
  readonly channel: string;
  readonly message: Message;
  readonly bytes: number;
}

/** A log entry in a disk transaction. `block` holds the canonical bytes, or null for a no-op. */
export interface WrittenEntry {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly block: Uint8Array | null;
}

/** One channel's part of a disk transaction. Existing entries after `last` are truncated. */
export interface ChannelRecordWrite {
  readonly channel: string;
  readonly hard: { readonly term: Term; readonly vote: MemberId; readonly commit: Index };
  readonly first: Index;
  readonly last: Index;
  readonly newestNumber: number;
  /** In ascending order. Each entry replaces any existing entry at its index. */
  readonly entries: readonly WrittenEntry[];
}

export interface DiskTransaction {
  /** Increases throughout the lifetime of a process. */
  readonly seq: number;
  /** Channels whose data was discarded, and which restart from this transaction's content. */
  readonly resetChannels: readonly string[];
  /** Channels that keep their log, but get a new identity and a rebuilt hard state. */
  readonly rebuiltChannels?: readonly string[];
  readonly channels: readonly ChannelRecordWrite[];
  readonly operations: number;
}

export type DiskDamage = 'bitFlip' | 'tornRecord' | 'rolledBack' | 'wiped';

export type LifeEvent =
  | { readonly kind: 'started'; readonly life: number }
  /** The process exited immediately. `diskCrashed` reports its pending writes. */
  | { readonly kind: 'crashed' }
  | { readonly kind: 'stopping' }
  | { readonly kind: 'stopped' }
  | { readonly kind: 'paused' }
  | { readonly kind: 'resumed' }
  /** The process stopped itself after a disk error, or refused to start as a voter. */
  | { readonly kind: 'fatal'; readonly code: string; readonly message: string }
  /** One channel stopped on this node. */
  | {
      readonly kind: 'channelFailed';
      readonly channel: string;
      readonly code: string;
      readonly message: string;
    }
  /**
   * A failed channel resumed on this node, after the node discarded the channel's data and rejoined
   * as a new Raft node.
   */
  | { readonly kind: 'channelRenewed'; readonly channel: string };

/** A channel's status after an event on its node. */
export interface ChannelView {
  readonly nodeId: MemberId;
  readonly role: Role;
  readonly term: Term;
  readonly leader: MemberId;
  readonly commit: Index;
  readonly applied: Index;
  readonly last: Index;
}

export interface Submission {
  readonly client: string;
  /** The attempt number. Each retry under the same id is a new attempt. */
  readonly attempt: number;
  /** Distinguishes separate requests by one client under the same id. */
  readonly request?: number;
  readonly channel: string;
  readonly id: string;
  readonly payload: Uint8Array;
}

export interface SubmissionReply {
  readonly status: number;
  readonly code: string | null;
  readonly duplicate: boolean;
  /**
   * The reason why this attempt was not ordered. An earlier attempt with the same id might still be
   * ordered.
   */
  readonly cause?: string | null;
  /** False if the reply does not refer to the transaction's id. */
  readonly isOfId?: boolean;
  readonly place: {
    readonly block: number;
    readonly index: number;
    readonly blockHash: string;
  } | null;
}

export interface ServedBlock {
  readonly node: NodeName;
  readonly channel: string;
  readonly number: number;
  readonly hash: string;
}

/**
 * The kinds of invalid frame that a node can receive.
 *
 * - `damaged`: corrupted bytes.
 * - `damagedBlock`: an otherwise intact append in which one block's signed head is corrupted.
 * - `misrouted`: a frame that was addressed to another node.
 * - `hostile`: a frame that a hostile member sent in addition to its normal traffic.
 * - `late`: a replayed frame that the receiver has not seen before, and may therefore accept.
 * - `accepted`: a frame from an attacker without a signing key that the receiver did not drop.
 */
export type Garbage = 'damaged' | 'damagedBlock' | 'misrouted' | 'hostile' | 'late' | 'accepted';

export interface Observer {
  /** Called once for each frame between orderers, before its messages are reported. */
  frameSent(from: NodeName, frame: Uint8Array): void;
  messageSent(sent: SentMessage): void;
  messageDelivered(sent: SentMessage): void;
  garbageDelivered(to: NodeName, what: string, kind: Garbage): void;
  diskIssued(node: NodeName, transaction: DiskTransaction): void;
  diskDurable(node: NodeName, transaction: DiskTransaction): void;
  /**
   * After a crash, reports which pending transactions survived unacknowledged, and which were lost.
   */
  diskCrashed(
    node: NodeName,
    survived: readonly DiskTransaction[],
    lost: readonly DiskTransaction[],
  ): void;
  /** A transaction failed, so no later transaction becomes durable. */
  diskFailed(node: NodeName, kind: 'error' | 'full' | 'stalled'): void;
  /** The disk was modified externally. After `rolledBack` or `wiped`, it must be reread. */
  diskDamaged(node: NodeName, damage: DiskDamage): void;
  /**
   * A durable transaction deleted or overwrote a block. The node has no other copy of it, neither
   * on its disk nor in a file, and has not pruned it.
   */
  blockDeleted(node: NodeName, channel: string, number: number, bytes: Uint8Array): void;
  life(node: NodeName, event: LifeEvent): void;
  /** Called only when the status changes. `before` is null for the first status after a start. */
  channelChanged(
    node: NodeName,
    channel: string,
    now: ChannelView,
    before: ChannelView | null,
  ): void;
  /** A line in the orderer's log. */
  logged(node: NodeName, channel: string, term: number, text: string): void;
  submitted(submission: Submission): void;
  replied(submission: Submission, reply: SubmissionReply): void;
  served(block: ServedBlock): void;
  /** Describes an injected fault or an administrative action. */
  acted(text: string): void;
}

/** Ends the run at the first failure. `invariant` is a name such as 'I-4' or 'liveness'. */
export interface FailureReporter {
  fail(invariant: string, sentence: string): void;
}

type Handler = (...given: readonly unknown[]) => void;

/** Combines observers into one that forwards each event to them in the given order. */
export function observerOf(observers: readonly Partial<Observer>[]): Observer {
  const broadcast = (name: keyof Observer): Handler => {
    const calls = observers.flatMap((each) => each[name]?.bind(each) ?? []) as Handler[];
    // No event has more than four arguments, and a spread would cost more than the call itself.
    return (first, second, third, fourth) => {
      for (let at = 0; at < calls.length; at++) calls[at]!(first, second, third, fourth);
    };
  };
  return {
    frameSent: broadcast('frameSent'),
    messageSent: broadcast('messageSent'),
    messageDelivered: broadcast('messageDelivered'),
    garbageDelivered: broadcast('garbageDelivered'),
    diskIssued: broadcast('diskIssued'),
    diskDurable: broadcast('diskDurable'),
    diskCrashed: broadcast('diskCrashed'),
    diskFailed: broadcast('diskFailed'),
    diskDamaged: broadcast('diskDamaged'),
    blockDeleted: broadcast('blockDeleted'),
    life: broadcast('life'),
    channelChanged: broadcast('channelChanged'),
    logged: broadcast('logged'),
    submitted: broadcast('submitted'),
    replied: broadcast('replied'),
    served: broadcast('served'),
    acted: broadcast('acted'),
  };
}
