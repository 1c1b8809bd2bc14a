/** Transfers the leadership of a channel, and waits for the new leader. */

import { until } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { requestFrom } from './administration.ts';
import { waitForElections } from './elections.ts';
import { readConfirmedState } from './state.ts';

/** Returns the name of the new leader. With `to` null, the best follower takes over. */
export async function transferLeadership(
  name: string,
  to: string | null,
  connection: Connection,
): Promise<string> {
  const { orderer: before, channelId } = await readConfirmedState(name, connection);
  if (before === to) return before;
  await requestFrom(before, 'transfer', { channel: name, to }, connection.patient);
  const after = await until(connection.patient.timeoutMs, async () => {
    const { orderer: leader } = await readConfirmedState(name, connection, { channelId });
    return leader === before ? null : leader;
  });
  if (after !== null && (to === null || after === to)) {
    await waitForElections([{ channel: name, channelId }], connection);
    return after;
  }
  const message =
    after === null
      ? `${before} still leads ${name}: ${to === null ? 'no other voter is caught up and responding' : `${to} has not caught up or is not responding`}.`
      : `${after} took over ${name} instead of ${to}. Check that ${to} is running and has caught up, and retry.`;
  throw cairnError('NO_ANSWER', { message });
}
