/** Combines the channels' statuses into the result of `cairn status --json` and `GET /v1/cluster`. */
import { diskDaysLeft, withoutSecrets } from '@cairn/transport';
import { channelStatus } from './channel-status.ts';
import type { ChannelAnswers, ClusterStatus, OrdererStatus } from './types.ts';

/** Combines the channels' statuses. Passwords are removed from the `servers` URLs. */
export function clusterStatus(
  servers: readonly string[],
  orderers: readonly string[],
  channels: readonly ChannelAnswers[],
): ClusterStatus {
  const statuses = channels.map(channelStatus);
  const members = statuses.flatMap((status) => status.members);
  const names = new Set([...orderers, ...members.map(({ name }) => name)]);
  return {
    nats: servers.map(withoutSecrets).join(','),
    // Sort numerically, so that orderer2 precedes orderer10.
    orderers: [...names]
      .sort((left, right) => left.localeCompare(right, 'en', { numeric: true }))
      .map((name) => ordererStatus(name, channels)),
    channels: statuses,
  };
}

function ordererStatus(name: string, channels: readonly ChannelAnswers[]): OrdererStatus {
  const own = channels.flatMap(({ answers }) => answers.filter(({ orderer }) => orderer === name));
  const disk = own.find((reply) => reply.disk != null)?.disk;
  const daysLeft = disk == null ? null : diskDaysLeft(disk);
  const { site, natsServer } = own[0]?.network ?? {};
  return {
    name,
    up:
      own.length > 0 ||
      channels.some((it) => it.without?.includes(name) || it.namesakes?.includes(name)),
    ...(own.some(({ isDrained }) => isDrained) && { drained: true }),
    ...(site && { site }),
    ...(natsServer && { natsServer }),
    disk: disk == null ? null : { ...disk, daysLeft: daysLeft === Infinity ? null : daysLeft },
  };
}
