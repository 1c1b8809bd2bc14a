/** Resolves channel members by name, and transfers leadership. */
import { existsSync } from 'node:fs';
import { announceChannel, type ChannelClient } from '@cairn/client';
import { type Member, type MemberRole, parseOrdererName } from '@cairn/ledger';
import { until } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { publicKeyOf } from '../directory/keys.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { requestFrom } from './administration.ts';

/**
 * Announces the channel to a running orderer, and returns a member with the key that it reports.
 */
export async function resolveMember(
  name: string,
  role: MemberRole,
  channel: ChannelClient,
  connection: Connection,
): Promise<Member> {
  const { channelId } = await channel.info();
  const answer = await announceChannel(
    name,
    { channel: channel.name, channelId },
    connection.patient,
  );
  if (answer !== null) return { name: parseOrdererName(name), key: answer.key, role };
  throw cairnError('NO_ANSWER', {
    message: `${name} did not respond. Start it first, or create it with "cairn orderer add ${name}".`,
  });
}

/** Returns a warning for each member whose reported key differs from the cluster directory's. */
export function describeKeyMismatches(
  clusterDir: ClusterDirectory,
  members: readonly Member[],
): string[] {
  return members.flatMap(({ name, key }) => {
    const seed = clusterDir.signingSeed(name);
    if (!existsSync(seed) || publicKeyOf(seed) === key) return [];
    const what = `${name} reports the signing key ${key}, which does not match ${seed}.`;
    return `${what} Unless its key was rotated, another process is impersonating it. Remove it again with "cairn member remove".`;
  });
}

/** Returns the name of the new leader. With `to` null, the best follower takes over. */
export async function transferLeadership(
  name: string,
  to: string | null,
  connection: Connection,
): Promise<string> {
  const channel = connection.client.channel(name);
  const { leader: before } = await channel.info();
  if (before === null) throw cairnError('NO_LEADER', { channel: name });
  if (before === to) return before;
  await requestFrom(before, 'transfer', { channel: name, to }, connection.patient);
  const after = await until(connection.patient.timeoutMs, async () => {
    const { leader } = await channel.info();
    return leader === before ? null : leader;
  });
  if (after !== null && (to === null || after === to)) return after;
  if (after !== null) {
    const message = `${after} took over ${name} instead of ${to}. Check that ${to} is running and has caught up, and retry.`;
    throw cairnError('NO_ANSWER', { message });
  }
  throw cairnError('NO_ANSWER', {
    message: `${before} still leads ${name}: ${to === null ? 'no other voter is caught up and responding' : `${to} has not caught up or is not responding`}.`,
  });
}
