/**
 * An in-process broker that behaves like NATS, except that the caller controls every delivery.
 *
 * The broker is deterministic: it uses no clock or randomness, and does not order deliveries
 * itself. It passes every delivery to `schedule`, which may run the delivery now, later, twice or
 * never. The simulator models its network this way. Like NATS, the broker supports queue groups,
 * wildcards and "no responders" replies, reports permission errors only as events, and buffers
 * nothing across a disconnect.
 */
import { getOrCreate } from '@cairn/platform';
import { type BusCore, headerNames, ReceivedMessage } from '@cairn/transport';
import {
  encodeHeaders,
  type Interest,
  type MemoryBus,
  MemoryConnection,
  type MemoryConnectOptions,
  type OutgoingMessage,
} from './connection.ts';
import { SubjectTable } from './subject-table.ts';

/** A message in transit to one receiver. */
export interface MemoryDelivery {
  /**
   * The connection names that were passed to `connect`. `from` is null if the broker is the sender.
   */
  readonly from: string | null;
  readonly to: string;
  readonly subject: string;
  readonly payloadBytes: number;
}

export interface MemoryBrokerOptions {
  /**
   * Schedules a delivery. To preserve NATS ordering, deliveries from one sender to one receiver
   * must run in the order in which they were scheduled.
   */
  readonly schedule: (deliver: () => void, delivery: MemoryDelivery) => void;
  readonly setTimer: BusCore['setTimer'];
  readonly nowMs: BusCore['nowMs'];
  /** Selects which of a queue group's `count` members gets a message. Defaults to round robin. */
  readonly choose?: (count: number, members: readonly Interest[]) => number;
  /** Defaults to 1 MiB, as in nats-server. */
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
    const connection = new MemoryConnection(options, {
      setTimer: this.options.setTimer,
      nowMs: this.options.nowMs,
      payloadBytesMax: () => this.payloadBytesMax,
      nextNumber: () => ++this.numbers,
      register: (subject, interest) => this.interests.add(subject, interest),
      route: (from, message) => this.route(from, message),
      echo: (name, arrive) =>
        this.options.schedule(arrive, { from: name, to: name, subject: 'PING', payloadBytes: 0 }),
    });
    this.connections.add(connection);
    return connection;
  }

  /** Stops the server and disconnects all connections. */
  stop(): void {
    for (const connection of this.connections) connection.disconnect();
  }

  /** Injects a message without validating it, as a hostile client could through a NATS server. */
  inject(message: OutgoingMessage): void {
    for (const receiver of this.receiversOf(message.subject)) this.deliver(null, receiver, message);
  }

  /** Restarts the server; all connections that were not closed reconnect. */
  start({ payloadBytesMax = this.payloadBytesMax } = {}): void {
    this.payloadBytesMax = payloadBytesMax;
    for (const connection of this.connections) connection.reconnect();
  }

  private route(from: MemoryConnection, message: OutgoingMessage): void {
    const receivers = this.receiversOf(message.subject);
    for (const receiver of receivers) this.deliver(from.name, receiver, message);
    if (receivers.length === 0 && message.reply !== null)
      this.sendNoResponders(from, message.reply);
  }

  private receiversOf(subject: string): readonly Interest[] {
    const interests = this.interests.find(subject);
    // Fast path for the common cases: a single subscription, or no queue groups.
    if (interests.length === 1 || interests.every(({ queue }) => queue === null)) return interests;
    const groups = new Map<string, Interest[]>();
    for (const each of interests) {
      if (each.queue !== null) getOrCreate(groups, each.queue, () => []).push(each);
    }
    const chosen = [...groups].flatMap(
      ([queue, group]) => group[this.chooseMember(`${queue} ${subject}`, group)] ?? [],
    );
    return [...interests.filter(({ queue }) => queue === null), ...chosen];
  }

  private chooseMember(group: string, members: readonly Interest[]): number {
    if (this.options.choose !== undefined) return this.options.choose(members.length, members);
    const turn = this.turns.get(group) ?? 0;
    this.turns.set(group, turn + 1);
    return turn % members.length;
  }

  /** Like NATS, sends an empty message with status 503 to the requesting connection only. */
  private sendNoResponders(requester: MemoryConnection, reply: string): void {
    const response: OutgoingMessage = {
      subject: reply,
      payload: new Uint8Array(0),
      reply: null,
      headerBlock: encodeHeaders({ [headerNames.status]: '503' }),
    };
    for (const interest of this.interests.find(reply)) {
      if (interest.owner === requester) this.deliver(null, interest, response);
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

/** Each receiver gets its own copy, because receivers take ownership of their messages. */
function copyOf({ subject, payload, reply, headerBlock }: OutgoingMessage): ReceivedMessage {
  return new ReceivedMessage({ subject, payload: new Uint8Array(payload), reply }, headerBlock);
}

/**
 * Creates a broker for real-time tests. It delivers in order as microtasks, and uses real timers.
 */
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
