/** `cairn status`: leaders, heights and problems of all channels. */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ChannelStatus,
  type ClusterStatus,
  discoverOrderers,
  type MemberStatus,
} from '@cairn/client/administration';
import { hasProblem, hasReported, isDispute, isFork, START_ADVICE } from '@cairn/client/internal';
import {
  type AsAdministrator,
  type Connection,
  describeRecreated,
  describeWithdrawn,
  ELECTION_MS,
  explainRemovedChannels,
  fetchReadiness,
  firstProblem,
  isForeignStatus,
  isRemovedHere,
  listingOf,
  omitRemovedChannels,
  surveyCurrentLedgers,
  unfinishedRotations,
} from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { formatCount, nameSchema, unlessInterrupted, until } from '@cairn/toolkit';
import { cairnError, DISK_WARNING_DAYS, problemTable, type Verdict } from '@cairn/transport';
import { z } from 'zod';
import { CatchUpTracker, membersCatchingUp } from '../../catching-up.ts';
import { unreportedArchiveFindings } from '../../doctor/archives.ts';
import { firstFullDisk } from '../../doctor/cluster.ts';
import { examineOrdererFiles } from '../../doctor/orderer.ts';
import { examineOrganizationFiles, examinePartners } from '../../doctor/organization.ts';
import { addressOwners } from '../../doctor/owners.ts';
import { examineReplacements } from '../../doctor/replacements.ts';
import { explainWrongKeys } from '../../doctor/wrong-keys.ts';
import { defineCommand, type Result } from '../../framework/command.ts';
import type { ConnectedSession } from '../../framework/connection.ts';
import { withAdministration, withConnection } from '../../framework/connection.ts';
import { isLocal } from '../../framework/deployment.ts';
import { connectionOptions, setting, text, toggle } from '../../framework/options.ts';
import { withTypedCommands } from '../../framework/typed-commands.ts';
import { historiesView } from '../../histories.ts';
import { columns, describeNoChannels } from '../../terminal/present.ts';
import { paint, warningLine } from '../../terminal/terminal.ts';
import {
  areTablesHealthy,
  schemaOption,
  tablesState,
  tablesView,
  withDatabase,
} from '../users-and-integrations/postgres-tables.ts';

const schema = z.object({
  channel: setting(nameSchema.optional(), 'Show only this channel', {
    alias: 'c',
    words: 'channels',
  }),
  watch: toggle('Refresh continuously, until Ctrl-C', { alias: 'w' }),
  postgres: text('Also show the state of the "cairn postgres" tables in the database at this URL', {
    valueName: 'URL',
  }),
  schema: schemaOption,
  ...connectionOptions,
});

type StatusSession = ConnectedSession<z.output<typeof schema>>;

const REDRAW_INTERVAL_MS = 500;
const SAMPLE_INTERVAL_MS = 1_000;

export async function statusOf(connection: Connection, only?: string): Promise<ClusterStatus> {
  const { channels, orderers } = listingOf(connection);
  const status = await surveyCurrentLedgers(connection, connection.servers, {
    channels: only === undefined ? channels : [only],
    orderers,
  });
  return only === undefined ? await omitRemovedChannels(status, connection) : status;
}

function memberRow(member: MemberStatus, status: ChannelStatus): string[] {
  const { name, role, state, term, height, kept, lag, leaving, fence } = member;
  const isForked = hasProblem(status, name, 'CHANNEL_FORKED');
  const isApart = hasProblem(status, name, 'TWO_HISTORIES', 'RECOVERY_IGNORED');
  const isLeader = state === 'leader';
  const style = isLeader ? 'green' : hasReported(member) && !isForked && !isApart ? 'dim' : 'red';
  const standing = isApart && hasReported(member) ? 'separate history' : fence ? 'fenced' : state;
  return [
    `  ${isLeader ? paint('bold', name) : name}`,
    paint(style, isLeader ? '★ leader' : isForked ? 'forked' : standing),
    leaving ? 'removed, still votes' : role === 'learner' ? 'learner' : '',
    term === null ? '-' : `term ${term}`,
    height === null ? (state === 'stopped' ? 'height unknown' : '-') : `height ${height}`,
    kept === undefined ? '' : paint('dim', `on disk from ${kept}`),
    fence?.abandonedBlocks
      ? paint('red', `${fence.abandonedBlocks} abandoned`)
      : lag === null || lag === 0
        ? ''
        : paint('yellow', `${lag} behind`),
  ];
}

