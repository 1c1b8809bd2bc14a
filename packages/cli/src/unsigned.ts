/**
 * Explains a common mistake: `--user` selects the login and `--author` selects the signer. Both
 * take the same user name, so it is easy to assume that one is enough.
 */
import { existsSync } from 'node:fs';
import type { ClusterDirectory } from '@cairn/cluster';
import { CairnError } from '@cairn/transport';

interface Names {
  readonly user?: string | undefined;
  readonly author?: string | undefined;
}

/** Adds a hint about `--author` to a `NOT_SIGNED` error. Other errors are returned unchanged. */
export function withAuthorHint(
  error: unknown,
  { user, author }: Names,
  clusterDir: ClusterDirectory,
): unknown {
  const isUnsigned = error instanceof CairnError && error.code === 'NOT_SIGNED';
  if (!isUnsigned || author !== undefined || user === undefined) return error;
  if (!existsSync(clusterDir.signingSeed(user))) return error;
  const { refusal } = error;
  const message = `This channel only accepts transactions signed by its writers. Add "--author ${user}"; --user only sets the login.`;
  return new CairnError({ ...refusal, error: { ...refusal.error, message } });
}
