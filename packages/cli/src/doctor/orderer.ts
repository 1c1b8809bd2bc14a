/**
 * One orderer on this machine: its files, data directory and listeners. Nothing is changed; if no
 * orderer uses the data, its lock is taken for a moment.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import { dirname } from 'node:path';
import {
  fetchReadiness,
  publicKeyOf,
  type Readiness,
  readGenesisConfig,
  readStore,
  tryBind,
} from '@cairn/cluster';
import {
  loadOrdererConfig,
  type OrdererConfig,
  type ReadinessCode,
  StartError,
} from '@cairn/orderer/settings';
import { freeBytesAt } from '@cairn/store/free-space';
import { CommandError, describeFailure, formatBytes, systemReason } from '@cairn/toolkit';
import { defaultSubjectPrefix } from '@cairn/transport';
import { z } from 'zod';
import { type Finding, finding, judge } from './finding.ts';

/** Without a configuration the orderer cannot start. */
export function examineOrdererFiles(path: string, environment: NodeJS.ProcessEnv) {
  try {
    const config = loadOrdererConfig(path, environment);
    const findings = [
      examinePrefix(path, config),
      examineKeys(config),
      ...config.channels.map((channel) => examineGenesis(config, channel)),
    ];
    return { config, findings };
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    const isKey = error.code.startsWith('SEED_');
    const remedy = isKey
      ? 'Give this process its own key files, readable only by its user; a lost signing key cannot be replaced.'
      : 'Correct the file or the variable; every key is listed in docs/reference/configuration.md.';
    const check = isKey ? 'keys' : 'configuration';
    return { config: null, findings: [finding(check, path, 'problem', error.message, remedy)] };
  }
}

/** Releases have taken any spelling, so another one may be meant. */
function examinePrefix(path: string, { name, prefix }: OrdererConfig): Finding {
  const isSlip = prefix !== defaultSubjectPrefix && prefix.toLowerCase() === defaultSubjectPrefix;
  return judge(
    'configuration',
    name,
    [
      isSlip,
      'warning',
      `Its subjects begin with "${prefix}", and NATS tells capitals apart: it does not hear orderers and clients that use "${defaultSubjectPrefix}".`,
      `Correct "prefix" in ${path}, unless all orderers and clients have it so.`,
    ],
    [true, 'ok', `${path} is complete.`],
  );
}

function examineKeys({ name, keys, nats }: OrdererConfig): Finding {
  const signing = publicKeyOf(keys.signingSeedFile);
  const { loginSeedFile: login } = keys;
  return judge(
    'keys',
    name,
    [
      login === undefined && nats.credentialsFile === undefined,
      'warning',
      'It logs in to NATS without a key, so any client of the NATS server can use the subjects of this orderer.',
      'Configure a login ("keys.loginSeedFile") and the permissions that "cairn init" writes.',
    ],
    [login === undefined, 'ok', `It signs as ${signing} and logs in with ${nats.credentialsFile}.`],
    [
      login !== undefined && publicKeyOf(login) === signing,
      'warning',
      'Login and signing key are the same: a broker can make the login key sign any bytes.',
      'Create another key for the login; the signing key is in block 0 and does not change.',
    ],
    [true, 'ok', `It signs as ${signing}; the login has its own key.`],
  );
}

/** Compares with block 0. Members added later are not in it, so a missing member is only a warning. */
function examineGenesis(
  { name, keys }: OrdererConfig,
  channel: OrdererConfig['channels'][number],
): Finding {
  const subject = `${name}, ${channel.name}`;
  const genesis = genesisIn(channel.genesis);
  if (typeof genesis === 'string') {
    return finding('genesis', subject, 'problem', genesis, 'Copy the original genesis file again.');
  }
  const member = genesis.members.find((each) => each.name === name);
  const own = publicKeyOf(keys.signingSeedFile);
  return judge(
    'genesis',
    subject,
    [
      genesis.channel !== channel.name,
      'problem',
      `${channel.genesis} is block 0 of ${genesis.channel}, not of ${channel.name}.`,
      'Correct the name or the file; a genesis file is named after its channel.',
    ],
    [
      member === undefined,
      'warning',
      `${name} is not a member in block 0 of ${channel.name}.`,
      'If it was not added later, remove the channel from its configuration.',
    ],
    [
      member?.key !== own,
      'problem',
      `${name} signs as ${own}, but block 0 of ${channel.name} has the key ${member?.key}: the other members reject its messages.`,
      'Use the signing key of this name, or the genesis file that contains this key.',
    ],
    [true, 'ok', `Block 0 contains it as ${member?.role} with this key.`],
  );
}

