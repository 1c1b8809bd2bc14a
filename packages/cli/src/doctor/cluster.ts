/** Checks the channels, disks and clocks that the orderers report. */
import type { ChannelStatus, ClusterStatus, Known } from '@cairn/client/administration';
import { hasReported, siteRisk } from '@cairn/client/internal';
import {
  type Connection,
  describeWithdrawn,
  explainRemovedChannels,
  isForeignStatus,
  omitRemovedChannels,
  surveyCurrentLedgers,
} from '@cairn/cluster';
import { formatBytes, formatCount } from '@cairn/toolkit';
import {
  CLOCK_SKEW_MS_MAX,
  clockIn,
  DISK_WARNING_DAYS,
  formatDuration,
  headerNames,
  medianClock,
} from '@cairn/transport';
import { checkOldBlocks, type OrdererArchives } from './archives.ts';
import { type Finding, finding } from './finding.ts';
import { addressOwners } from './owners.ts';
import { adviseOnRecovery } from './recovery-advice.ts';
import { checkSpareKey } from './spare-key.ts';
import { findStoppedArchivers } from './stopped-archivers.ts';
import { explainWrongKeys, type KeySources } from './wrong-keys.ts';

const SKEW_WARNING_MS = 1_000;

export async function examineCluster(
  connection: Connection,
  known: Known,
  archives: readonly OrdererArchives[],
  keySources: KeySources = {},
): Promise<Finding[]> {
  const listed = await surveyCurrentLedgers(connection, [], known);
  const surveyed = await omitRemovedChannels(listed, connection);
  const { asAdministrator = (work) => work(connection) } = keySources;
  const diagnosed = await explainWrongKeys(
    await explainRemovedChannels(surveyed, connection.clusterDir, asAdministrator),
    connection,
    keySources,
  );
  const status = addressOwners(diagnosed, connection.clusterDir);
  const withdrawn = (await describeWithdrawn(connection)).map((message) =>
    finding('cluster', 'orderers', 'ok', message),
  );
  if (status.channels.length === 0)
    return withdrawn.length > 0 ? withdrawn : [explainNoChannels(status)];
  // Map each running orderer to a channel through which it can be queried.
  const channelByOrderer = new Map(
    status.channels.flatMap(({ channel, members }) =>
      members.filter(hasReported).map(({ name }) => [name, channel] as const),
    ),
  );
  const requests = [...channelByOrderer].map(([orderer, channel]) =>
    readClock(connection, channel, orderer),
  );
  const clocks = (await Promise.all(requests)).filter((reading) => reading !== null);
  return [
    ...status.channels.flatMap((channel) =>
      isForeignStatus(connection.clusterDir, channel)
        ? checkChannel(channel).map(asWarning)
        : checkChannel(channel),
    ),
    ...withdrawn,
    ...[...connection.successors.values()].map(({ channel }) =>
      finding(
        'channel',
        channel,
        'warning',
        'It was re-created from another directory.',
        `Delete the outdated ${connection.clusterDir.genesis(channel)}.`,
      ),
    ),
    ...(await checkSpareKey(status, connection)),
    ...checkSites(status),
    ...status.channels.flatMap((channel) => checkOldBlocks(channel, archives)),
    ...(await findStoppedArchivers(status.channels, archives, connection)),
    ...(clocks.length < 1 ? [] : [checkDisks(status.orderers)]),
    ...(clocks.length < 2 ? [] : [checkClocks(clocks)]),
  ];
}

const asWarning = (found: Finding): Finding =>
  found.state === 'problem' ? { ...found, state: 'warning' } : found;

function explainNoChannels({ orderers }: ClusterStatus): Finding {
  if (orderers.some(({ up }) => up)) {
    const remedy =
      'Create one with "cairn channel create". If a channel should already exist, check that the data directories are mounted first.';
    return finding('cluster', 'orderers', 'warning', 'No orderer serves a channel.', remedy);
  }
  const remedy = 'Start the orderers, or check the address of the NATS server.';
  return finding('cluster', 'orderers', 'problem', 'No orderer is responding.', remedy);
}

export function checkChannel(status: ChannelStatus): Finding[] {
  const { channel, leader, up, voters, quorum, height, verdict, cause } = status;
  // Clock skew is a property of machines, so it is checked once rather than per channel.
  const problems = status.problems.filter(({ code }) => code !== 'CLOCK_OFF');
  const rating =
    verdict === 'unknown' ? "The channel's health is unknown." : `The channel is ${verdict}.`;
  if (problems.length === 0) {
    const facts = `${up} of ${voters} voters up, ${quorum} needed, height ${height}`;
    return [finding('channel', channel, 'ok', `${leader} leads; ${facts}. ${rating}`)];
  }
  const main = problems.find(({ code }) => code === cause) ?? problems[0];
  const recovery = adviseOnRecovery(status);
  return problems.map((problem) => {
    const { severity, message, nextStep } = problem;
    const text = problem === main ? `${message} ${rating}` : message;
    return finding(
      'channel',
      channel,
      severity === 'error' ? 'problem' : 'warning',
      text,
      problem === main && recovery !== null ? `${nextStep} ${recovery}` : nextStep,
    );
  });
}

