/** The errors with which the adapter rejects input. Their messages are shown to the sender. */

export class Rejected extends Error {
  override name = 'Rejected';
}

/**
 * The input cannot be parsed or evaluated exactly as in Fabric, so the whole transaction or
 * configuration that contains it is rejected. Skipping input is safe, but accepting input that
 * peers evaluate differently halts every peer.
 */
export class UnsupportedInput extends Rejected {
  override name = 'UnsupportedInput';
}

/** The configuration or config update violates Fabric's rules. */
export class InvalidConfiguration extends Rejected {
  override name = 'InvalidConfiguration';
}

export function require(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvalidConfiguration(message);
}

/** Runs `work`, and prefixes the message of any rejection with `location`. */
export function withErrorContext<T>(location: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof Rejected) error.message = `${location}: ${error.message}`;
    throw error;
  }
}
