/**
 * Runs the `cairn doctor` checks in order. A check is skipped if one of its prerequisites failed,
 * because it would only report the same cause again.
 */
import { existsSync } from 'node:fs';
import { discoverChannels, discoverOrderers } from '@cairn/client/administration';
import { isSameServer, START_ADVICE } from '@cairn/client/internal';
import {
  type AsAdministrator,
  type ClusterDirectory,
  type ClusterFile,
  consoleName,
  hasMachines,
  isWithdrawnHere,
  knownChannels,
  listingOf,
  type OrdererSetup,
  readClusterFile,
  runningProcess,
  setupInCluster,
  setupOfFile,
  unfinishedRotations,
} from '@cairn/cluster';
import type { OrdererConfig } from '@cairn/daemon/config';
import { CairnError, inboxPrefixOf, withoutSecrets } from '@cairn/transport';
import type { CommandSession, Session } from '../framework/command.ts';
import {
  type ConnectionInput,
  targetOf,
  withAdministration,
  withConnection,
} from '../framework/connection.ts';
import { isLocal as isLocalCluster } from '../framework/deployment.ts';
import { probeArchives } from './archives.ts';
import { examineCluster } from './cluster.ts';
import { type Finding, finding, isProblem } from './finding.ts';
import {
  examineMembership,
  expectedChannels,
  findNewestSettings,
  querySettings,
  type SettingsByChannel,
} from './membership.ts';
import {
  checkRoutes,
  examineLogin,
  examineNatsServer,
  examineOwnExpiry,
  type Greeting,
  loginRemedy,
} from './nats.ts';
import { findFormerServers, findIsolatedServers } from './nats-cluster.ts';
import { examineData, examineListeners, examineOrdererFiles, examineTokens } from './orderer.ts';
import { examineOrganizationFiles, examinePartners } from './organization.ts';
import { examineNatsProgram, examineNode } from './programs.ts';
import { examineReadAhead } from './read-ahead.ts';
import { examineReplacements } from './replacements.ts';
import { examineDefinitions, examineStartup } from './startup.ts';
import type { KeySources } from './wrong-keys.ts';

export interface DoctorInput extends ConnectionInput {
  readonly config?: string | undefined;
}

/** Yields findings in groups, so that the user sees progress. */
export async function* examine(
  given: DoctorInput,
  session: CommandSession,
): AsyncGenerator<readonly Finding[]> {
  const { clusterDir } = session;
  const input = withMachineAddresses(given, session);
  const cluster = readClusterFile(clusterDir);
  const setups = setupsOf(input, session, cluster);
  const isLocal =
    input.config === undefined && setups.length > 0 && isLocalCluster(input, session.terminal);
  yield [examineNode()];
  if (isLocal) yield [examineNatsProgram(process.env, clusterDir)];
  if (setups.length === 0 && input.server === undefined && input.context === undefined) {
    const remedy =
      'Create one with "cairn up", select another with --dir, or check a single orderer with --config.';
    const text = 'There is no cluster here.';
    yield [finding('cluster', clusterDir.directory, 'problem', text, remedy)];
    return;
  }
  const orderers = setups.map(examineSetup);
  const configs = orderers.flatMap(({ config }) => config ?? []);
  const isUsable = setups.length === 0 || configs.length > 0;
  const servers = isUsable ? await examineServers(input, session, configs, isLocal) : [];
  yield servers;
  if (input.config === undefined)
    yield [
      ...examineOrganizationFiles(clusterDir),
      ...rotationFindings(clusterDir),
      ...examineReplacements(clusterDir),
    ];
  if (isLocal && cluster !== null) yield examineDefinitions(clusterDir, cluster);
  for (const { findings } of orderers) yield findings;
  if (!isUsable) return;
  const greetings = servers.filter(({ check }) => check === 'nats');
  const hasNats = greetings.length === 0 || !greetings.every(isProblem);
  const running: string[] = [];
  const settings = await findSettings(input, session, configs, hasNats);
  for (const config of configs) {
    const data = await examineData(config, expectedChannels(config, settings));
    yield data.findings;
    yield examineReadAhead(config.name, config.directory);
    yield await examineTokens(config.name, config.http.usersFile);
    const listeners = await examineListeners(
      config,
      (channel) => isWithdrawnHere(clusterDir, channel),
      data.isInUse,
    );
    const isRunning = listeners.some(({ check }) => check === 'readiness');
    yield examineMembership(config, settings, isRunning);
    if (isRunning) running.push(config.name);
    if (isLocal) yield localFindings(clusterDir, config.name, { isRunning, hasNats });
    const isSilent = isLocal && !isRunning && runningProcess(clusterDir, config.name) !== null;
    // A local orderer that is running but not responding has just been reported, so the findings
    // about its ports are omitted. While NATS is down, no orderer can be ready,
    // so readiness is reported once below instead of for each orderer.
    if (!isSilent) yield listeners.filter(({ check }) => hasNats || check !== 'readiness');
  }
  if (hasNats) {
    if (isLocal && running.length > 0) yield consoleFindings(clusterDir, cluster);
    yield* examineLogins(input, session, configs, channelsOf(cluster, configs));
  } else if (running.length > 0) {
    const verb = running.length === 1 ? 'is' : 'are';
    const message = `${running.join(', ')} ${verb} running without NATS, so no channel can order transactions until NATS is back.`;
    const remedy = 'The orderers reconnect automatically once NATS is available.';
    yield [finding('readiness', 'orderers', 'warning', message, remedy)];
  }
}