const verdictStyles = {
  healthy: 'green',
  degraded: 'yellow',
  unknown: 'yellow',
  unavailable: 'red',
} as const satisfies Record<Verdict, string>;

function verdictLine({ verdict, cause, failuresTolerated }: ChannelStatus): string {
  const why = cause === null ? '' : `: ${problemTable[cause].title}`;
  const spare =
    failuresTolerated === null || verdict === 'unavailable'
      ? ''
      : ` (can tolerate ${formatCount(failuresTolerated, 'failure')})`;
  const name = verdict === 'unknown' ? 'health unknown' : verdict;
  return `  ${paint(verdictStyles[verdict], `${name}${why}`)}${spare}`;
}

function channelView(status: ChannelStatus, catchingUp: CatchUpTracker): string {
  const { channel, leader, term, height, certifiedHeight, archivedHeight } = status;
  const { up, voters, quorum, members } = status;
  const isOutOfReach = status.problems.some(({ code }) => code === 'LEADER_UNREACHABLE');
  const facts = [
    leader === null
      ? paint('red', isOutOfReach ? 'leader unreachable' : 'no leader')
      : `leader ${paint('green', leader)}`,
    `term ${term}`,
    `height ${height}`,
    ...(certifiedHeight === undefined ? [] : [`certified ${certifiedHeight}`]),
    ...(archivedHeight === undefined ? [] : [`archived ${archivedHeight}`]),
    `${up} of ${voters} voters up, ${quorum} needed`,
  ];
  const isFenced = status.cause === 'HISTORY_UNREACHABLE' || status.cause === 'RECOVERIES_TIED';
  const disputes = status.problems.filter(isDispute);
  const silence = isFenced ? 'only fenced copies answer for it' : 'no orderer answers for it';
  const absence = disputes.length > 0 ? 'no undisputed copy answers for it' : silence;
  // A former member knows neither the current members nor their states.
  const isRemoved = status.cause === 'MEMBER_REMOVED';
  const withoutFacts = paint('red', isRemoved ? 'only removed orderers answer for it' : absence);
  const summary = voters === 0 || isRemoved ? [withoutFacts] : facts;
  // A progress bar replaces MEMBER_LAGS.
  const hasBar = membersCatchingUp(status).map(({ name }) => name);
  const others = status.problems.filter(
    (it) => !isFork(it) && !(it.code === 'MEMBER_LAGS' && hasBar.includes(it.members[0]!)),
  );
  const stuck = status.problems.flatMap((it) => (it.code === 'WRONG_KEY' ? it.members : []));
  // The next step of a dispute also covers a lost quorum.
  const main = [...disputes, ...status.problems.filter(({ code }) => code === status.cause)].slice(
    0,
    1,
  );
  // Each forked member has its own command, which needs a leader.
  const actionable = new Set([...main, ...(leader === null ? [] : status.problems.filter(isFork))]);
  const { table, undo } = historiesView(status);
  return [
    [paint('bold', channel), ...summary].join('  '),
    ...(members.length === 0 || isRemoved
      ? []
      : [columns(members.map((each) => memberRow(each, status)))]),
    ...catchingUp.view({ ...status, members: members.filter(({ name }) => !stuck.includes(name)) }),
    verdictLine(status),
    ...others.map(({ message, severity }) =>
      paint(severity === 'error' ? 'red' : 'yellow', `  ! ${message}`),
    ),
    ...table,
    ...Array.from(actionable, ({ nextStep }) => `  Next step: ${nextStep}`),
    ...undo,
  ].join('\n');
}

