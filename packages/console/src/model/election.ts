/**
 * Replays an election as a sequence of scenes, because the real steps take only milliseconds.
 *
 * Steps come from all orderers, each with its own clock. A scene groups related steps, such as all
 * vote requests from one candidate or the responses to them.
 */
import type { LiveStep } from '@cairn/transport';
import { namesText } from '../text/format.ts';

export interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly kind: 'asked' | 'granted' | 'refused';
}

export type Role = Extract<LiveStep, { what: 'role' }>['role'];

export interface Scene {
  readonly atMs: number;
  readonly term: number;
  readonly arrows: readonly Arrow[];
  /** The new roles of orderers whose role changes with this scene. */
  readonly roles: ReadonlyMap<string, Role>;
  /** Empty if there is nothing to report. */
  readonly text: string;
}

type ObservedStep = LiveStep & { readonly orderer: string };

/** Older steps are dropped, so that the replay does not fall behind during endless elections. */
const QUEUED_STEPS_MAX = 300;
/** Steps of the same kind within this interval form one scene. */
const SCENE_WINDOW_MS = 80;

export class Replay {
  #steps: ObservedStep[] = [];
  /**
   * The last leader shown as lost. Each orderer reports the loss separately, but it is shown only
   * once.
   */
  #lost: string | null = null;

  get isOver(): boolean {
    return this.#steps.length === 0;
  }

  add(orderer: string, steps: readonly LiveStep[]): void {
    if (steps.length === 0) return;
    const seen = steps.map((step) => ({ ...step, orderer }));
    const all = [...this.#steps, ...seen].sort((one, other) => one.atMs - other.atMs);
    this.#steps = all.slice(-QUEUED_STEPS_MAX);
  }

  clear(): void {
    this.#steps = [];
  }

  /** Returns the next scene with steps up to `untilMs`, or null if there is none yet. */
  next(untilMs: number): Scene | null {
    const roles = new Map<string, Role>();
    for (;;) {
      const [first] = this.#steps;
      if (first === undefined || first.atMs > untilMs) {
        return roles.size === 0 ? null : { atMs: 0, term: 0, arrows: [], roles, text: '' };
      }
      const together = this.#take(first);
      for (const step of together) {
        if (step.what === 'role') roles.set(step.orderer, step.role);
        if (step.what === 'leaderLost' && step.name !== null) roles.set(step.name, 'follower');
      }
      if (first.what === 'leaderLost') {
        if (this.#lost === first.name) continue;
        this.#lost = first.name;
      }
      if (first.what === 'role' && first.role === 'leader') this.#lost = null;
      // A new role is shown together with the next step. Only a new leader gets a scene of its own.
      if (first.what === 'role' && first.role !== 'leader') continue;
      const { atMs, term } = first;
      return { atMs, term, arrows: together.flatMap(arrowOf), roles, text: textOf(together) };
    }
  }

  #take(first: ObservedStep): readonly ObservedStep[] {
    const key = keyOf(first);
    const isTogether = (step: ObservedStep): boolean =>
      keyOf(step) === key && step.atMs - first.atMs <= SCENE_WINDOW_MS;
    const together = this.#steps.filter(isTogether);
    this.#steps = this.#steps.filter((step) => !isTogether(step));
    return together;
  }
}

function keyOf(step: ObservedStep): string {
  switch (step.what) {
    case 'asked':
      return `asked ${step.orderer} ${step.isPreVote}`;
    case 'granted':
    case 'refused':
      return `${step.what} ${step.to} ${step.isPreVote}`;
    case 'leaderLost':
      return `lost ${step.name}`;
    default:
      return `role ${step.orderer} ${step.role}`;
  }
}

function arrowOf(step: ObservedStep): Arrow[] {
  if (step.what === 'role' || step.what === 'leaderLost') return [];
  return [{ from: step.orderer, to: step.to, kind: step.what }];
}

function textOf(steps: readonly ObservedStep[]): string {
  const [first] = steps as readonly [ObservedStep, ...ObservedStep[]];
  const names = namesText([...new Set(steps.map(({ orderer }) => orderer))].sort());
  const verb = (one: string, many: string): string => (names.includes(' ') ? many : one);
  switch (first.what) {
    case 'leaderLost':
      return first.name === null ? '' : `${first.name} is no longer the leader`;
    case 'asked':
      return first.isPreVote
        ? `${first.orderer} requests pre-votes`
        : `${first.orderer} requests votes in term ${first.term}`;
    case 'granted':
      return first.isPreVote
        ? `${names} would vote for ${first.to}`
        : `${names} ${verb('votes', 'vote')} for ${first.to}`;
    case 'refused':
      return `${names} ${verb('rejects', 'reject')} ${first.to}`;
    default:
      return `${first.orderer} leads in term ${first.term}`;
  }
}
