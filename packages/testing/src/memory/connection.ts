/**
 * A connection to the in-memory broker, which implements `Bus` for tests and the simulator.
 *
 * A connection keeps its permissions and subscriptions across reconnects.
 */

import type { Cancellable } from '@cairn/platform';
import {
  ArrivalGate,
  assertSubject,
  type Bus,
  type BusCore,
  type BusMessage,
  bytesIn,
  type CoreSubscription,
  type DropReason,
  formatHeaders,
  type HeaderRecord,
  headerBytesOf,
  joinPieces,
  type Payload,
  type PublishOptions,
  RequestMux,
  type ServiceDefinition,
  type SubjectPermissions,
  type Subscription,
  startService,
} from '@cairn/transport';
import { matchesSubject } from './subject-table.ts';

export interface MemoryConnectOptions {
  readonly name: string;
  /** By default, all subjects are allowed. */
  readonly permissions?: SubjectPermissions;
  readonly inboxPrefix?: string;
  readonly onDropped?: (reason: DropReason) => void;
  readonly onError?: (text: string) => void;
  /**
   * Receives exceptions that handlers throw. By default, an exception propagates to the code that
   * delivers the message, so that the test fails.
   */
  readonly onFailure?: (error: unknown) => void;
}

/** A bus that a test can disconnect and reconnect. */
export interface MemoryBus extends Bus {
  /** With `isLoginRejected`, the bus reports that the server rejects its attempts to reconnect. */
  disconnect(options?: { readonly isLoginRejected?: boolean }): void;
  reconnect(): void;
}

export interface OutgoingMessage {
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly reply: string | null;
  readonly headerBlock: Uint8Array | null;
}

export interface Interest {
  readonly owner: MemoryConnection;
  readonly queue: string | null;
  /**
   * False once the subscription is closed. A drained subscription still receives messages in
   * transit.
   */
  isOpen: boolean;
  readonly handle: (message: BusMessage) => void;
}

/** The broker methods that a connection uses. */
export interface Router extends Pick<BusCore, 'setTimer' | 'nowMs'> {
  payloadBytesMax(): number;
  nextNumber(): number;
  register(subject: string, interest: Interest): () => void;
  route(from: MemoryConnection, message: OutgoingMessage): void;
  /** Schedules an empty delivery from the connection to itself. */
  echo(name: string, arrive: () => void): void;
}

/** The scheduler may lose any delivery, whereas TCP would retransmit a ping. */
const PING_RETRANSMIT_MS = 500;

export class MemoryConnection implements MemoryBus, BusCore {
  readonly name: string;
  /** Identifies the current connection. Messages in transit to an earlier connection are lost. */
  epoch = 0;
  problem: string | null = null;
  isLoginRejected = false;
  readonly gate: ArrivalGate;
  private readonly options: MemoryConnectOptions;
  private readonly router: Router;
  private readonly mux: RequestMux;
  private readonly registrations = new Map<Interest, { subject: string; remove: () => void }>();
  private readonly replySubjects = new Set<string>();
  private readonly listeners: ((connected: boolean) => void)[] = [];
  private state: 'connected' | 'disconnected' | 'closed' = 'connected';

  constructor(options: MemoryConnectOptions, router: Router) {
    this.name = options.name;
    this.options = options;
    this.router = router;
    this.gate = new ArrivalGate({
      publish: (subject, payload, publishing) => this.publish(subject, payload, publishing),
      onDropped: options.onDropped,
      onFailure: options.onFailure ?? rethrow,
    });
    this.mux = new RequestMux(this);
  }

  get connected(): boolean {
    return this.state === 'connected';
  }

  get payloadBytesMax(): number {
    return this.router.payloadBytesMax();
  }

  isAlive(epoch: number): boolean {
    return this.connected && this.epoch === epoch;
  }

  publish(subject: string, payload: Payload, options: PublishOptions = {}): boolean {
    assertSubject(subject);
    const { reply = null } = options;
    const obstacle = this.obstacleTo(bytesIn(payload) + headerBytesOf(options.headers));
    if (obstacle !== null) {
      this.options.onDropped?.(obstacle);
      return false;
    }
    if (this.mayPublish(subject)) {
      const headerBlock = encodeHeaders(options.headers);
      const copy = new Uint8Array(joinPieces(payload));
      this.router.route(this, { subject, payload: copy, reply, headerBlock });
    } else {
      this.options.onError?.(`permissions violation: publish to ${subject}`);
      this.defer(() => this.mux.notAllowed(subject));
    }
    return true;
  }