function diskView({ orderers }: ClusterStatus): string[] {
  const first = firstFullDisk(orderers);
  if (first === null) return [];
  const { daysLeft, growth, sentence } = first;
  if (daysLeft < DISK_WARNING_DAYS) return [warningLine(sentence)];
  const span = daysLeft > 365 ? 'over a year' : formatCount(daysLeft, 'day');
  return [paint('dim', `Disk space will last ${span}${growth}.`)];
}

/** Lists each orderer's site and NATS server, unless there is just one server and no site. */
function networkView({ nats, orderers }: ClusterStatus): string[] {
  const servers = new Set(orderers.flatMap(({ natsServer }) => natsServer ?? []));
  const rows = orderers
    .filter(({ site, natsServer }) => site ?? natsServer)
    .map(({ name, site, natsServer }) => [
      `  ${name}`,
      site ? `site ${site}` : '',
      natsServer ? `NATS server ${natsServer}` : '',
    ]);
  const isSpread = nats.includes(',') || servers.size > 1 || orderers.some(({ site }) => site);
  return isSpread && rows.length > 0 ? [columns(rows)] : [];
}

/** Forks are shown first, because a fork can invalidate receipts. */
export function statusView(status: ClusterStatus, catchingUp = new CatchUpTracker()): string {
  const { nats, orderers, channels } = status;
  const forks = channels
    .flatMap(({ problems }) => problems.filter(isFork))
    .map(({ message }) => paint('red', `! ${message}`));
  const up = orderers.filter((orderer) => orderer.up).length;
  const drained = orderers.filter((orderer) => orderer.drained).map(({ name }) => name);
  const rest = drained.length === 0 ? '' : `  drained: ${drained.join(', ')}`;
  const head = `NATS ${nats}  ${up} of ${orderers.length} orderers up${rest}`;
  return [
    ...forks,
    [head, ...networkView(status), ...diskView(status)].join('\n'),
    ...(channels.length === 0 ? [describeNoChannels(orderers)] : []),
    ...channels.map((channel) => channelView(channel, catchingUp)),
  ].join('\n\n');
}

/** Returns the archive warnings from `cairn doctor` that the orderers do not report themselves. */
async function archiveNotes({ clusterDir, cluster }: Connection, { channels }: ClusterStatus) {
  const files = cluster?.orderers.map(({ name }) => clusterDir.ordererFile(name)) ?? [];
  const configs = files.flatMap((file) => examineOrdererFiles(file, {}).config ?? []);
  return (await unreportedArchiveFindings(configs, channels)).map(({ message }) => message);
}

/**
 * For each local orderer that does not respond over NATS, finds out why it is not ready. For
 * example, it may be checking its data file.
 */
async function silentOrdererNotes({ cluster }: Connection, status: ClusterStatus) {
  const isSilent = (name: string) => status.orderers.some((each) => each.name === name && !each.up);
  const silent = cluster?.orderers.filter(({ name }) => isSilent(name)) ?? [];
  const problems = silent.map(async ({ name, operations }) => {
    const readiness = await fetchReadiness(operations);
    const problem = readiness && firstProblem(readiness);
    return problem === null ? [] : [warningLine(`${name}, ${problem}`)];
  });
  return (await Promise.all(problems)).flat();
}