/** The configuration in the genesis file, or a sentence about what is wrong with the file. */
export function genesisIn(path: string): ReturnType<typeof readGenesisConfig> | string {
  try {
    return readGenesisConfig(path);
  } catch (error) {
    if (error instanceof CommandError) return error.message;
    throw error;
  }
}

export async function examineData(
  { name: orderer, directory }: Pick<OrdererConfig, 'name' | 'directory'>,
  expected: readonly string[],
): Promise<Finding[]> {
  const present = existing(directory);
  const reason = unwritable(present);
  const space = judgeSpace(orderer, present, freeBytesAt(present));
  if (reason !== null) {
    const isThere = present === directory;
    const message = isThere
      ? `${directory} cannot be written: ${reason}.`
      : `${directory} cannot be created: ${reason} in ${present}.`;
    const remedy = isThere
      ? 'Change the owner of the directory and its files to the user that runs the orderer.'
      : 'Create it, owned by the user that runs the orderer.';
    return [finding('data', orderer, 'problem', message, remedy), space];
  }
  try {
    const held = await readStore(directory, (store) => store.channels().map(({ name }) => name));
    const missing = expected.filter((channel) => !held?.includes(channel));
    const content = judge(
      'data',
      orderer,
      [
        missing.length > 0,
        'problem',
        `${directory} does not hold ${missing.join(', ')}: this orderer has lost its data, or the volume is not mounted.`,
        'Mount its volume. If the data is gone for good, start the orderer: it receives the blocks from the other members if a majority of the voters has its data.',
      ],
      [present !== directory, 'ok', `${directory} will be created at the first start.`],
      [!held?.length, 'ok', `${directory} holds no channel: "cairn channel create" creates one.`],
      [true, 'ok', `${directory} holds ${held?.join(', ')}; no orderer runs on it.`],
    );
    return [content, space];
  } catch (error) {
    const { code, message } = describeFailure(error);
    const remedy =
      code === 'STORE_TOO_NEW'
        ? 'Start the newer version of Cairn that wrote it.'
        : 'Keep a copy of the directory, check the disk, and see "Troubleshooting" in docs/operations/operate.md.';
    const isUsed = code === 'DATA_DIRECTORY_IN_USE';
    const fault = judge(
      'data',
      orderer,
      [isUsed, 'ok', `${directory} is in use by a running orderer.`],
      [true, 'problem', message, remedy],
    );
    return [fault, space];
  }
}

const existing = (directory: string): string =>
  existsSync(directory) ? directory : existing(dirname(directory));

function unwritable(directory: string): string | null {
  try {
    accessSync(directory, constants.R_OK | constants.W_OK | constants.X_OK);
    return null;
  } catch (error) {
    return systemReason(error);
  }
}

const FREE_BYTES_NEEDED = 256 * 1024 ** 2;
const FREE_BYTES_WANTED = 2 * 1024 ** 3;

export function judgeSpace(orderer: string, directory: string, freeBytes: number): Finding {
  const free = `${formatBytes(freeBytes)} are free at ${directory}`;
  return judge(
    'disk',
    orderer,
    [
      freeBytes < FREE_BYTES_NEEDED,
      'problem',
      `Only ${free}: below its reserve the orderer takes no transactions.`,
      'Free space or enlarge the disk: the orderer resumes by itself.',
    ],
    [
      freeBytes < FREE_BYTES_WANTED,
      'warning',
      `Only ${free}.`,
      'Free space before it runs out, or let old blocks leave the disk: see docs/operations/archive.md.',
    ],
    [true, 'ok', `${free}.`],
  );
}

const REQUEST_TIMEOUT_MS = 2_000;

const versionSchema = z.object({ name: z.string() });

