/**
 * Detects a disk write that has been pending for so long that another orderer should lead.
 *
 * A leader exposes nothing that is not on its own disk. While that disk is stalled, nothing is
 * acknowledged, even if a majority of disks is healthy.
 *
 * Invariant: a process pause does not count as a disk stall. After a pause, the write's completion
 * may simply not have been processed yet, so a write must be late on two consecutive ticks.
 */

/** Far longer than a write to a healthy disk, but short compared with client timeouts. */
export const STALLED_MS = 1_000;

export class StallWatch {
  #wasLate = false;

  /** Called on every tick with the duration of the pending write, or 0 if there is none. */
  isStalled(writingMs: number): boolean {
    const isLate = writingMs >= STALLED_MS;
    const isStalled = isLate && this.#wasLate;
    this.#wasLate = isLate;
    return isStalled;
  }
}
