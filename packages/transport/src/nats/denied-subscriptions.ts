/**
 * Restores the subscriptions that the server has denied, or has revoked in a configuration reload.
 * The server does not announce that a permission is back, so the only way to find out is to
 * subscribe again.
 *
 * This module works around the following behavior of `nats` 2.29.3:
 * - It closes a denied subscription, which is then not even restored by a reconnection.
 * - It does not notice that a queue subscription was revoked, because that error omits the queue.
 *
 * Invariant: a subscription stays in the library's table until its owner closes it. The server
 * ignores a `SUB` for a subscription that it still has, so a retry never duplicates a message.
 */
import type { SubscriptionImpl } from 'nats/lib/nats-base-client/protocol.js';
import type { NatsProtocol } from './internals.ts';

const firstRetryDelayMs = 250;
const retryDelayMsMax = 5000;
/**
 * The server logs every denial, and an orderer can have thousands of subscriptions. Each retry
 * therefore covers only this many subjects, and the others follow once one of them is accepted.
 */
const sampledSubjectsMax = 4;

/** `onDenied` is called when a subject is first denied, and not for the retries. */
export function restoreDeniedSubscriptions(
  protocol: NatsProtocol,
  onDenied: (subject: string) => void,
): void {
  const denied = new DeniedSubscriptions(protocol);
  protocol.subscriptions.handleError = (error) => {
    const context = error?.permissionContext;
    if (context?.operation === 'subscription' && denied.add(context.subject))
      onDenied(context.subject);
    return false;
  };
}

class DeniedSubscriptions {
  readonly #protocol: NatsProtocol;
  /** In the order in which they are retried. */
  readonly #denied = new Set<string>();
  /** The subjects of the current retry that the server has not denied so far. */
  readonly #pending = new Set<string>();
  #delayMs = firstRetryDelayMs;
  #isScheduled = false;

  constructor(protocol: NatsProtocol) {
    this.#protocol = protocol;
  }

  /** Returns false if the subject was already known to be denied. */
  add(subject: string): boolean {
    const isNew = !this.#pending.delete(subject) && !this.#denied.has(subject);
    this.#denied.add(subject);
    this.#schedule();
    return isNew;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setTimeout(() => void this.#retry(), this.#delayMs).unref();
  }

  async #retry(): Promise<void> {
    if (this.#protocol.isClosed()) return;
    const wanted = new Set(this.#openSubscriptions().map(({ subject }) => subject));
    for (const subject of this.#denied) if (!wanted.has(subject)) this.#denied.delete(subject);
    const isRestored = await this.#subscribe([...this.#denied].slice(0, sampledSubjectsMax));
    if (isRestored) await this.#subscribe([...this.#denied]);
    const isDone = this.#denied.size === 0;
    this.#delayMs = isDone ? firstRetryDelayMs : Math.min(2 * this.#delayMs, retryDelayMsMax);
    this.#isScheduled = false;
    if (!isDone) this.#schedule();
  }

  /** Returns true if the server accepted any of the subjects. */
  async #subscribe(subjects: readonly string[]): Promise<boolean> {
    const protocol = this.#protocol;
    if (subjects.length === 0 || !protocol.connected) return false;
    for (const subject of subjects) {
      this.#denied.delete(subject);
      this.#pending.add(subject);
    }
    for (const subscription of this.#openSubscriptions()) {
      if (this.#pending.has(subscription.subject)) protocol._sub(subscription);
    }
    // Denials arrive before the pong. If the connection is lost instead, the library repeats every
    // subscription on the next one, and the server then repeats its denials.
    await protocol.flush().catch(() => {});
    const isAccepted = this.#pending.size > 0;
    this.#pending.clear();
    return isAccepted;
  }

  #openSubscriptions(): SubscriptionImpl[] {
    return this.#protocol.subscriptions.all().filter((each) => !each.isDraining());
  }
}