/** What `/readyz` says if the orderer runs; if not, whether its ports are free. */
export async function examineListeners(config: OrdererConfig): Promise<Finding[]> {
  const { name, http, operations } = config;
  const base = `http://${hostToAsk(operations.host)}:${operations.port}`;
  const version = await answerOf(`${base}/version`).then((response) =>
    response?.json().catch(() => null),
  );
  const isRunning = versionSchema.safeParse(version).data?.name === name;
  const readiness = isRunning ? await fetchReadiness(base) : null;
  if (readiness !== null) {
    return [...judgeReadiness(name, readiness), ...(await examineAccess(config))];
  }
  const ports = Object.entries({ http, operations });
  return await Promise.all(ports.map(([setting, place]) => examinePort(name, setting, place)));
}

const answerOf = (url: string): Promise<Response | null> =>
  fetch(url, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) }).catch(() => null);

/** Whether other machines may use the REST API without a token. */
export async function examineAccess({
  name,
  http: { host, port },
}: Pick<OrdererConfig, 'name' | 'http'>): Promise<Finding[]> {
  if (/^(127\..*|::1|localhost)$/.test(host)) return [];
  const answer = await answerOf(`http://${hostToAsk(host)}:${port}/v1/channels`);
  if (!answer?.ok) return [];
  const message = `The REST API listens on ${host} and needs no token, so every machine that reaches port ${port} can submit.`;
  const remedy =
    'Create a user with "cairn user add NAME --http", or set "http.host" to 127.0.0.1.';
  return [finding('access', name, 'warning', message, remedy)];
}

/** The address for requests to a listener: loopback if it listens on all addresses. */
function hostToAsk(host: string): string {
  if (host === '0.0.0.0') return '127.0.0.1';
  return host.includes(':') ? (host === '::' ? '[::1]' : `[${host}]`) : host;
}

const remedies: Readonly<Record<ReadinessCode, string>> = {
  STOPPING: 'Wait until it has exited, then start it.',
  DISCONNECTED: 'See the findings about NATS; the orderer reconnects by itself.',
  NOT_FOUNDED:
    'Wait a few seconds if the channel has a leader, which sends it. Otherwise see the findings about the channel.',
  DISK_FULL: 'Free some space on its disk, or enlarge it: it goes on by itself.',
  NOT_OPEN: 'Wait a moment; if it persists, read the end of its log.',
  CHANNEL_FAILED: 'Keep its "evidence" directory and compare the members with "cairn verify".',
  CHANNEL_FORKED:
    'Keep its data directory, and read CairnChannelForked in docs/operations/alerts.md.',
  NO_LEADER: 'See the findings about the channel.',
  CATCHING_UP: 'Wait: it catches up by itself.',
};

/** An orderer of another release may name a code that is unknown here. */
const remedyOf = (code = ''): string =>
  remedies[code as ReadinessCode] ?? 'Read the end of its log.';

/** The findings about a channel say why it has no leader: here that would be a symptom before its cause. */
function judgeReadiness(name: string, { ready, channels, ...own }: Readiness): Finding[] {
  if (ready) return [finding('readiness', name, 'ok', 'It runs and is ready.')];
  if (own.problem != null) {
    return [finding('readiness', name, 'warning', own.problem, remedyOf(own.code))];
  }
  const found = channels.flatMap(({ channel, problem, code = '' }) => {
    if (problem === null || code === 'NO_LEADER') return [];
    const state = code === 'CATCHING_UP' ? 'warning' : 'problem';
    return [finding('readiness', `${name}, ${channel}`, state, problem, remedyOf(code))];
  });
  const waits = finding('readiness', name, 'ok', 'It runs, and waits for a leader.');
  return found.length > 0 ? found : [waits];
}

async function examinePort(
  name: string,
  setting: string,
  { host, port }: OrdererConfig['operations'],
): Promise<Finding> {
  const bound = await tryBind(port, host);
  return judge(
    'ports',
    `${name}, ${setting}`,
    [port === 0, 'ok', 'Any free port is used.'],
    [typeof bound === 'number', 'ok', `Port ${port} is free; the orderer does not run here.`],
    [
      typeof bound !== 'number' && bound.code === 'EADDRINUSE',
      'problem',
      `Port ${port} on ${host} is in use by another process.`,
      `Stop that process, or set another "${setting}.port".`,
    ],
    [
      true,
      'problem',
      `Nothing can listen on ${host}:${port}: ${systemReason(bound)}.`,
      `Correct "${setting}.host" and "${setting}.port".`,
    ],
  );
}