export function checkSites({ orderers, channels }: ClusterStatus): Finding[] {
  const sites = new Map(orderers.map(({ name, site }) => [name, site]));
  const remedy = 'See "Place the voters" in docs/operations/sites.md.';
  return channels.flatMap(({ channel, members }) => {
    const voters = members.filter(({ role }) => role === 'voter').map(({ name }) => name);
    if (voters.every((name) => sites.get(name) === undefined)) return [];
    const risk = siteRisk(channel, voters, sites);
    return risk === null
      ? finding('sites', channel, 'ok', 'A majority of its voters survives the loss of any site.')
      : finding('sites', channel, 'warning', risk, remedy);
  });
}

interface ClockReading {
  readonly orderer: string;
  /** The orderer's clock minus this machine's clock, accurate to half the round-trip time. */
  readonly offsetMs: number;
  readonly errorMs: number;
}

function readClock(
  { bus, subjects, timeoutMs }: Connection,
  channel: string,
  orderer: string,
): Promise<ClockReading | null> {
  const subject = subjects.infoFrom(channel, orderer);
  const sentMs = Date.now();
  return new Promise((resolve) => {
    const headers = { [headerNames.waitMs]: '0' };
    bus.request(subject, new Uint8Array(0), { timeoutMs, headers }, (outcome) => {
      const heardMs = Date.now();
      const clockMs = outcome.kind === 'reply' ? clockIn(outcome.message) : undefined;
      if (clockMs === undefined) return resolve(null);
      const offsetMs = clockMs - (sentMs + heardMs) / 2;
      resolve({ orderer, offsetMs, errorMs: (heardMs - sentMs) / 2 });
    });
    bus.flush();
  });
}

/** Returns the disk that will fill up first, or null if no orderer has a growth estimate yet. */
export function firstFullDisk(orderers: ClusterStatus['orderers']) {
  const known = orderers.flatMap(({ name, disk }) =>
    disk?.daysLeft == null ? [] : [{ name, ...disk, daysLeft: disk.daysLeft }],
  );
  const [first] = known.sort((left, right) => left.daysLeft - right.daysLeft);
  if (first === undefined) return null;
  const { name, roomBytes, bytesPerDay, daysLeft } = first;
  const growth = bytesPerDay === null ? '' : ` at ${formatBytes(bytesPerDay)} a day`;
  const when = roomBytes === 0 ? '' : ` in ${formatCount(daysLeft, 'day')}${growth}`;
  const sentence = `The disk of ${name} ${roomBytes === 0 ? 'is' : 'will be'} full${when}.`;
  return { name, daysLeft, growth, sentence };
}

export function checkDisks(orderers: ClusterStatus['orderers']): Finding {
  const first = firstFullDisk(orderers);
  if (first === null) {
    const text = 'The data is not growing, or has been growing for less than an hour.';
    return finding('disk', 'orderers', 'ok', text);
  }
  const { name, daysLeft, sentence } = first;
  if (daysLeft >= DISK_WARNING_DAYS) return finding('disk', name, 'ok', sentence);
  const remedy = 'Prune old blocks (see docs/operations/archive.md), or enlarge the disk.';
  return finding('disk', name, 'warning', sentence, remedy);
}

/** Reports the clock that is furthest from the median. `readings` must not be empty. */
export function checkClocks(readings: readonly ClockReading[]): Finding {
  const medianMs = medianClock(readings.map(({ offsetMs }) => offsetMs));
  const middle = readings.find(({ offsetMs }) => offsetMs === medianMs)!;
  const differenceOf = ({ offsetMs }: ClockReading) => offsetMs - middle.offsetMs;
  const worst = readings.reduce((one, other) =>
    Math.abs(differenceOf(other)) > Math.abs(differenceOf(one)) ? other : one,
  );
  const side = differenceOf(worst) > 0 ? 'ahead of' : 'behind';
  const apartMs = Math.abs(differenceOf(worst)) - worst.errorMs - middle.errorMs;
  const apart = `The clock of ${worst.orderer} is ${formatDuration(apartMs)} ${side} that of ${middle.orderer}.`;
  const remedy = 'Run a time service (chrony, systemd-timesyncd) on all machines.';
  const inSync = `The clocks of ${readings.length} orderers agree within a second.`;
  if (apartMs <= SKEW_WARNING_MS) return finding('clocks', 'orderers', 'ok', inSync);
  if (apartMs <= CLOCK_SKEW_MS_MAX) return finding('clocks', 'orderers', 'warning', apart, remedy);
  const text = `${apart} Block timestamps are the median of the clocks.`;
  return finding('clocks', 'orderers', 'problem', text, remedy);
}