/** Returns local warnings that are not visible in any channel's status. */
async function localNotes(session: StatusSession, status: ClusterStatus): Promise<string[]> {
  const { clusterDir, input, terminal } = session;
  const rotations = unfinishedRotations(clusterDir).map(
    ({ names, command }) =>
      `New signing keys are not in effect yet (${names.join(', ')}). If the rotation was interrupted, repeat "${command}".`,
  );
  const shared = [
    ...examineReplacements(clusterDir),
    ...examineOrganizationFiles(clusterDir),
    ...(await examinePartners(session, administratorOf(session))),
  ]
    .filter(({ state }) => state !== 'ok')
    .map(({ subject, message, remedy }) => `${subject}: ${message} ${remedy}`);
  const recreated = [...session.successors.values()].map(({ channel }) =>
    describeRecreated(clusterDir, channel),
  );
  const withdrawn = await describeWithdrawn(session);
  const notes = [
    ...recreated,
    ...withdrawn,
    ...rotations,
    ...shared,
    ...(await archiveNotes(session, status)),
  ];
  const silent = await silentOrdererNotes(session, status);
  const isDown = status.channels.some(
    ({ cause }) => cause === 'NO_QUORUM' || cause === 'NO_ANSWER',
  );
  // Starting the local cluster does not bring back the orderers of other organizations.
  const local = status.orderers.filter(
    ({ name }) => session.cluster?.orderers.some((own) => own.name === name) ?? true,
  );
  const areAllUp = local.length > 0 && local.every(({ up }) => up);
  const start = isDown && !areAllUp && isLocal(input, terminal) ? [START_ADVICE] : [];
  return [...silent, ...notes.map(warningLine), ...start];
}

async function sample(session: StatusSession): Promise<ClusterStatus> {
  const { channel: only } = session.input;
  const status = await statusOf(session, only);
  const channels = status.channels.filter(({ channel }) => channel === (only ?? channel));
  const asAdministrator = administratorOf(session);
  const explained = await explainRemovedChannels(
    { ...status, channels },
    session.clusterDir,
    asAdministrator,
  );
  const diagnosed = await explainWrongKeys(explained, session, { asAdministrator });
  return addressOwners(diagnosed, session.clusterDir);
}

/** Omits the channel, because the second connection would repeat the warning about a re-created one. */
const administratorOf =
  (session: StatusSession): AsAdministrator =>
  (work) =>
    withAdministration({ ...session.input, channel: undefined }, session, work);

/** Redraws the view on a terminal. For other output, prints each update with a timestamp. */
async function watch(session: StatusSession): Promise<number> {
  const { terminal, signal } = session;
  const { json } = session.input;
  terminal.endWithReader(exitCodes.done);
  const catchingUp = new CatchUpTracker();
  try {
    for (;;) {
      const status = await unlessInterrupted(signal, sample(session));
      catchingUp.add(status, performance.now());
      const notes = json
        ? []
        : await unlessInterrupted(signal, silentOrdererNotes(session, status));
      const lines = [statusView(status, catchingUp), ...notes];
      const view = withTypedCommands(terminal, lines.join('\n'));
      if (json) terminal.print(JSON.stringify(status));
      else if (terminal.liveOutput) terminal.redraw(`${view}\n\nPress Ctrl-C to exit.`);
      else terminal.print(`${new Date().toISOString()}  ${view}\n`);
      await terminal.drain(signal);
      await sleep(REDRAW_INTERVAL_MS, undefined, { signal });
    }
  } catch (error) {
    if (signal.aborted) return exitCodes.interrupted;
    throw error;
  }
}

/** A channel of which there is any trace is having an outage, and is not a mistyped name. */
function isUnknownName(
  name: string,
  { orderers, channels: [status] }: ClusterStatus,
  connection: Connection,
): boolean {
  if (status?.channelId !== null || connection.channelIdOf(name) !== null) return false;
  return orderers.some(({ up }) => up) && status.problems.every((it) => it.code !== 'NO_CONSENT');
}

