/**
 * Retries after a bad reply. Each attempt may reach a different orderer, so one lagging or
 * dishonest orderer cannot decide the outcome.
 */

/** The options of `fromSeveral`. */
export interface FromSeveralOptions {
  /** The call fails after this many bad replies. */
  readonly answersMax: number;
  /** Returns true if another orderer might reply correctly. Other errors are thrown immediately. */
  readonly isBadAnswer: (error: unknown) => boolean;
  /**
   * Returns true for an uninformative error. When all attempts fail, the last informative error is
   * thrown, if there was one.
   */
  readonly saysLittle?: (error: unknown) => boolean;
}

/**
 * Calls `attempt`, which fetches and verifies one reply, until it succeeds or the limit is reached.
 */
export async function fromSeveral<T>(
  attempt: () => Promise<T>,
  { answersMax, isBadAnswer, saysLittle }: FromSeveralOptions,
): Promise<T> {
  let failure: unknown;
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt();
    } catch (error) {
      if (!isBadAnswer(error)) throw error;
      if (attempts === 1 || !saysLittle?.(error)) failure = error;
      if (attempts >= answersMax) throw failure;
    }
  }
}
