/**
 * Multiplexes requests and replies over one wildcard subscription, for all bus implementations.
 *
 * Invariants:
 * - `done` is called exactly once, unless the request is canceled or `request` throws.
 * - A lost connection ends every open request as `disconnected`, because the reply may have been
 *   missed.
 * - Reply subjects are unpredictable. Otherwise, another client could use such a subject in its own
 *   request, and have the reply delivered to this client.
 */

import type { Cancellable } from '@cairn/platform/clock';
import type { Bus, BusMessage, RequestOptions, RequestOutcome, Subscription } from '../bus.ts';
import { explainDeniedRequest } from '../protocol/permissions.ts';
import { headerNames } from '../protocol/subjects.ts';
import { type ArrivalGate, rejectionMessage } from './arrival-gate.ts';
import { isPublishAcknowledgement } from './publish-acknowledgements.ts';

/** The bus operations that requests and services depend on. */
export interface BusCore extends Pick<Bus, 'payloadBytesMax' | 'publish' | 'createInbox'> {
  readonly gate: ArrivalGate;
  subscribe(...parameters: Parameters<Bus['subscribe']>): CoreSubscription;
  /** Returns a unique subject token. On a real network it must be unguessable. */
  createToken(): string;
  setTimer(delayMs: number, fire: () => void): Cancellable;
  /** Runs a callback after the current call returns. Callbacks run in order. */
  defer(run: () => void): void;
  nowMs(): number;
}

export interface CoreSubscription extends Subscription {
  /** Unsubscribes, but still delivers messages that were already sent. */
  drain(): void;
}

interface PendingRequest {
  readonly subject: string;
  done: (outcome: RequestOutcome) => void;
  readonly timer: Cancellable;
}

const ignoreOutcome = (): void => {};

export class RequestMux {
  readonly #core: BusCore;
  readonly #pending = new Map<string, PendingRequest>();
  #inbox: string | null = null;

  constructor(core: BusCore) {
    this.#core = core;
  }

  request(
    subject: string,
    payload: Uint8Array,
    { timeoutMs, headers }: RequestOptions,
    done: (outcome: RequestOutcome) => void,
  ): Cancellable {
    this.#inbox ??= this.#openInbox();
    const token = this.#core.createToken();
    const timer = this.#core.setTimer(timeoutMs, () => this.#settle(token, { kind: 'timeout' }));
    this.#pending.set(token, { subject, done, timer });
    const cancel = (): void => void this.#remove(token);
    try {
      const reply = `${this.#inbox}.${token}`;
      const sent = this.#core.publish(subject, payload, headers ? { reply, headers } : { reply });
      if (!sent) this.#core.defer(() => this.#settle(token, { kind: 'disconnected' }));
    } catch (error) {
      cancel();
      throw error;
    }
    return { cancel };
  }

  disconnected(): void {
    for (const token of [...this.#pending.keys()]) this.#settle(token, { kind: 'disconnected' });
  }

  /** Fails the open requests to this subject with `NOT_ALLOWED`, because no reply can arrive. */
  notAllowed(subject: string): void {
    const { payload, headers } = rejectionMessage('NOT_ALLOWED', explainDeniedRequest(subject));
    for (const [token, request] of [...this.#pending]) {
      if (request.subject !== subject) continue;
      const header = (name: string) => headers[name];
      const message = { subject: `${this.#inbox}.${token}`, payload, reply: null, header };
      this.#settle(token, { kind: 'reply', message });
    }
  }

  #openInbox(): string {
    const inbox = this.#core.createInbox();
    this.#core.subscribe(`${inbox}.*`, (message) => {
      if (isPublishAcknowledgement(message)) return;
      const token = message.subject.slice(inbox.length + 1);
      if (this.#pending.has(token)) this.#settle(token, outcomeOf(message));
      else this.#core.gate.drop('unexpectedReply');
    });
    return inbox;
  }

  #settle(token: string, outcome: RequestOutcome): void {
    const done = this.#remove(token);
    if (done !== null) this.#core.gate.run(done, outcome);
  }

  /** Returns the request's callback, or null if the request has already ended. */
  #remove(token: string): PendingRequest['done'] | null {
    const request = this.#pending.get(token);
    if (request === undefined) return null;
    this.#pending.delete(token);
    request.timer.cancel();
    const { done } = request;
    // A long-lived Map can retain deleted entries until the next full garbage collection, and the
    // callback refers to the entire call, including its result.
    request.done = ignoreOutcome;
    return done;
  }
}

function outcomeOf(message: BusMessage): RequestOutcome {
  const isFromServer = message.payload.length === 0 && message.header(headerNames.status) === '503';
  return isFromServer ? { kind: 'noResponders' } : { kind: 'reply', message };
}