/** A channel that was created elsewhere has no file here, so any silent orderer may have it. */
async function explainUnknownName(
  channel: string,
  { orderers }: ClusterStatus,
  connection: Connection,
): Promise<Error> {
  const unseen = orderers.filter(({ up }) => !up).map(({ name }) => name);
  // An orderer without channels appears only in service discovery.
  const running = unseen.length === 0 ? [] : await discoverOrderers(connection, unseen);
  const silent = unseen.filter((name) => !running.includes(name)).join(', ');
  if (silent !== '' && !isRemovedHere(connection.clusterDir, channel)) {
    const message = `The state of ${channel} is unknown: no running orderer serves it, but ${silent} did not respond. Check the name, or start ${silent} and repeat the command.`;
    return cairnError('NO_ANSWER', { channel, message });
  }
  return cairnError('CHANNEL_NOT_FOUND', {
    message: `No orderer serves a channel named ${channel}: it does not exist, or all its members are down. Run "cairn status" to list the channels.`,
  });
}

const isOrdering = ({ leader, problems }: ChannelStatus): boolean =>
  leader !== null &&
  problems.every(({ code }) => code !== 'CHANNEL_ID_DIFFERS' && code !== 'TWO_HISTORIES');

const isElecting = ({ cause, up, quorum }: ChannelStatus): boolean =>
  cause === 'NO_LEADER' && up >= quorum;

/** Orderers move leadership at any time to balance their load, which must not fail a script. */
async function sampleAfterElections(session: StatusSession): Promise<ClusterStatus> {
  let status!: ClusterStatus;
  const look = async () => {
    status = await sample(session);
    return status.channels.some(isElecting) ? null : true;
  };
  await until(ELECTION_MS, look, { everyMs: REDRAW_INTERVAL_MS, signal: session.signal });
  return status;
}

async function showOnce(session: StatusSession): Promise<Result> {
  const { terminal, signal, client } = session;
  const { channel: only, json, postgres: address, schema } = session.input;
  let status = await sampleAfterElections(session);
  if (only !== undefined && isUnknownName(only, status, session)) {
    throw await explainUnknownName(only, status, session);
  }
  const tables =
    address === undefined
      ? null
      : await withDatabase({ address, schema }, (database) => tablesState(database, client));
  const catchingUp = new CatchUpTracker();
  // Take a second sample to measure the catch-up rate.
  if (!json && status.channels.some((channel) => membersCatchingUp(channel).length > 0)) {
    catchingUp.add(status, performance.now());
    await unlessInterrupted(signal, sleep(SAMPLE_INTERVAL_MS));
    status = await unlessInterrupted(signal, sampleAfterElections(session));
    catchingUp.add(status, performance.now());
  }
  const judged = status.channels.filter(
    (it) => only !== undefined || !isForeignStatus(session.clusterDir, it),
  );
  const hasChannels = status.channels.length > 0 || (await describeWithdrawn(session)).length > 0;
  const isLed = hasChannels && judged.every(isOrdering);
  const isHealthy = isLed && (tables === null || areTablesHealthy(tables));
  const exitCode = isHealthy ? exitCodes.done : exitCodes.unavailable;
  if (json) return { json: { ...status, ...(tables && { tables }) }, exitCode };
  const lines = [statusView(status, catchingUp), ...(tables ? ['', tablesView(tables)] : [])];
  lines.push(...(await localNotes(session, status)));
  return { text: withTypedCommands(terminal, lines.join('\n')), exitCode };
}

export const statusCommand = defineCommand({
  name: 'status',
  summary: 'Show leaders, terms, heights, lag and problems',
  examples: {
    'cairn status': 'show the status; the exit code is 4 if a channel has no leader, or two',
    'cairn status --watch': 'refresh continuously until Ctrl-C',
    'cairn status --postgres postgres://shop@127.0.0.1/shop':
      'also show the PostgreSQL tables; the exit code is 4 if rows are stuck',
    'cairn status -c mychannel --json': 'print one JSON object, or two per second with --watch',
  },
  handlesInterrupt: true,
  schema,
  modes: { '--watch': [], '--postgres': ['schema'], '': [] },
  run: (input, session) =>
    input.watch ? withConnection(input, session, watch) : withConnection(input, session, showOnce),
});
