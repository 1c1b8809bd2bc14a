/**
 * Checks that invalid frames have no effect (I-23).
 *
 * During the event that delivers a corrupted or misrouted frame, the node neither changes a
 * channel's state nor writes. It also drops every frame from an attacker without a signing key.
 *
 * An append with one corrupted block is exempt, because the receiver may already hold that entry
 * and accept the rest. Writing the corrupted block would violate I-5. Frames from a hostile member
 * are exempt too: any member can depose a leader, and the other invariants detect real harm.
 */
import type { Checker, Model } from './model.ts';
import type { FailureReporter, NodeName } from './observer.ts';

export function wire(model: Model, reporter: FailureReporter): Checker {
  return new Wire(model, reporter);
}

class Wire implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;
  #node: NodeName = '';
  #event = -1;
  #what = '';

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  garbageDelivered: NonNullable<Checker['garbageDelivered']> = (to, what, kind) => {
    if (kind === 'accepted') {
      return this.#reporter.fail('I-23', `${to} accepts a frame on ${what} with an invalid MAC`);
    }
    if (kind === 'damagedBlock' || kind === 'hostile' || kind === 'late') return;
    this.#node = to;
    this.#what = what;
    this.#event = this.#model.cluster.eventNumber();
  };

  channelChanged(node: NodeName, channel: string): void {
    this.#checkEvent(node, 'changes its state of', channel);
  }

  wrote: NonNullable<Checker['wrote']> = ({ replica }) => {
    this.#checkEvent(replica.node, 'writes for', replica.channel);
  };

  #checkEvent(node: NodeName, what: string, channel: string): void {
    if (node !== this.#node || this.#model.cluster.eventNumber() !== this.#event) return;
    const text = `${node} ${what} ${channel} because of garbage on ${this.#what}`;
    this.#reporter.fail('I-23', text);
  }
}
