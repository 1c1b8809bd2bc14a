/** The metrics of a channel's verdict. A healthy channel has four series. */
import { problemTable, verdicts } from '@cairn/transport';
import type { HealthReading } from '../health/monitor.ts';
import { type ChannelRow, type Emit, perChannelSeries } from './rows.ts';

const perVerdict = (
  labels: readonly string[],
  help: string,
  read: (reading: HealthReading, emit: Emit) => void,
): ChannelRow => ({
  ...perChannelSeries(labels, help, ({ health }, emit) => health && read(health, emit)),
  readUnopened: (emit, health) => health && read(health, emit),
  readMissing: (emit, health) => health && read(health, emit),
});

export const healthMetricTable = {
  cairn_channel_health: perVerdict(
    [],
    "0 healthy, 1 degraded, 2 unknown, 3 unavailable. A follower relays its leader's verdict. Absent if this orderer or the channel was removed.",
    ({ health }, emit) => emit(verdicts.indexOf(health.verdict)),
  ),
  cairn_channel_health_since_timestamp_seconds: perVerdict(
    [],
    'Unix time when the verdict of this orderer last changed.',
    ({ sinceMs }, emit) => emit(sinceMs / 1000),
  ),
  cairn_channel_health_cause: perVerdict(
    ['code'],
    'Always 1. The code label names the problem that best explains the verdict. Absent while the channel is healthy.',
    ({ health: { cause } }, emit) => cause !== null && emit(1, cause),
  ),
  cairn_channel_failures_tolerated: perVerdict(
    [],
    'Number of further voters that can fail before ordering stops. Absent while the verdict is unknown.',
    ({ health: { failuresTolerated } }, emit) =>
      failuresTolerated !== null && emit(failuresTolerated),
  ),
  cairn_channel_leader_info: perVerdict(
    ['leader'],
    'Always 1. The leader label names the leader. Absent while this orderer has no leader.',
    ({ health: { leader } }, emit) => leader !== null && emit(1, leader),
  ),
  cairn_channel_problem: perVerdict(
    ['code', 'severity', 'member'],
    'Always 1, for each current problem and each member at fault. The member label is empty for a problem of the whole channel.',
    ({ health }, emit) => {
      for (const { code, members } of health.problems) {
        const { severity } = problemTable[code];
        for (const member of members.length > 0 ? members : ['']) emit(1, code, severity, member);
      }
    },
  ),
} as const;
