/**
 * Shrinks the plan of a failing run, as long as the same invariant still fails.
 *
 * It truncates the plan at the failure, and then removes actions, nodes, clients, submissions and
 * unusual settings. Next, it turns random message faults into an explicit list and shrinks that
 * list. Finally, it rounds the times. Each accepted plan is verified by a run. When the time budget
 * runs out, the smallest plan so far is returned.
 */

import type { Plan } from '../faults/plan.ts';
import type { Failure } from '../runs/run.ts';
import type { MessageFault } from '../world/message-faults.ts';
import { shortest } from './ddmin.ts';
import {
  calmer,
  cutAt,
  earlier,
  fewerNodes,
  fewerSubmissions,
  hasMessageFaults,
  plainer,
  plainerWorkload,
  rounded,
  type Step,
  shorter,
  withoutRates,
} from './shrink-steps.ts';

export interface Tried {
  readonly failure: Failure | null;
  /** The message faults that occurred in the run. */
  readonly messageFaults: readonly MessageFault[];
}

export interface MinimiseOptions {
  readonly run: (plan: Plan) => Tried;
  readonly isTimeUp: () => boolean;
  readonly progress: (line: string) => void;
}

export interface Minimised {
  readonly plan: Plan;
  readonly failure: Failure;
  readonly runs: number;
}

/** A longer list would be unreadable, and too slow to shrink. */
const MESSAGE_FAULTS_MAX = 20_000;

/** Returns null if the plan does not fail. */
export function minimise(plan: Plan, options: MinimiseOptions): Minimised | null {
  const { failure } = options.run(plan);
  return failure === null ? null : new Minimiser(plan, failure, options).result();
}

class Minimiser {
  readonly #options: MinimiseOptions;
  readonly #invariant: string;
  #plan: Plan;
  #failure: Failure;
  #runs = 1;

  constructor(plan: Plan, failure: Failure, options: MinimiseOptions) {
    this.#options = options;
    this.#invariant = failure.invariant;
    this.#plan = plan;
    this.#failure = failure;
  }

  result(): Minimised {
    this.#stage('cut', () => this.#cut());
    this.#stage('actions', () => this.#fewerActions());
    this.#stage('nodes', () => this.#first(fewerNodes));
    this.#stage('plain', () => this.#each(plainer));
    this.#stage('clients', () => this.#each(plainerWorkload));
    this.#stage('submissions', () => this.#first(fewerSubmissions));
    this.#stage('network', () => this.#each(calmer));
    this.#stage('messages', () => this.#fewerMessageFaults());
    this.#stage('actions', () => this.#fewerActions());
    this.#stage('gaps', () => this.#eachAction(earlier));
    this.#stage('times', () => this.#eachAction(rounded));
    return { plan: this.#plan, failure: this.#failure, runs: this.#runs };
  }

  #stage(name: string, work: () => void): void {
    if (this.#options.isTimeUp()) return;
    work();
    const { actions, safetyMs, messageFaults = [] } = this.#plan;
    const size = `${actions.length} actions, ${messageFaults.length} messages, ${safetyMs} ms`;
    this.#options.progress(`${name}: ${size}, after ${this.#runs} runs`);
  }

  /**
   * Runs a candidate. If it fails in the same way, it becomes the plan, truncated at the failure.
   */
  #tryCandidate(plan: Plan): boolean {
    if (this.#options.isTimeUp()) return false;
    this.#runs += 1;
    const { failure } = this.#options.run(plan);
    if (failure?.invariant !== this.#invariant) return false;
    this.#plan = cutAt(plan, failure.atMs);
    this.#failure = failure;
    return true;
  }

  #first(step: Step): boolean {
    return step(this.#plan).some((plan) => this.#tryCandidate(plan));
  }

  /** Tries each of the step's candidates in turn, regenerating them after each success. */
  #each(step: Step): void {
    let rejected = 0;
    for (let plans = step(this.#plan); rejected < plans.length; plans = step(this.#plan)) {
      if (!this.#tryCandidate(plans[rejected]!)) rejected += 1;
    }
  }

  #cut(): void {
    const isEarly = this.#tryCandidate(cutAt(this.#plan, this.#failure.atMs));
    if (!isEarly || this.#failure.atMs > this.#plan.safetyMs) this.#first(shorter);
  }

  #fewerActions(): void {
    shortest(this.#plan.actions, (actions) => {
      // An accepted candidate can fail earlier than the original plan, which shortens the run. Drop
      // the actions that now fall after the end.
      const { safetyMs } = this.#plan;
      const fewer = cutAt({ ...this.#plan, actions }, safetyMs);
      return fewer.actions.length === this.#plan.actions.length || this.#tryCandidate(fewer);
    });
  }

  #fewerMessageFaults(): void {
    if (!hasMessageFaults(this.#plan)) return;
    const { messageFaults } = this.#options.run(this.#plan);
    this.#runs += 1;
    if (
      messageFaults.length > MESSAGE_FAULTS_MAX ||
      !this.#tryCandidate(withoutRates({ ...this.#plan, messageFaults }))
    )
      return;
    shortest(messageFaults, (fewer) => this.#tryCandidate({ ...this.#plan, messageFaults: fewer }));
  }

  /** Works backward, so that a change does not move the actions that are still to be processed. */
  #eachAction(stepAt: (at: number) => Step): void {
    for (let at = this.#plan.actions.length - 1; at >= 0; at--) {
      if (at < this.#plan.actions.length) this.#first(stepAt(at));
    }
  }
}
