/**
 * A broker inside one process that behaves like NATS; the caller controls every delivery.
 *
 * Deterministic: it has no clock, no randomness and no order of its own. Every delivery is passed
 * to `schedule`, which may run it now or later, twice, or never: this is the network of the
 * simulator. Otherwise it behaves as NATS: queue groups, wildcards, "no responders" replies,
 * permission errors that are only reported, and nothing buffered across a disconnect.
 */
import type { BusCore } from '@cairn/transport';
import { headerNames, ReceivedMessage } from '@cairn/transport';
import {
  encodeHeaders,
  type Interest,
  type MemoryBus,
  MemoryConnection,
  type MemoryConnectOptions,
  type OutgoingMessage,
  type Router,
} from './connection.ts';
import { SubjectTable } from './subject-table.ts';

/** One message on its way to one receiver. */
export interface MemoryDelivery {
  /** The connection names given to `connect`; null if the broker itself is the sender. */
  readonly from: string | null;
  readonly to: string;
  readonly subject: string;
  readonly payloadBytes: number;
}

export interface MemoryBrokerOptions {
  /**
   * Must run the deliveries from one sender to one receiver in the order of the calls, if order is
   * to be as in NATS.
   */
  readonly schedule: (deliver: () => void, delivery: MemoryDelivery) => void;
  readonly setTimer: BusCore['setTimer'];
  readonly nowMs: BusCore['nowMs'];
  /** Which of `count` members of a queue group gets the message. Default: in turn. */
  readonly choose?: (count: number) => number;
  /** Default 1 MiB, as nats-server. */
  readonly payloadBytesMax?: number;
}

const payloadBytesMaxDefault = 1024 * 1024;

export class MemoryBroker {
  private readonly options: MemoryBrokerOptions;
  private readonly interests = new SubjectTable<Interest>();
  private readonly turns = new Map<string, number>();
  private readonly connections = new Set<MemoryConnection>();
  private numbers = 0;
  private payloadBytesMax: number;

  constructor(options: MemoryBrokerOptions) {
    this.options = options;
    this.payloadBytesMax = options.payloadBytesMax ?? payloadBytesMaxDefault;
  }

  connect(options: MemoryConnectOptions): MemoryBus {
    const connection = new MemoryConnection(options, this.createRouter());
    this.connections.add(connection);
    return connection;
  }

  /** Stops the server and disconnects all connections. */
  stop(): void {
    for (const connection of this.connections) connection.disconnect();
  }

  /**
   * Injects a message without any checks, as a hostile client can send it through a NATS server.
   */
  inject(message: OutgoingMessage): void {
    for (const receiver of this.receiversOf(message.subject)) this.deliver(null, receiver, message);
  }

  /** Restarts the server; all connections that were not closed reconnect. */
  start({ payloadBytesMax = this.payloadBytesMax } = {}): void {
    this.payloadBytesMax = payloadBytesMax;
    for (const connection of this.connections) connection.reconnect();
  }

  private createRouter(): Router {
    return {
      setTimer: this.options.setTimer,
      nowMs: this.options.nowMs,
      payloadBytesMax: () => this.payloadBytesMax,
      nextNumber: () => {
        this.numbers += 1;
        return this.numbers;
      },
      register: (subject, interest) => this.interests.add(subject, interest),
      route: (from, message) => this.route(from, message),
    };
  }

  private route(from: MemoryConnection, message: OutgoingMessage): void {
    const receivers = this.receiversOf(message.subject);
    for (const receiver of receivers) this.deliver(from.name, receiver, message);
    if (receivers.length === 0 && message.reply !== null) this.sayNoResponders(from, message.reply);
  }

  private receiversOf(subject: string): readonly Interest[] {
    const interests = this.interests.find(subject);
    // The usual cases: no queue groups, or a single subscription.
    if (interests.length === 1 || interests.every(({ queue }) => queue === null)) return interests;
    return [
      ...interests.filter((interest) => interest.queue === null),
      ...this.queueReceivers(subject, interests),
    ];
  }

  private queueReceivers(subject: string, interests: readonly Interest[]): readonly Interest[] {
    const groups = new Map<string, Interest[]>();
    for (const interest of interests) {
      if (interest.queue === null) continue;
      const group = groups.get(interest.queue) ?? [];
      groups.set(interest.queue, group);
      group.push(interest);
    }
    return [...groups].flatMap(([queue, group]) => {
      const chosen = group[this.chooseOf(`${queue} ${subject}`, group.length)];
      return chosen === undefined ? [] : [chosen];
    });
  }

  private chooseOf(group: string, count: number): number {
    if (this.options.choose !== undefined) return this.options.choose(count);
    const turn = this.turns.get(group) ?? 0;
    this.turns.set(group, turn + 1);
    return turn % count;
  }

  /** As NATS: an empty message with status 503, only to the requesting connection. */
  private sayNoResponders(asker: MemoryConnection, reply: string): void {
    const answer: OutgoingMessage = {
      subject: reply,
      payload: new Uint8Array(0),
      reply: null,
      headerBlock: encodeHeaders({ [headerNames.status]: '503' }),
    };
    for (const interest of this.interests.find(reply)) {
      if (interest.owner === asker) this.deliver(null, interest, answer);
    }
  }

  private deliver(from: string | null, receiver: Interest, message: OutgoingMessage): void {
    const { owner } = receiver;
    const { epoch } = owner;
    const { subject, payload } = message;
    owner.noteReply(message.reply);
    this.options.schedule(
      () => {
        if (!receiver.isOpen || !owner.isAlive(epoch)) return;
        owner.gate.receive(copyOf(message), receiver.handle);
      },
      { from, to: owner.name, subject, payloadBytes: payload.length },
    );
  }
}

/** A copy for each receiver, because receivers own their messages. */
function copyOf({ subject, payload, reply, headerBlock }: OutgoingMessage): ReceivedMessage {
  return new ReceivedMessage({ subject, payload: new Uint8Array(payload), reply }, headerBlock);
}

/** A broker for tests in real time: microtasks in order, real timers. */
export function createMemoryBroker(options: Partial<MemoryBrokerOptions> = {}): MemoryBroker {
  return new MemoryBroker({
    schedule: (deliver) => queueMicrotask(deliver),
    setTimer(delayMs, fire) {
      const timer = setTimeout(fire, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
    nowMs: () => performance.timeOrigin + performance.now(),
    ...options,
  });
}
