/**
 * `cairn witness`: cosigns channel checkpoints from outside the cluster, after verifying that each
 * is consistent with the previous one. With `--policy`, it also collects the cosignatures of outside
 * witnesses. Runs until SIGTERM or Ctrl-C.
 *
 * A fork, a missing leader or another problem does not stop the witness. It reports the problem once,
 * keeps serving the last checkpoint that it signed, and returns 503 from `/healthz`.
 */
import { existsSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { parseState, trustFromGenesis } from '@cairn/client/internal';
import { fetchFromLog, LightClient } from '@cairn/client/verification';
import { equalBytes, formatNote, LedgerError, parseOrigin } from '@cairn/ledger';
import { nodeCrypto, withoutSpaces } from '@cairn/platform';
import {
  describeFailure,
  formatCount,
  type Problem,
  pause,
  RECHECK_INTERVAL_MS,
  readTextOrFail,
  untilInterrupted,
  usageError,
  WaitState,
} from '@cairn/toolkit';
import {
  boundedGet,
  Collector,
  checkpointPath,
  createKeyFile,
  fetchFromAny,
  type HttpResponse,
  leaderFromAny,
  openWitnessKey,
  readKeyFile,
  readLogKey,
  registrationOf,
  serveWitness,
  WitnessedChannel,
} from '@cairn/witness';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../../framework/command.ts';
import { type ConnectedSession, withConnection } from '../../framework/connection.ts';
import {
  connectionOptionNames,
  connectionOptions,
  httpAddress,
  list,
  option,
  outputDirectory,
  text,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { readGenesis, readPolicy, readStateFile, withStateFileName } from '../../given-file.ts';
import { urlOf } from '../../terminal/present.ts';

const environmentVariable = (name: string) => ({ variables: [`CAIRN_WITNESS_${name}`] });

const schema = z.object({
  genesis: option(list, 'Genesis block file of the channel; separate several with commas', {
    ...environmentVariable('GENESIS'),
    valueName: 'FILES',
  }),
  from: option(
    list.pipe(z.array(httpAddress)).optional(),
    'Comma-separated orderer or gateway URLs to read from, such as http://127.0.0.1:8081; default: use NATS',
    { ...environmentVariable('FROM'), valueName: 'URLS' },
  ),
  tokenFile: text(
    'File with the token for --from, if the REST API requires one',
    environmentVariable('TOKEN_FILE'),
  ),
  data: option(
    outputDirectory.default('./witness'),
    'Directory for the witness key and signed checkpoints; set this for a service, because a relative path depends on the working directory',
    { ...environmentVariable('DATA'), valueName: 'DIR' },
  ),
  name: option(
    z.string().min(1).max(200).optional(),
    'Witness name used in signatures, fixed at the first start; default: the host name',
    environmentVariable('NAME'),
  ),
  state: option(
    list.optional(),
    'Comma-separated trusted state files from "cairn channel info --state"; needed at the first start if the voters have changed',
    { valueName: 'FILES' },
  ),
  checkpoint: text(
    'Start from this checkpoint, vouched for by an administrator, instead of --state',
    { excludes: 'state', valueName: 'FILE' },
  ),
  logKey: text(
    'File with the key under which outside witnesses know the channel; keep it outside --data, and back it up',
    { ...environmentVariable('LOG_KEY'), valueName: 'FILE' },
  ),
  policy: option(
    list.optional(),
    'Collect cosignatures from the outside witnesses in this policy file; list one file for each --genesis, in the same order',
    { ...environmentVariable('POLICY'), valueName: 'FILES' },
  ),
  registration: toggle(
    'Create --log-key if it is missing, print the details that outside witnesses need, and exit',
  ),
  host: option(
    z.string().min(1).default('127.0.0.1'),
    'Address to listen on',
    environmentVariable('HOST'),
  ),
  port: option(
    wholeNumber(0, 65_535).default(8070),
    'Port to listen on; 0 picks a free port',
    environmentVariable('PORT'),
  ),
  intervalMs: option(
    wholeNumber(100, 3_600_000).default(10_000),
    'Interval between polls of a channel',
    environmentVariable('INTERVAL_MS'),
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/**
 * Where a light client starts: a saved state, a checkpoint, or the genesis block if both are null.
 */
interface TrustAnchor {
  readonly state: string | null;
  readonly checkpoint: string | null;
}

type GivenGenesis = ReturnType<typeof readGenesis>;

/** Reads channels over NATS or HTTP. */
interface ChannelSource {
  openLight(genesis: GivenGenesis, anchor: TrustAnchor): LightClient | Promise<LightClient>;
  /** Reports the outages that `openLight` cannot see. */
  watch(genesis: GivenGenesis, waits: WaitState): void;
}

/** A lost quorum is noticed this soon, unless the operator has chosen to poll less often. */
const leaderIntervalMs = ({ intervalMs }: Input): number => Math.max(intervalMs, 5_000);

function createNatsSource({ client, bus, input }: ConnectedSession<Input>): ChannelSource {
  const open = ({ bytes: genesis, channel, channelId }: GivenGenesis) =>
    client.channel(channel, { genesis, channelId });
  return {
    openLight: (genesis, anchor) => open(genesis).light(anchor),
    watch: (genesis, waits) => {
      waits.watchConnection(bus);
      waits.watchLeader(open(genesis), leaderIntervalMs(input));
    },
  };
}

function createHttpSource(input: Input): ChannelSource {
  const { from = [], tokenFile, timeoutMs } = input;
  let token = tokenFile && withoutSpaces(readTextOrFail(tokenFile));
  const get = (url: string): Promise<Response> => {
    // Reread the token file, because a witness usually runs for longer than a token is valid. The
    // file can be briefly missing while it is replaced.
    if (tokenFile && existsSync(tokenFile)) token = withoutSpaces(readTextOrFail(tokenFile));
    return boundedGet(url, timeoutMs, { ...(token && { Authorization: `Bearer ${token}` }) });
  };
  const urlsOf = (channel: string): string[] =>
    from.map((url) => `${url.replace(/\/+$/, '').replace(/\/v1$/, '')}/v1/channels/${channel}`);
  return {
    openLight: ({ bytes, channel, channelId }, anchor) => {
      const logs = urlsOf(channel).map((url) => fetchFromLog(`${url}/log/${channelId}`, get));
      const fetch = fetchFromAny(logs);
      return new LightClient({ ...anchor, genesis: bytes, fetch, crypto: nodeCrypto });
    },
    watch: ({ channel }, waits) =>
      waits.watchLeader(leaderFromAny(channel, urlsOf(channel), get), leaderIntervalMs(input)),
  };
}

/** Returns the trust anchors given for the witness's first start, keyed by channel id. */
function readTrustAnchors(
  { state = [], checkpoint }: Input,
  all: readonly GivenGenesis[],
): ReadonlyMap<string, TrustAnchor> {
  const anchors = new Map<string, TrustAnchor>();
  for (const file of state) {
    const text = readStateFile(file) ?? '';
    const owner = all.find(({ channelId }) => text.includes(channelId));
    if (owner === undefined)
      throw usageError(`${file} does not belong to any channel in --genesis.`);
    anchors.set(owner.channelId, { state: text, checkpoint: null });
  }
  if (checkpoint === undefined) return anchors;
  if (all.length > 1) throw usageError('--checkpoint requires a single --genesis.');
  const text = readTextOrFail(checkpoint);
  // Earlier releases had no --state, so --checkpoint also accepts a state file.
  const isState = text.trimStart().startsWith('{');
  const given = { state: isState ? text : null, checkpoint: isState ? null : text };
  return anchors.set(all[0]!.channelId, given);
}

function readAllGenesis(input: Input): GivenGenesis[] {
  const all = input.genesis.map(readGenesis);
  if (new Set(all.map(({ channelId }) => channelId)).size === all.length) return all;
  throw usageError('--genesis lists the same channel twice.');
}

/** Returns the origin that a light client follows from a trust anchor. */
function originOf(input: Input, { bytes, channel }: GivenGenesis, anchor?: TrustAnchor): string {
  const genesis = trustFromGenesis(nodeCrypto, bytes);
  if (anchor === undefined) return genesis.origin;
  try {
    if (anchor.state !== null) return parseState(nodeCrypto, genesis, anchor.state).trust.origin;
  } catch (error) {
    throw withStateFileName(error, `The trusted state of ${channel}`);
  }
  const [origin = ''] = anchor.checkpoint!.trim().split(/\s/, 1);
  const parsed = parseOrigin(origin);
  if (!(parsed instanceof LedgerError) && parsed.channel === channel) return origin;
  throw usageError(`${input.checkpoint} is not a checkpoint of ${channel}.`);
}

function register(input: Input): Result {
  const { logKey: path, intervalMs } = input;
  if (path === undefined) throw usageError('--registration requires --log-key FILE.');
  const all = readAllGenesis(input);
  const anchors = readTrustAnchors(input, all);
  const origins = all.map((each) => originOf(input, each, anchors.get(each.channelId)));
  const isNew = createKeyFile(path);
  const key = readKeyFile(path);
  const logs = origins.map((origin) => registrationOf(origin, key, intervalMs));
  const blocks = logs.map(
    ({ origin, vkey, requestsPerDay }) =>
      `origin            ${origin}\nvkey              ${vkey}\nrequests per day  ${requestsPerDay}`,
  );
  const created = `Created the log key ${path}. Back it up, because a witness may never accept another key for the same origin.`;
  const next = `Send these details to the operator of each witness, and add "log VKEY" to the channel's policy.`;
  const notes = isNew ? [created, next] : [next];
  return { json: { isNew, logs }, text: blocks.join('\n\n'), notes };
}

/** Reads the policy of each channel. Returns an empty list without `--policy`. */
function readPolicies({ logKey: keyFile, policy: files, data }: Input, channelCount: number) {
  if (keyFile === undefined && files === undefined) return [];
  if (keyFile === undefined || files === undefined) {
    throw usageError('Collecting cosignatures requires both --log-key and --policy.');
  }
  if (files.length !== channelCount) {
    throw usageError('--policy must list one file for each file in --genesis, in the same order.');
  }
  const logKey = readLogKey(keyFile, data);
  return files.map((path) => {
    const { policy } = readPolicy(path);
    const unusable = policy.witnesses.find(({ url }) => !witnessAddress.safeParse(url).success);
    if (unusable !== undefined) {
      throw usageError(
        `${path}, line ${unusable.line}: the witness ${unusable.label} needs an http or https URL after its key, without a login or a query string.`,
      );
    }
    // A policy lists a public key only once, so it selects one origin.
    const log = policy.logs.find(({ verifier }) =>
      equalBytes(verifier.publicKey, logKey.publicKey),
    );
    return { path, policy, logKey, origin: log?.name };
  });
}

const witnessAddress = httpAddress.regex(/^\w+:\/\/[^/?#@]+(\/[^?#]*)?$/);

/** A witnessed channel, and the state of its polls. */
interface WatchedChannel {
  readonly genesis: GivenGenesis;
  readonly witnessed: WitnessedChannel;
  readonly collector: Collector | null;
  readonly waits: WaitState;
  /** True once a checkpoint has been verified since startup. */
  hasVerified: boolean;
}

const STARTING = { code: 'STARTING', message: 'No checkpoint has been verified since startup.' };

const problemOf = ({ waits, hasVerified }: WatchedChannel): Problem | null =>
  waits.problem ?? (hasVerified ? null : STARTING);

async function witness(input: Input, session: Session, source: ChannelSource): Promise<Result> {
  const { terminal, signal } = session;
  const { host, port, json, data: directory } = input;
  const all = readAllGenesis(input);
  const anchors = readTrustAnchors(input, all);
  const policies = readPolicies(input, all.length);
  const key = openWitnessKey(directory, input.name);
  const watched: WatchedChannel[] = [];
  for (const [at, genesis] of all.entries()) {
    const given = anchors.get(genesis.channelId);
    const outside = policies[at];
    const witnessed = await WitnessedChannel.open({
      ...genesis,
      directory,
      key,
      origin: outside?.origin,
      beginsAtGenesis: given === undefined,
      // Opens the light client. A saved state takes precedence over the command-line trust anchor,
      // because the witness must stay consistent with the checkpoints that it has signed.
      openLight: (state) =>
        source.openLight(genesis, (state === null && given) || { state, checkpoint: null }),
    });
    const origin = outside && (witnessed.signed?.origin ?? originOf(input, genesis, given));
    const collector = outside ? openCollector(input, session, genesis, outside, origin!) : null;
    const waits = new WaitState({
      waiting: (problem) => {
        const { channel } = genesis;
        if (json) terminal.print(JSON.stringify({ event: 'problem', channel, ...problem }));
        terminal.note(`cairn: ${problem.message}`);
      },
      resumed: () => reportSigning(each, input, session, url),
    });
    const each: WatchedChannel = { genesis, witnessed, collector, waits, hasVerified: false };
    watched.push(each);
  }
  const server = await serveWitness({ host, port }, (path) => handleRequest(path, watched));
  const url = urlOf(host, (server.address() as AddressInfo).port);
  const { vkey, isNew } = key;
  const data = resolve(directory);
  const newKeyNotice = `\nThis is a new key, stored in ${data}. Clients that have an earlier key of this witness will reject its signatures. To keep the earlier key, restart with its --data directory.`;
  const sentence = `The witness is listening on ${url}. Its public key for clients:\n${vkey}${isNew ? newKeyNotice : ''}`;
  terminal.print(json ? JSON.stringify({ event: 'started', vkey, url, data, isNew }) : sentence);
  for (const each of watched) {
    source.watch(each.genesis, each.waits);
    void watch(each, input, session, url);
  }
  await untilInterrupted(signal);
  for (const { collector, waits } of watched) {
    collector?.close();
    waits.close();
  }
  server.close();
  server.closeAllConnections();
  return {};
}

function openCollector(
  { data: directory, intervalMs, timeoutMs, json }: Input,
  { terminal }: Session,
  { channel, channelId }: GivenGenesis,
  { path, policy, logKey, origin: listed }: ReturnType<typeof readPolicies>[number],
  origin: string,
): Collector {
  const registration = registrationOf(origin, logKey, intervalMs);
  if (listed !== origin) {
    throw usageError(
      `${path} does not have the line "log ${registration.vkey}". Check --log-key and --genesis. After a recovery, also pass the new trusted state with --state.`,
    );
  }
  return new Collector({
    ...{ directory, policy, logKey, registration, intervalMs, timeoutMs },
    stem: `${channel}-${channelId}`,
    clock: () => performance.now(),
    report: (event) => {
      if (json) terminal.print(JSON.stringify({ ...event, channel }));
      terminal.note(`cairn: ${channel}: ${event.message}`);
    },
  });
}

/** With a policy, a checkpoint is served only after it has met the quorum. */
const servedCheckpointOf = ({ witnessed, collector }: WatchedChannel) =>
  collector === null ? witnessed.published : collector.witnessed;

function handleRequest(path: string, watched: readonly WatchedChannel[]): HttpResponse | null {
  if (path === '/healthz') {
    const isHealthy = watched.every((each) => problemOf(each) === null);
    const channels = watched.map((each) => {
      const { genesis, collector } = each;
      const { channel, channelId } = genesis;
      const height = servedCheckpointOf(each)?.size ?? 0;
      return { channel, channelId, height, problem: problemOf(each), ...collector?.health };
    });
    return [isHealthy ? 200 : 503, { channels }];
  }
  const signed = watched.flatMap((each) => [
    servedCheckpointOf(each),
    ...(each.collector?.previous ?? []),
  ]);
  const found = signed.find((each) => each !== null && path === checkpointPath(each.origin));
  return found ? [200, formatNote(found)] : null;
}

/** Polls and signs one channel. */
async function watch(watched: WatchedChannel, input: Input, session: Session, url: string) {
  const { signal } = session;
  const { waits } = watched;
  while (!signal.aborted) {
    const problem = await poll(watched, input);
    if (signal.aborted) return;
    if (problem === null && !watched.hasVerified) {
      watched.hasVerified = true;
      if (waits.problem === null) reportSigning(watched, input, session, url);
    }
    waits.report('checkpoint', problem);
    // An outage that has not been reported yet may be brief, and must not outlast its cause.
    const isUnconfirmed = problem !== null && waits.problem === null;
    await pause(Math.min(input.intervalMs, isUnconfirmed ? RECHECK_INTERVAL_MS : Infinity), signal);
  }
}

function reportSigning(watched: WatchedChannel, input: Input, { terminal }: Session, url: string) {
  if (!watched.hasVerified) return;
  const { channel } = watched.genesis;
  const { origin, size: height } = servedCheckpointOf(watched)!;
  const address = `${url}${checkpointPath(origin)}`;
  const sentence = `${channel}: signed, with ${formatCount(height, 'block')}: ${address}`;
  const event = { event: 'signing', channel, height, url: address };
  terminal.print(input.json ? JSON.stringify(event) : sentence);
}

async function poll({ genesis, witnessed, collector }: WatchedChannel, input: Input) {
  try {
    await witnessed.update();
    const problem = (await collector?.collect(witnessed.published!, witnessed.tree)) ?? null;
    return problem && { ...problem, message: `${genesis.channel}: ${problem.message}` };
  } catch (error) {
    const { code, message } = describeFailure(error);
    if (code === 'NOT_AUTHENTICATED' && input.tokenFile === undefined) {
      return { code, message: `${message} Specify a token file with --token-file.` };
    }
    if (code !== 'PIN_NEEDED' || collector === null) return { code, message };
    const advice =
      'After a recovery, also register the new origin, which --registration prints for that state, and replace the "log" line of the policy.';
    return { code, message: `${message} ${advice}` };
  }
}

/** The options that only a running witness uses. */
const serverOptions = ['data', 'name', 'policy', 'host', 'port'] as const;

export const witnessCommand = defineCommand({
  name: 'witness',
  summary: 'Sign the checkpoints of a channel from outside its cluster',
  examples: {
    'cairn witness --genesis mychannel.genesis --from http://127.0.0.1:8081':
      'run until SIGTERM or Ctrl-C, and print the key that clients need',
    'cairn witness --genesis mychannel.genesis --server nats1 --creds auditor.creds':
      'read over NATS with a read-only login',
    'cairn witness --genesis mychannel.genesis --state mychannel.state --from http://10.0.0.1:8080':
      'witness a channel whose voters have changed',
    'cairn witness --genesis a.genesis,b.genesis --from http://10.0.0.1:8080':
      'witness two channels',
    'cairn witness --genesis mychannel.genesis --log-key log.nk --registration':
      'create the log key, and print the details for outside witnesses',
    'cairn witness --genesis mychannel.genesis --from http://127.0.0.1:8081 --log-key log.nk --policy audit.policy':
      'collect the cosignatures of outside witnesses',
  },
  handlesInterrupt: true,
  schema,
  modes: {
    '--registration': [],
    '--from': [...serverOptions, 'tokenFile', 'timeoutMs'],
    '': [...serverOptions, ...connectionOptionNames],
  },
  run: async (input, session) => {
    if (input.registration) return register(input);
    if (input.from !== undefined) return await witness(input, session, createHttpSource(input));
    return await withConnection(input, session, (connected) =>
      witness(input, session, createNatsSource(connected)),
    );
  },
});
