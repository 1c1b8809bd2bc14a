/** The client's fixed limits. They affect latency, memory and load, but never durability. */

/** The part of the server's `max_payload` reserved for the subject, reply subject and headers. */
export const ENVELOPE_BYTES = 4 * 1024;

export const TIMEOUT_MS_DEFAULT = 10_000;

/**
 * The timeout of the first submission attempt. It is short because a paused orderer stays in the
 * queue group until the NATS server drops it, and retrying with the same id is always safe.
 */
export const ATTEMPT_TIMEOUT_MS = 1_000;

/** How long an orderer may wait for a block that it does not have yet before it returns 404. */
export const READ_WAIT_MS = 1_000;

/** The shortest silence after which a read suspects its member, and tries another. */
export const READ_SILENCE_MS = 500;

/** The open reads of one channel, and likewise its open updates, beyond which new calls are shed. */
export const OPEN_CALLS_MAX = 100_000;

/**
 * The delay before a full queue rejects a call, so that an application that retries in a tight loop
 * cannot starve the processing of replies.
 */
export const OVERLOADED_AFTER_MS = 10;

/** A request fails after this many replies that do not match it. */
export const MISMATCHED_REPLIES_MAX = 3;
