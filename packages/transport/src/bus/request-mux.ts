/**
 * Requests and their replies over one wildcard subscription, for every bus.
 *
 * Invariants: `done` is called exactly once unless cancelled or `request` throws; a lost connection
 * ends every open request as `disconnected`, because its reply subject may have missed the reply; a
 * reply subject cannot be derived from earlier ones, otherwise another client could make a service
 * send the answer to its own request there.
 */

import type { Cancellable } from '@cairn/platform';
import type {
  Bus,
  BusMessage,
  RequestOptions,
  RequestOutcome,
  SubscribeOptions,
  Subscription,
} from '../bus.ts';
import { deniedRequest } from '../protocol/permissions.ts';
import { headerNames } from '../protocol/subjects.ts';
import { type ArrivalGate, refusalMessage } from './arrival-gate.ts';
import { isPublishAcknowledgement } from './publish-acknowledgements.ts';

/** What requests and services need of the bus that they are a part of. */
export interface BusCore extends Pick<Bus, 'payloadBytesMax' | 'publish' | 'createInbox'> {
  readonly gate: ArrivalGate;
  subscribe(
    subject: string,
    handle: (message: BusMessage) => void,
    options?: SubscribeOptions,
  ): CoreSubscription;
  /** One token of a subject, never repeated. On a real network it cannot be guessed. */
  createToken(): string;
  setTimer(delayMs: number, fire: () => void): Cancellable;
  /** Runs soon, after the present call has returned, in order. */
  defer(run: () => void): void;
  nowMs(): number;
}

export interface CoreSubscription extends Subscription {
  /** Ends the subscription, but messages sent before still reach the handler. */
  drain(): void;
}

interface PendingRequest {
  readonly subject: string;
  readonly done: (outcome: RequestOutcome) => void;
  readonly timer: Cancellable;
}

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
    const cancel = (): void => {
      if (this.#pending.delete(token)) timer.cancel();
    };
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

  /** Open requests to this subject get the refusal of a service: no reply can come. */
  notAllowed(subject: string): void {
    const { payload, headers } = refusalMessage('NOT_ALLOWED', deniedRequest(subject));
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
    const request = this.#pending.get(token);
    if (request === undefined) return;
    this.#pending.delete(token);
    request.timer.cancel();
    this.#core.gate.run(request.done, outcome);
  }
}

function outcomeOf(message: BusMessage): RequestOutcome {
  const isFromServer = message.payload.length === 0 && message.header(headerNames.status) === '503';
  return isFromServer ? { kind: 'noResponders' } : { kind: 'reply', message };
}
