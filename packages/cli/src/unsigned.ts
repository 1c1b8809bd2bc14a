/** `--user` names who logs in, and `--author` who signs. A user has one name for both, so one option seems to be enough. */
import { existsSync } from 'node:fs';
import type { ClusterDirectory } from '@cairn/cluster';
import { CairnError } from '@cairn/transport';

interface Names {
  readonly user?: string | undefined;
  readonly author?: string | undefined;
}

/** The refusal of an unsigned transaction with the option that lets its user sign; any other error as it is. */
export function namingAuthor(
  error: unknown,
  { user, author }: Names,
  clusterDir: ClusterDirectory,
): unknown {
  const isUnsigned = error instanceof CairnError && error.code === 'NOT_SIGNED';
  if (!isUnsigned || author !== undefined || user === undefined) return error;
  if (!existsSync(clusterDir.signingSeed(user))) return error;
  const { refusal } = error;
  const message = `The channel names its writers, so each transaction needs a signature. Add "--author ${user}": --user only logs in.`;
  return new CairnError({ ...refusal, error: { ...refusal.error, message } });
}
