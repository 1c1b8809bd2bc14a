/** Describes what a backup holds and lacks, in the same words when it is created and restored. */
import { formatCount } from '@cairn/toolkit';
import type { BackupChannel, BackupContents } from '@cairn/transport';

type Pruned = NonNullable<BackupChannel['pruned']>;

/** `archives` is undefined if the backup does not record them. */
export function describePruned(
  channel: string,
  { first, last }: Pruned,
  archives: readonly string[] | undefined,
): string {
  const lacks = `Blocks ${first} to ${last} of ${channel} are pruned, and are not in the backup.`;
  if (archives === undefined)
    return `${lacks} They are in the archive that the orderer's "archive" setting lists.`;
  if (archives.length === 0)
    return `${lacks} The orderer has no "archive" setting, so find the archive that holds them.`;
  return `${lacks} They are in the archive at ${archives.join(' and ')}.`;
}

/** Returns a line for each channel, and one more for its pruned blocks. */
export function describeChannels({ channels = [], missing = [], archives }: BackupContents) {
  const held = channels.flatMap(({ channel, height, state, pruned }) => {
    const range =
      height === null
        ? 'height unknown'
        : pruned
          ? `blocks ${pruned.last + 1} to ${height - 1}`
          : formatCount(height, 'block');
    const isEmpty = pruned && height !== null && height <= pruned.last + 1;
    const line = `  ${channel}: ${isEmpty ? 'only pruned blocks' : range}${state === 'current' ? '' : ` (${state})`}`;
    return pruned ? [line, `    ${describePruned(channel, pruned, archives)}`] : [line];
  });
  return [...held, ...missing.map((channel) => `  ${channel}: missing`)];
}

export interface Gap {
  /** Null if the channel's name is unknown. */
  readonly channel: string | null;
  readonly problem: string;
  /** The remedy for a backup that has just been created, if it is not the usual one. */
  readonly remedy?: string;
}

function gapIn(orderer: string, copy: BackupChannel): Omit<Gap, 'channel'> | null {
  const { channel, height, leaderHeight, state } = copy;
  switch (state) {
    case 'current':
      return null;
    case 'behind':
      // Releases up to 0.13 also use this state for an abandoned history.
      if (height !== null && leaderHeight !== null && height >= leaderHeight) {
        return {
          problem: `${orderer} had a different history of ${channel} than the leader, probably because a recovery abandoned its latest blocks.`,
        };
      }
      return {
        problem: `${orderer} was behind in ${channel}: it had ${height} of ${leaderHeight} blocks when the backup began.`,
      };
    case 'unconfirmed':
      return {
        problem: `${orderer} could not confirm its copy of ${channel} with a leader, so the backup may lack newer blocks.`,
      };
    case 'stopped':
      return {
        problem: `${orderer} was not serving ${channel}, so its copy may be outdated, forked or damaged.`,
      };
    case 'damaged':
      return {
        problem: `${orderer} had damaged records in ${channel}, so the backup may lack blocks.`,
      };
    case 'former':
      return {
        problem: `${orderer} is no longer a member of ${channel}, so its backups get no new blocks.`,
        remedy: 'Back up a current member.',
      };
    case 'removed':
      return {
        problem: `${channel} was removed, but the backup still contains its blocks.`,
        remedy: '',
      };
  }
}

/** Lists the channels that are missing or not current. `orderer` names the backup's source. */
export function gapsIn(orderer: string, contents: BackupContents): Gap[] {
  const { channels = [], missing = [], unreadable = 0 } = contents;
  const gaps = channels.flatMap((copy): Gap[] => {
    const gap = gapIn(orderer, copy);
    return gap === null ? [] : [{ channel: copy.channel, ...gap }];
  });
  for (const channel of missing) {
    const problem = `${orderer} should hold ${channel}, but the backup has no usable copy of it.`;
    gaps.push({ channel, problem });
  }
  if (unreadable > 0) {
    const problem = `${orderer} had ${formatCount(unreadable, 'channel')} too damaged to identify, so the backup is incomplete.`;
    gaps.push({ channel: null, problem, remedy: 'Check its log, and back up another member.' });
  }
  return gaps;
}
