/** Returns the `CairnError` that a call rejects with, and fails on any other outcome. */
import { CairnError } from '@cairn/transport';

export async function errorOf(call: Promise<unknown>): Promise<CairnError> {
  const error = await call.then(String, (reason: unknown) => reason);
  if (error instanceof CairnError) return error;
  throw new Error(`Expected a CairnError, but got ${String(error)}.`);
}
