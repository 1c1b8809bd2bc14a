/** Reads a channel's settings for a command that shows them. */
import type { ChannelClient, Configuration } from '@cairn/client';
import { unavailable } from '@cairn/toolkit';
import type { Result } from '../command.ts';

/** Long enough for an ordinary election. */
const LEADER_WAIT_MS = 3_000;

/**
 * Without a leader, administrators still need the settings to diagnose the outage. The command
 * then prints one orderer's copy and fails, because that copy may be out of date.
 */
export async function showConfiguration(
  channel: ChannelClient,
  resultOf: (configuration: Configuration) => Result | Promise<Result>,
): Promise<Result> {
  let configuration = await channel.configuration();
  if (!configuration.confirmed) {
    await channel.height({ timeoutMs: LEADER_WAIT_MS }).catch(() => {});
    configuration = await channel.configuration();
  }
  const result = await resultOf(configuration);
  if (configuration.confirmed) return result;
  const message = `${channel.name} has no leader, so the settings of block ${configuration.block} may be out of date. See "cairn status".`;
  return { ...result, failure: unavailable('NO_LEADER', message) };
}
