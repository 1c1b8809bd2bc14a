/** Pure edits of the lists of administrators and writers in a channel's settings. */
import type { AdminPolicy, WriterPolicy } from '@cairn/ledger';
import { notFound, usageError } from '@cairn/toolkit';
import { type Organization, ownerOf } from '../directory/organizations.ts';

interface PolicyEdit {
  readonly action: 'add' | 'remove' | 'list';
  readonly channel: string;
  readonly required?: number | undefined;
}

/** An organization that has replaced its key is still listed with the old one, which no file has. */
export function describeUnownedAdministrators(
  channel: string,
  keys: readonly string[],
  organizations: readonly Organization[],
): string[] {
  if (organizations.length === 0) return [];
  return keys
    .filter((key) => ownerOf(organizations, key) === null)
    .map(
      (key) =>
        `${channel} lists the administrator ${key}, which is in no organization file. If it is a replaced key, remove it with "cairn admin remove ${key} -c ${channel}".`,
    );
}

/**
 * Returns the updated policy, or undefined if any cluster administrator may change the channel.
 * `own` holds the keys on this machine.
 */
export function nextAdministrators(
  before: AdminPolicy | undefined,
  [keys, replaced]: readonly [readonly string[], readonly string[]],
  own: readonly string[],
  input: PolicyEdit,
  organizations: readonly Organization[],
): AdminPolicy | undefined {
  const { action, channel, required = before?.required ?? 1 } = input;
  // When the first policy is created, include the administrator who runs this command, who would
  // otherwise be locked out.
  const present = before?.keys ?? (action === 'add' ? own : []);
  const [added, removed] = action === 'add' ? [keys, replaced] : [[], keys];
  const unknownKey = removed.find((key) => !present.includes(key));
  if (unknownKey !== undefined) {
    const message = `${unknownKey} is not an administrator of ${channel}. Run "cairn admin list -c ${channel}" to list them.`;
    const unowned = describeUnownedAdministrators(channel, present, organizations);
    throw notFound([message, ...unowned].join(' '));
  }
  const next = [...new Set([...present.filter((key) => !removed.includes(key)), ...added])].sort();
  if (next.length === 0) return undefined;
  if (input.required !== undefined && required > next.length) {
    throw usageError(`--required ${required} exceeds the number of administrators.`);
  }
  const majorityOf = ({ length }: readonly string[]) => Math.floor(length / 2) + 1;
  if (
    organizations.length > 0 &&
    input.required === undefined &&
    required === majorityOf(present)
  ) {
    return { keys: next, required: majorityOf(next) };
  }
  return { keys: next, required: Math.min(required, next.length) };
}

export function nextWriters(
  present: readonly string[],
  keys: readonly string[],
  { action, channel }: PolicyEdit,
): WriterPolicy {
  if (action === 'add') return { keys: [...new Set([...present, ...keys])].sort() };
  const unknownKey = keys.find((key) => !present.includes(key));
  if (unknownKey !== undefined) {
    const message = `${unknownKey} is not a writer of ${channel}. Run "cairn writer list -c ${channel}" to list the writers.`;
    throw notFound(message);
  }
  const left = present.filter((key) => !keys.includes(key));
  if (left.length > 0) return { keys: left };
  throw usageError(
    `${channel} would have no writers. Use "cairn writer remove all" to allow any client, or "cairn channel freeze" to allow none.`,
  );
}
