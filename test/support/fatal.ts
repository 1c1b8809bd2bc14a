/** A disk's `fatal` callback for tests, which fails the test instead of exiting the process. */
export function fatal(error: unknown): never {
  throw error;
}
