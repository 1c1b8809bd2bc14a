/**
 * Counts the frames and bytes sent, received and dropped since the process started, for the
 * metrics.
 *
 * Each kind and direction has its own counter, so counting a frame does not build a key.
 */
import type { Message } from '@cairn/raft';
import { countReason, type LinkDropReason, type ReasonCounts } from '../telemetry.ts';

/** The kinds used as metric labels, which are coarser than the frame kinds. */
export type TrafficKind = Message['type'] | 'notice' | 'trace' | 'commit' | 'heads' | 'health';
export type FrameDirection = 'in' | 'out';

interface FrameSum {
  frames: number;
  bytes: number;
}

export interface TrafficCount extends Readonly<FrameSum> {
  readonly kind: TrafficKind;
  readonly direction: FrameDirection;
}

export class Traffic {
  readonly dropped: ReasonCounts<string> = new Map();
  readonly #sums = { in: newSums(), out: newSums() } as const;

  count(kind: TrafficKind, direction: FrameDirection, bytes: number): void {
    const sum = this.#sums[direction][kind];
    sum.frames += 1;
    sum.bytes += bytes;
  }

  drop(reason: LinkDropReason, frames = 1): void {
    countReason(this.dropped, reason, frames);
  }

  get counts(): readonly TrafficCount[] {
    return (['in', 'out'] as const).flatMap((direction) => {
      const sums = Object.entries(this.#sums[direction]) as [TrafficKind, FrameSum][];
      return sums.map(([kind, sum]) => ({ kind, direction, ...sum }));
    });
  }
}

function newSums(): Readonly<Record<TrafficKind, FrameSum>> {
  const none = (): FrameSum => ({ frames: 0, bytes: 0 });
  return {
    vote: none(),
    voteResponse: none(),
    append: none(),
    appendResponse: none(),
    heartbeat: none(),
    heartbeatResponse: none(),
    snapshot: none(),
    timeoutNow: none(),
    notice: none(),
    trace: none(),
    commit: none(),
    heads: none(),
    health: none(),
  };
}
