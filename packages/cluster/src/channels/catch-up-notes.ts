/** Reports how long a member will take to catch up, or why it cannot, to a command that waits for it. */
import type { ChannelStatus } from '@cairn/client/administration';
import { hasProblem, isCatchingUp } from '@cairn/client/internal';
import { formatNumber } from '@cairn/toolkit';
import { catchUpMsLeft, describeCatchUp, type LagSample } from '@cairn/transport';

const INTERVAL_MS = 10_000;

export class CatchUpNotes {
  readonly #names: readonly string[];
  readonly #samples = new Map<string, LagSample>();
  #dueMs: number;

  constructor(names: readonly string[], nowMs: number) {
    this.#names = names;
    this.#dueMs = nowMs + INTERVAL_MS;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs;
  }

  /** Returns a line for each member that is behind. The time left follows from the previous call. */
  next(statuses: readonly ChannelStatus[], nowMs: number): string[] {
    this.#dueMs = nowMs + INTERVAL_MS;
    return statuses.flatMap((status) =>
      status.members.flatMap((member) => {
        const { name, height, lag } = member;
        const subject = `${status.channel}: ${name}`;
        if (!this.#names.includes(name)) return [];
        if (hasProblem(status, name, 'BLOCK_REJECTED')) {
          return `${subject} keeps rejecting a block, and cannot catch up. Run "cairn status -c ${status.channel}" for details.`;
        }
        if (lag === null || !isCatchingUp(status, member)) return [];
        const [before, sample] = [this.#samples.get(subject), { lag, atMs: nowMs }];
        this.#samples.set(subject, sample);
        const msLeft = before === undefined ? null : catchUpMsLeft(before, sample);
        return `${subject} has ${formatNumber(height ?? 0)} of ${formatNumber(status.height)} blocks.${describeCatchUp(msLeft)}`;
      }),
    );
  }
}
