/**
 * Keeps an outage from flooding the log. Without a quorum, every channel repeats its pre-vote about
 * once a second, and log rotation would soon discard the lines that show how the outage began.
 *
 * Only lines with a `repeatKey` are affected. Their first occurrences are logged in full, and later
 * ones at the debug level. One summary covers all channels, so its cost does not grow with them.
 */
import type { Logger } from '@cairn/orderer';
import type { Clock } from '@cairn/platform/clock';

const FULL_OCCURRENCES_MAX = 3;
/** A line that has been absent for this long belongs to a new outage, and is logged in full again. */
const QUIET_MS = 60_000;
const SUMMARY_INTERVAL_MS = 60_000;

interface Occurrences {
  count: number;
  lastAtMs: number;
}

/** The repetitions since the last summary. */
interface Repetitions extends Occurrences {
  readonly firstAtMs: number;
  readonly channels: Set<string | null>;
}

export class RepeatedLines {
  readonly #log: Logger;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By channel and `repeatKey`. */
  readonly #occurrences = new Map<string, Occurrences>();
  #prunedAtMs = 0;
  #repetitions: Repetitions | null = null;

  /** `log` receives the summaries. */
  constructor(log: Logger, clock: Pick<Clock, 'monotonicMs'>) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Returns a logger that writes to `target`, and demotes the repetitions of a channel's lines. */
  filter(channel: string | null, target: Logger): Logger {
    const writerOf =
      (level: keyof Logger): Logger['info'] =>
      (allFields, text) => {
        if (allFields.repeatKey === undefined) return target[level](allFields, text);
        const { repeatKey, ...fields } = allFields;
        const nowMs = this.#clock.monotonicMs();
        const isRepeated = this.#count(`${channel} ${repeatKey}`, nowMs) > FULL_OCCURRENCES_MAX;
        target[isRepeated ? 'debug' : level](fields, text);
        if (isRepeated) this.#addToSummary(channel, text, nowMs);
      };
    return {
      debug: writerOf('debug'),
      info: writerOf('info'),
      warn: writerOf('warn'),
      error: writerOf('error'),
    };
  }

  /** Records an occurrence of a line, and returns their number. */
  #count(key: string, nowMs: number): number {
    if (nowMs - this.#prunedAtMs >= QUIET_MS) {
      this.#prunedAtMs = nowMs;
      for (const [old, each] of this.#occurrences)
        if (!isRecent(each, nowMs)) this.#occurrences.delete(old);
    }
    const before = this.#occurrences.get(key);
    const count = before !== undefined && isRecent(before, nowMs) ? before.count + 1 : 1;
    this.#occurrences.set(key, { count, lastAtMs: nowMs });
    return count;
  }

  #addToSummary(channel: string | null, text: string, nowMs: number): void {
    const before = this.#repetitions;
    const repetitions =
      before !== null && isRecent(before, nowMs)
        ? before
        : { count: 0, lastAtMs: nowMs, firstAtMs: nowMs, channels: new Set<string | null>() };
    repetitions.count++;
    repetitions.lastAtMs = nowMs;
    repetitions.channels.add(channel);
    const isDue = nowMs - repetitions.firstAtMs >= SUMMARY_INTERVAL_MS;
    this.#repetitions = isDue ? null : repetitions;
    if (!isDue) return;
    this.#log.info(
      { repeatedLines: repetitions.count, channels: repetitions.channels.size },
      `Repeated lines are logged only at the debug level. The latest, in ${channel}: ${text}`,
    );
  }
}

const isRecent = ({ lastAtMs }: Occurrences, nowMs: number): boolean => nowMs - lastAtMs < QUIET_MS;
