/** Shows whether the orderers are only busy, from the replies to all channels of a connection. */

/** Bounds the time by which one delayed reply can postpone the detection of a failover. */
const ROUND_TRIP_MS_MAX = 1_000;
/** Forgetting an older reply only makes a leader query start sooner. */
const REMEMBERED_REPLIES_MAX = 256;

export class ReplyTimes {
  /** The latency of the last leader query, or of a faster submission since then. */
  roundTripMs = 0;
  /** The recent replies to submissions, in ascending order of both times. */
  readonly #replies: { readonly startMs: number; readonly atMs: number }[] = [];

  noteQuery(tookMs: number): void {
    this.roundTripMs = Math.min(ROUND_TRIP_MS_MAX, tookMs);
  }

  noteSubmission(startMs: number, atMs: number): void {
    const replies = this.#replies;
    this.roundTripMs = Math.min(this.roundTripMs, atMs - startMs);
    while (replies.length > 0 && replies.at(-1)!.startMs >= startMs) replies.pop();
    replies.push({ startMs, atMs });
    if (replies.length > REMEMBERED_REPLIES_MAX) replies.shift();
  }

  /**
   * Returns when a request last made progress: when it was sent, or when an earlier request got its
   * reply. Replies to later requests do not count.
   */
  quietSinceMs(startMs: number): number {
    return Math.max(startMs, this.#replies.findLast((each) => each.startMs <= startMs)?.atMs ?? 0);
  }
}
