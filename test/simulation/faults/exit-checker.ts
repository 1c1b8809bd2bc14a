/**
 * Fails the run if a process exits or a channel stops without a valid reason.
 *
 * The valid reasons are an injected disk error, a data directory that was damaged or lost data, and
 * removal from every channel. Any other stop means that the orderer violated one of its own
 * assertions.
 */

import type { FailureReporter, LifeEvent, NodeName, Observer } from '../oracle/observer.ts';
import type { FaultBudget } from './fault-budget.ts';

export class ExitChecker implements Partial<Observer> {
  readonly #budget: FaultBudget;
  readonly #reporter: FailureReporter;
  /** Nodes with an injected disk failure whose process has not exited yet. */
  readonly #failed = new Set<NodeName>();
  /** Returns whether the node might have been removed from all its channels. */
  readonly #mayBeRemoved: (node: NodeName) => boolean;

  constructor(
    faultBudget: FaultBudget,
    reporter: FailureReporter,
    mayBeRemoved: (node: NodeName) => boolean,
  ) {
    this.#budget = faultBudget;
    this.#reporter = reporter;
    this.#mayBeRemoved = mayBeRemoved;
  }

  diskFailed(node: NodeName): void {
    this.#failed.add(node);
  }

  life(node: NodeName, event: LifeEvent): void {
    if (event.kind === 'channelFailed')
      this.#checkExit(node, event.code, event.message, 'its channel stopped');
    if (event.kind === 'fatal') this.#checkExit(node, event.code, event.message, 'it exited');
  }

  #checkExit(node: NodeName, code: string, message: string, what: string): void {
    if (this.#budget.isDamaged(node)) return;
    if (/^WRITE_/.test(code) && this.#failed.delete(node)) return;
    if (code === 'BAD_CONFIGURATION' && this.#mayBeRemoved(node)) return;
    this.#reporter.fail('I-21', `${node}: ${what} without an injected fault: ${code}: ${message}`);
  }
}
