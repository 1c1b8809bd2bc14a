/** `cairn deploy`: rolls out the cluster directory, and creates its new channels. */
import { existsSync } from 'node:fs';
import { discoverChannels } from '@cairn/client/administration';
import { parseJson } from '@cairn/transport';
import { planChannels } from '../channels/create.ts';
import { readAllChannelStates } from '../channels/inventory.ts';
import { hasChannelFiles } from '../directory/channel-file.ts';
import { requireClusterFile, writeClusterFile } from '../directory/cluster-file.ts';
import { knownChannels } from '../directory/genesis.ts';
import { withFileLock } from '../directory/lock.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { createPlannedChannels, describeCreation } from '../lifecycle/create-channels.ts';
import { currentDefinitions } from '../lifecycle/init.ts';
import { findUnlistedServers } from './former-hosts.ts';
import { configPathOf, type MachineTarget } from './layout.ts';
import { requireOfflineDirectory, storeOfflineSeeds } from './offline-seeds.ts';
import { REMOTE_CLI } from './package.ts';
import { describePlan } from './plan.ts';
import { type DeployContext, waitForVotes } from './quorum.ts';
import { Rollout, type RolloutOptions, targetsOf } from './rollout.ts';
import { findMissingPartnerRoutes } from './routes.ts';
import { quote, runScript } from './ssh.ts';

export interface DeployOptions extends RolloutOptions {
  readonly dryRun?: boolean;
  readonly offlineDir?: string | undefined;
  /** Called after planning, before the first change. */
  readonly onPlanned?: () => void;
}

export interface DeployReport {
  /** The changes of each reachable machine. After a failure, some have not been made. */
  readonly machines: readonly { name: string; host: string; changes: readonly string[] }[];
  /** The channels that were created, or that would be. */
  readonly channels: readonly string[];
  readonly offlineSeeds: readonly string[];
  readonly failure: Error | null;
}

export async function deploy(
  options: DeployOptions,
  context: DeployContext,
): Promise<DeployReport> {
  const { clusterDir, observer } = context;
  const { dryRun, offlineDir } = options;
  if (offlineDir !== undefined) requireOfflineDirectory(offlineDir, clusterDir);
  const known = knownChannels(clusterDir);
  const defined = definedChannels(clusterDir);
  const rollout = await Rollout.plan(options, context);
  for (const warning of describeLooseEnds(clusterDir)) observer.onWarning(warning);
  const machines = rollout.plans.map((plan) => {
    const { name, host } = plan.target;
    return { name, host, changes: describePlan(plan) };
  });
  const report = { machines, channels: [], offlineSeeds: [] };
  if (dryRun) {
    for (const { warnings } of rollout.plans) for (const each of warnings) observer.onWarning(each);
    const channels = defined.filter((channel) => !known.includes(channel));
    return { ...report, channels, failure: rollout.failure };
  }
  options.onPlanned?.();
  await withFileLock(clusterDir, () => forgetUncreatedChannels(clusterDir, defined));
  await rollout.prepare();
  await rollout.start();
  await rollout.restart();
  await rollout.confirm();
  if (rollout.failure !== null) return { ...report, failure: rollout.failure };
  // Only the other organizations can complete these routes, so the remaining work does not wait.
  const unrouted = await findMissingPartnerRoutes(rollout.servers, context);
  const channels = defined.length === 0 ? [] : await createChannels(defined, context);
  // The checks that follow would otherwise report an election or a catch-up as a problem.
  const started = rollout.plans.filter(
    (it) => unrouted === null && (channels.length > 0 || it.starts.includes('orderer')),
  );
  for (const { target } of started.filter((it) => it.target.hasOrderer))
    await waitForVotes(target, context);
  const offlineSeeds = offlineDir === undefined ? [] : await storeOfflineSeeds(offlineDir, context);
  const failure = unrouted ?? (await findUnlistedServers(rollout.plans, clusterDir));
  return { machines, channels, offlineSeeds, failure };
}

/** Other commands would wait for a channel whose definition was deleted before its creation. */
function forgetUncreatedChannels(clusterDir: ClusterDirectory, defined: readonly string[]): void {
  const cluster = requireClusterFile(clusterDir);
  const existing = new Set([...knownChannels(clusterDir), ...defined]);
  const channels = cluster.channels.filter((channel) => existing.has(channel));
  if (channels.length < cluster.channels.length)
    writeClusterFile(clusterDir, { ...cluster, channels });
}

/** Organizations create their channels together, with `cairn channel join`. */
function definedChannels(clusterDir: ClusterDirectory): string[] {
  const { channelsDirectory } = clusterDir;
  if (organizationOf(clusterDir) !== null || !hasChannelFiles(channelsDirectory)) return [];
  return currentDefinitions(clusterDir, channelsDirectory).map(({ channel }) => channel);
}

function describeLooseEnds(clusterDir: ClusterDirectory): string[] {
  const targets = targetsOf(clusterDir);
  const warnings = requireClusterFile(clusterDir).orderers.flatMap(({ name }) => {
    if (!targets.some((target) => target.name === name))
      return `${name} has no machine. Assign one with "cairn orderer add ${name} --machine HOST".`;
    const seed = clusterDir.signingSeed(name);
    if (!existsSync(seed)) return [];
    return `${seed} can sign for ${name}. Once its machine runs, move that file offline or destroy it.`;
  });
  if (targets.some(({ runsNats }) => runsNats)) return warnings;
  return [
    ...warnings,
    `No machine runs NATS, so copy ${clusterDir.natsUsers} to your own servers.`,
  ];
}

/** Creates the defined channels that no orderer serves. A removed channel is never brought back. */
function createChannels(
  defined: readonly string[],
  { clusterDir, observer, asAdministrator }: DeployContext,
): Promise<string[]> {
  return asAdministrator(async (connection) => {
    const orderers = requireClusterFile(clusterDir).orderers.map(({ name }) => name);
    const running = await discoverChannels(connection, orderers);
    const missing = defined.filter((channel) => !running.includes(channel));
    if (missing.length === 0) return [];
    const plans = await planChannels({ file: clusterDir.channelsDirectory }, connection, observer);
    const wanted = plans.filter(({ channel }) => missing.includes(channel));
    const options = { skipRemoved: true };
    const { reports, failure } = await createPlannedChannels(wanted, options, connection, () => {});
    const created = [...reports].flatMap(([{ channel }, report]) => {
      if (report.outcome === 'skipped' || report.outcome === 'existed') return [];
      observer.onProgress(describeCreation(report));
      return channel;
    });
    if (failure !== undefined) throw failure;
    // This waits for the first leaders.
    if (created.length > 0) await readAllChannelStates(connection);
    return created;
  });
}

/** Runs `cairn doctor --config` on an orderer's machine. Returns its JSON, which is not validated. */
export async function examineMachine(target: MachineTarget, signal: AbortSignal): Promise<unknown> {
  const config = quote(configPathOf(target.name));
  const doctor = `findings=$(${REMOTE_CLI} doctor --json --config ${config} 2>/dev/null)`;
  // An orderer is disconnected for a moment when it returns to its machine's restarted NATS server.
  const script = `${doctor} || { sleep 2; ${doctor}; } || true
echo "$findings" | report doctor`;
  return parseJson((await runScript(target, script, { signal }))('doctor'));
}
