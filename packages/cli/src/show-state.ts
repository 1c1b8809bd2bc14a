/** Reads a channel's state for a command that only shows it. */
import {
  type Connection,
  ELECTION_WAIT_MS,
  type KnownState,
  readChannelState,
  requireKnown,
  unconfirmedError,
} from '@cairn/cluster';
import type { Result } from './framework/command.ts';

/**
 * Without a leader, administrators still need the settings to diagnose the outage. The command
 * then prints one orderer's view and fails, because that view may be out of date.
 */
export async function showChannelState(
  channel: string,
  connection: Connection,
  resultOf: (state: KnownState) => Result | Promise<Result>,
): Promise<Result> {
  const options = { waitMs: ELECTION_WAIT_MS };
  const state = requireKnown(await readChannelState(channel, connection, options));
  const result = await resultOf(state);
  return state.kind === 'stale' ? { ...result, failure: unconfirmedError(state) } : result;
}
