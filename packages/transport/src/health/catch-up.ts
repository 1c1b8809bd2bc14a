/** Estimates how long a member needs to catch up, for its log and for the commands that wait for it. */
import { formatEstimate } from '../protocol/median-clock.ts';

/** Beyond this time, a backup is faster even with the steps that it requires. */
const SEEDING_MS_MIN = 3_600_000;

const SEEDING_ADVICE =
  'A backup of another member is much faster: see "Seed a member from a backup" in docs/operations/recover.md.';

export interface LagSample {
  /** The number of blocks that the member lacks. */
  readonly lag: number;
  readonly atMs: number;
}

/** New blocks keep arriving, so the result is null unless the lag is shrinking. */
export function catchUpMsLeft(before: LagSample, now: LagSample): number | null {
  const [gained, elapsedMs] = [before.lag - now.lag, now.atMs - before.atMs];
  return gained > 0 && elapsedMs > 0 ? (now.lag * elapsedMs) / gained : null;
}

export const seedingAdvice = (msLeft: number | null): string | null =>
  msLeft !== null && msLeft > SEEDING_MS_MIN ? SEEDING_ADVICE : null;

/** Returns the sentences about the time left, each with a leading space. Empty if it is unknown. */
export function describeCatchUp(msLeft: number | null): string {
  if (msLeft === null) return '';
  const advice = seedingAdvice(msLeft);
  return ` It needs about ${formatEstimate(msLeft)} more.${advice === null ? '' : ` ${advice}`}`;
}
