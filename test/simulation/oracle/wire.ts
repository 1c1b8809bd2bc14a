/**
 * What is no message changes nothing (I-23).
 *
 * Within the event in which a damaged frame, or one that was sent to somebody else, reaches a node, the node neither changes
 * a channel's state nor writes; and it counts each frame of an attacker without a signing key as dropped. An append with one damaged block is left out: its receiver may hold that entry already, skip
 * it, and take the rest. What must not happen, that the damaged block is written, makes two logs of one term (I-5). What a
 * hostile member says may depose a leader, as any member can; what it must not do shows in all other invariants.
 */
import type { Checker, Model } from './model.ts';
import type { NodeName, Verdict } from './observer.ts';

export function wire(model: Model, verdict: Verdict): Checker {
  return new Wire(model, verdict);
}

class Wire implements Checker {
  readonly #model: Model;
  readonly #verdict: Verdict;
  #node: NodeName = '';
  #event = -1;
  #what = '';

  constructor(model: Model, verdict: Verdict) {
    this.#model = model;
    this.#verdict = verdict;
  }

  garbageDelivered: NonNullable<Checker['garbageDelivered']> = (to, what, kind) => {
    if (kind === 'accepted') {
      return this.#verdict.fail('I-23', `${to} accepts a frame on ${what} whose code does not fit`);
    }
    if (kind === 'damagedBlock' || kind === 'hostile' || kind === 'late') return;
    this.#node = to;
    this.#what = what;
    this.#event = this.#model.watched.eventNumber();
  };

  channelChanged(node: NodeName, channel: string): void {
    this.#judge(node, 'changes its state of', channel);
  }

  wrote: NonNullable<Checker['wrote']> = ({ replica }) => {
    this.#judge(replica.node, 'writes for', replica.channel);
  };

  #judge(node: NodeName, what: string, channel: string): void {
    if (node !== this.#node || this.#model.watched.eventNumber() !== this.#event) return;
    const text = `${node} ${what} ${channel} because of garbage on ${this.#what}`;
    this.#verdict.fail('I-23', text);
  }
}
