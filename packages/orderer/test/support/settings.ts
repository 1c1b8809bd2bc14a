/** Sends settings changes, as an administrator of a channel without a policy would. */
import { type ChannelSettings, settingsOf, toHex } from '@cairn/ledger';
import type { Channel } from '../../src/channel/channel.ts';
import type { ChangeOutcome, SettingsChange } from '../../src/membership/settings-changes.ts';

/** Returns the outcomes so far, which is an empty list while the change is in progress. */
export function changeTo(
  channel: Channel,
  settings: Partial<ChannelSettings>,
  more: Partial<SettingsChange> = {},
): ChangeOutcome[] {
  const outcomes: ChangeOutcome[] = [];
  const change: SettingsChange = {
    settings: settingsOf({ ...channel.config, ...settings }),
    approvals: [],
    settledBy: toHex(channel.configAt.settledBy),
    dryRun: false,
    force: true,
    ...more,
  };
  channel.configure(change, (outcome) => outcomes.push(outcome));
  return outcomes;
}