/** The checks of the NATS servers need the addresses that a connection would find by itself. */
function withMachineAddresses(input: DoctorInput, session: CommandSession): DoctorInput {
  const isDeployment = input.config === undefined && hasMachines(session.clusterDir);
  if (!isDeployment || input.context !== undefined) return input;
  const { servers, tls } = targetOf(input, session);
  return { ...input, server: servers.join(','), tlsCaFile: tls?.caFile };
}

const rotationFindings = (clusterDir: ClusterDirectory): Finding[] =>
  unfinishedRotations(clusterDir).flatMap(({ names, command }) =>
    names.map((name) => {
      const text = existsSync(clusterDir.rotation(name))
        ? 'Its signing key is being replaced. Its channels run without it until the rotation completes.'
        : 'Its signing key has not been replaced yet. After a key theft, the keys of all orderers must be replaced.';
      return finding('keys', name, 'warning', text, `Repeat "${command}".`);
    }),
  );

/** Returns findings about an orderer that come from the local cluster directory. */
function localFindings(
  clusterDir: ClusterDirectory,
  name: string,
  { isRunning, hasNats }: { readonly isRunning: boolean; readonly hasNats: boolean },
): Finding[] {
  const found: Finding[] = [];
  const own = runningProcess(clusterDir, name);
  if (own !== null && !isRunning) {
    const text =
      'Its process is running but not responding. It may be starting, paused or overloaded.';
    const remedy = `Wait a moment. If it is paused, run "kill -CONT ${own.pid}". If it is hung, run "cairn orderer kill ${name}", then "cairn orderer start ${name}".`;
    found.push(finding('readiness', name, 'problem', text, remedy));
  } else if (!isRunning && hasNats) {
    // Report the stopped orderer here, because no other check covers an orderer that is in no
    // channel.
    const text = 'The cluster is up, but this orderer is not running.';
    const remedy = `Start it with "cairn orderer start ${name}".`;
    found.push(finding('readiness', name, 'warning', text, remedy));
  }
  return found;
}

function consoleFindings(clusterDir: ClusterDirectory, cluster: ClusterFile | null): Finding[] {
  const url = cluster?.console ?? null;
  if (url === null || runningProcess(clusterDir, consoleName) !== null) return [];
  const text = 'The cluster is up, but the web console is not running.';
  return [finding('console', url, 'warning', text, 'Start it with "cairn up".')];
}

function examineSetup({ configFile, environment, unit }: OrdererSetup) {
  const { config, findings } = examineOrdererFiles(configFile, environment);
  const obstacles = config === null ? [] : examineStartup(config, unit);
  return { config, findings: [...findings, ...obstacles] };
}

function setupsOf(
  { config, server, context }: DoctorInput,
  { clusterDir, terminal }: CommandSession,
  cluster: ClusterFile | null,
): OrdererSetup[] {
  if (config !== undefined) return [setupOfFile(config, terminal.environment)];
  if (cluster === null || context !== undefined) return [];
  // `server` can come from an environment variable and still refer to the local cluster.
  const isElsewhere = server?.split(',').some((each) => !isSameServer(each, cluster.nats));
  return isElsewhere ? [] : cluster.orderers.map(({ name }) => setupInCluster(clusterDir, name));
}

const isOfCluster = (cluster: ClusterFile | null, { directory }: OrdererConfig): boolean =>
  cluster?.orderers.some(({ data }) => data === directory) === true;

/** Finds the settings of the orderers' configured channels, and of the locally created channels. */
async function findSettings(
  input: DoctorInput,
  session: CommandSession,
  configs: readonly OrdererConfig[],
  hasNats: boolean,
): Promise<SettingsByChannel> {
  const { clusterDir } = session;
  const cluster = readClusterFile(clusterDir);
  const created = configs.some((each) => isOfCluster(cluster, each))
    ? knownChannels(clusterDir)
    : [];
  const pinned = configs.flatMap(({ channels }) => channels.map(({ name }) => name));
  const channels = [...new Set([...created, ...pinned])];
  const query = () =>
    withConnection(clientInputOf(input, configs), session, (open) => querySettings(open, channels));
  // The check of the client's login reports a failure to connect.
  const queried = hasNats && channels.length > 0 ? await query().catch(() => []) : [];
  const newest = await findNewestSettings(
    queried,
    configs,
    created.map((name) => clusterDir.genesis(name)),
  );
  // A stopped orderer may still hold a channel that was deleted everywhere else.
  return new Map([...newest].filter(([name]) => channels.includes(name)));
}

