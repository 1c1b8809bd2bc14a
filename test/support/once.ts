/** Lets the tests of a file share the steps of a long story. */

/**
 * Returns a function that runs `step` on its first call. A test that needs the effect of another test
 * calls that test's step, so that it also passes when it runs alone.
 */
export function once<Result>(step: () => Promise<Result>): () => Promise<Result> {
  let result: Promise<Result> | undefined;
  return () => (result ??= step());
}