  private obstacleTo(bytes: number): DropReason | null {
    if (!this.connected) return 'disconnected';
    return bytes > this.payloadBytesMax ? 'tooLarge' : null;
  }

  private mayPublish(subject: string): boolean {
    const { permissions } = this.options;
    if (permissions === undefined || isAllowed(permissions.publish, subject)) return true;
    return permissions.allowResponses && this.replySubjects.delete(subject);
  }

  /** Permits one response to the reply subject of an incoming message. */
  noteReply(reply: string | null): void {
    if (reply !== null && this.options.permissions?.allowResponses) this.replySubjects.add(reply);
  }

  request(...request: Parameters<Bus['request']>): Cancellable {
    return this.mux.request(...request);
  }

  serve(definition: ServiceDefinition): Subscription {
    return startService(this, `${this.name}-${this.router.nextNumber()}`, definition);
  }

  createInbox(): string {
    return `${this.options.inboxPrefix ?? '_INBOX'}.${this.name}-${this.router.nextNumber()}`;
  }

  flush(): void {
    // Nothing to do: published messages are already at the broker.
  }

  ping(done: () => void): void {
    const { epoch } = this;
    let timer: Cancellable | null = null;
    const finish = (): void => {
      if (timer === null) return;
      timer.cancel();
      timer = null;
      done();
    };
    const send = (): void => {
      timer = this.setTimer(PING_RETRANSMIT_MS, () => (this.isAlive(epoch) ? send() : finish()));
      this.router.echo(this.name, finish);
    };
    send();
  }

  onConnectionChange(handle: (connected: boolean) => void): void {
    this.listeners.push(handle);
  }

  async close(): Promise<void> {
    if (this.state === 'closed') return;
    this.disconnect();
    this.state = 'closed';
    this.registrations.clear();
  }

  disconnect({ isLoginRejected = false } = {}): void {
    this.setLoginRejected(isLoginRejected);
    if (this.state !== 'connected') return;
    this.state = 'disconnected';
    this.epoch += 1;
    this.replySubjects.clear();
    for (const registration of this.registrations.values()) registration.remove();
    this.mux.disconnected();
    this.announce();
  }

  reconnect(): void {
    if (this.state !== 'disconnected') return;
    this.state = 'connected';
    this.setLoginRejected(false);
    for (const [interest, registration] of this.registrations) {
      registration.remove = this.router.register(registration.subject, interest);
    }
    this.announce();
  }

  private setLoginRejected(isRejected: boolean): void {
    if (isRejected === this.isLoginRejected) return;
    this.isLoginRejected = isRejected;
    this.problem = isRejected ? 'The server rejects this login.' : null;
  }

  private announce(): void {
    for (const listener of this.listeners) this.gate.run(listener, this.connected);
  }

  createToken(): string {
    return this.router.nextNumber().toString(36);
  }

  setTimer(delayMs: number, fire: () => void): Cancellable {
    return this.router.setTimer(delayMs, fire);
  }

  defer(run: () => void): void {
    this.setTimer(0, run);
  }

  nowMs(): number {
    return this.router.nowMs();
  }

  subscribe(
    subject: string,
    handle: (message: BusMessage) => void,
    { queue = null }: { readonly queue?: string | null } = {},
  ): CoreSubscription {
    assertSubject(subject);
    const interest: Interest = { owner: this, queue, isOpen: true, handle };
    const { permissions } = this.options;
    if (permissions !== undefined && !isAllowed(permissions.subscribe, subject)) {
      this.options.onError?.(`permissions violation: subscription to ${subject}`);
      return { close() {}, drain() {} };
    }
    const register = () => this.router.register(subject, interest);
    const remove = this.connected ? register() : () => {};
    if (this.state !== 'closed') this.registrations.set(interest, { subject, remove });
    const drain = () => {
      this.registrations.get(interest)?.remove();
      this.registrations.delete(interest);
    };
    const close = () => {
      interest.isOpen = false;
      drain();
    };
    return { close, drain };
  }
}

function rethrow(error: unknown): never {
  throw error;
}

/** Encodes headers as a NATS header block. Returns null if there are no headers. */
export function encodeHeaders(headers: HeaderRecord | undefined): Uint8Array | null {
  const block = formatHeaders(headers);
  return block === '' ? null : Buffer.from(block);
}

/**
 * As in nats-server, a wildcard subscription is allowed only if a single allowed pattern covers
 * every subject that the subscription matches.
 */
function isAllowed(patterns: readonly string[], subject: string): boolean {
  return patterns.some((pattern) => matchesSubject(pattern, subject));
}