function channelsOf(cluster: ClusterFile | null, configs: readonly OrdererConfig[]): string[] {
  const names = configs.flatMap((config) => [
    ...config.channels.map(({ name }) => name),
    ...(isOfCluster(cluster, config) ? cluster!.channels : []),
  ]);
  return [...new Set(names)].sort();
}

async function examineServers(
  input: DoctorInput,
  session: CommandSession,
  configs: readonly OrdererConfig[],
  isLocal: boolean,
): Promise<Finding[]> {
  const given = input.server?.split(',').map((server) => server.trim()) ?? [];
  const servers = [...new Set([...configs.flatMap(({ nats }) => nats.servers), ...given])];
  const remedy = isLocal
    ? START_ADVICE
    : 'Start the NATS server, or fix the address ("nats.servers", --server or CAIRN_NATS_URL).';
  const { tlsCaFile: caFile, tlsCertFile: certFile, tlsKeyFile: keyFile } = input;
  const handshakeFirst = input.tlsHandshakeFirst;
  const tls = { caFile, certFile, keyFile, handshakeFirst, ...configs[0]?.nats.tls };
  const greetings = new Map<string, Greeting>();
  const found = await Promise.all(
    servers.map((server) => examineNatsServer(server, remedy, tls, greetings)),
  );
  const isolated = await findIsolatedServers(greetings, (address, expected) => {
    const server = servers.find((each) => withoutSecrets(each) === address);
    return withConnection({ ...clientInputOf(input, configs), server }, session, (connection) =>
      discoverOrderers(connection, expected),
    );
  });
  const former =
    input.config === undefined ? await findFormerServers(greetings, session.clusterDir) : [];
  const routes = [...isolated, ...checkRoutes(greetings), ...former];
  return [...found.flat(), ...routes, ...configs.flatMap(examineOwnExpiry)];
}

async function* examineLogins(
  input: DoctorInput,
  session: Session,
  configs: readonly OrdererConfig[],
  known: readonly string[],
): AsyncGenerator<readonly Finding[]> {
  for (const config of configs) yield await examineLogin(config, known, session.signal);
  const orderers = configs.map(({ name }) => name);
  const archives = await Promise.all(configs.map(probeArchives));
  yield archives.flatMap(({ findings }) => findings);
  try {
    yield await withConnection(clientInputOf(input, configs), session, async (connection) => {
      const isOneOrderer = input.config !== undefined;
      const listed = isOneOrderer ? [] : listingOf(connection).channels;
      const channels =
        known.length > 0
          ? known
          : [...new Set([...listed, ...(await discoverChannels(connection))])].sort();
      const asAdministrator: AsAdministrator = (work) => withAdministration(input, session, work);
      const partners = isOneOrderer ? [] : await examinePartners(connection, asAdministrator);
      const keySources: KeySources = isOneOrderer ? { configs } : { configs, asAdministrator };
      const found = await examineCluster(connection, { channels, orderers }, archives, keySources);
      return [...partners, ...found];
    });
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    const key = 'Use a key that the server accepts: --nkey, --creds or --context.';
    yield [finding('login', 'client', 'problem', error.message, loginRemedy(error, key))];
  }
}

/**
 * With --config, logs in with the orderer's own key, which is allowed to send client requests. An
 * operator who checks a single orderer may have no other key.
 */
const clientInputOf = (input: DoctorInput, configs: readonly OrdererConfig[]): DoctorInput =>
  input.config === undefined ? input : asOrderer(input, configs[0]!);

const asOrderer = (input: DoctorInput, { name, nats, keys }: OrdererConfig): DoctorInput => ({
  ...input,
  server: nats.servers.join(','),
  // Replace the entire login, because the shell may have exported parts of another one.
  ...((nats.credentialsFile ?? keys.loginSeedFile) !== undefined && {
    creds: nats.credentialsFile,
    nkey: keys.loginSeedFile,
    inboxPrefix: inboxPrefixOf(name),
  }),
  tlsCaFile: nats.tls?.caFile ?? input.tlsCaFile,
  tlsCertFile: nats.tls?.certFile ?? input.tlsCertFile,
  tlsKeyFile: nats.tls?.keyFile ?? input.tlsKeyFile,
  tlsHandshakeFirst: nats.tls?.handshakeFirst ?? input.tlsHandshakeFirst,
  user: name,
});
