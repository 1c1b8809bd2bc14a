/**
 * `cairn witness`: cosigns channel checkpoints from outside the cluster, after verifying that each
 * is consistent with the previous one. Runs until SIGTERM or Ctrl-C.
 *
 * A fork or other problem does not stop the witness. It reports the problem once, keeps serving the
 * last checkpoint that it signed, and returns 503 from `/healthz`.
 */
import { existsSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { fetchFromLog, LightClient } from '@cairn/client/verification';
import { defineCommand, type Result, type Session } from '@cairn/command';
import { withConnection } from '@cairn/command/connection';
import { readGenesis, stateIn } from '@cairn/command/given-file';
import {
  connectionOptions,
  connects,
  httpAddress,
  list,
  option,
  text,
  wholeNumber,
} from '@cairn/command/options';
import { urlOf } from '@cairn/command/present';
import { formatNote } from '@cairn/ledger';
import { nodeCrypto, withoutSpaces } from '@cairn/platform';
import {
  describeFailure,
  formatCount,
  pause,
  readTextOrFail,
  untilInterrupted,
  usageError,
} from '@cairn/toolkit';
import { z } from 'zod';
import {
  type Answer,
  boundedGet,
  checkpointPath,
  fetchFromAny,
  jsonAnswer,
  openWitnessKey,
  serveWitness,
  textAnswer,
  WitnessedChannel,
} from './index.ts';

const variable = (name: string) => ({ variables: [`CAIRN_WITNESS_${name}`] });

const schema = z.object({
  genesis: option(
    list,
    'Genesis block file of the channel; separate several with commas',
    variable('GENESIS'),
  ),
  from: option(
    list.pipe(z.array(httpAddress)).optional(),
    'Comma-separated orderer or gateway URLs to read from, such as http://127.0.0.1:8081; default: use NATS',
    variable('FROM'),
  ),
  tokenFile: text(
    'File with the token for --from, if the REST API requires one',
    variable('TOKEN_FILE'),
  ),
  data: option(
    z.string().min(1).default('./witness'),
    'Directory for the witness key and signed checkpoints; set this for a service, because a relative path depends on the working directory',
    variable('DATA'),
  ),
  name: option(
    z.string().min(1).max(200).optional(),
    'Witness name used in signatures, fixed at the first start; default: the host name',
    variable('NAME'),
  ),
  state: option(
    list.optional(),
    'Comma-separated trusted state files from "cairn channel info --state"; needed at the first start if the voters have changed',
  ),
  checkpoint: text(
    'Start from this checkpoint, vouched for by an administrator, instead of --state',
    { excludes: 'state' },
  ),
  host: option(z.string().min(1).default('127.0.0.1'), 'Address to listen on', variable('HOST')),
  port: option(
    wholeNumber(0, 65_535).default(8070),
    'Port to listen on; 0 picks a free port',
    variable('PORT'),
  ),
  intervalMs: option(
    wholeNumber(100, 3_600_000).default(10_000),
    'Interval between polls of a channel',
    variable('INTERVAL_MS'),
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
type OpenLight = (genesis: GivenGenesis, anchor: TrustAnchor) => LightClient | Promise<LightClient>;

function overHttp({ from = [], tokenFile, timeoutMs }: Input): OpenLight {
  let token = tokenFile && withoutSpaces(readTextOrFail(tokenFile));
  const get = (url: string): Promise<Response> => {
    // Reread the token file, because a witness usually runs for longer than a token is valid. The
    // file can be briefly missing while it is replaced.
    if (tokenFile && existsSync(tokenFile)) token = withoutSpaces(readTextOrFail(tokenFile));
    return boundedGet(url, timeoutMs, { ...(token && { Authorization: `Bearer ${token}` }) });
  };
  return ({ bytes, channel, channelId }, anchor) => {
    const logs = from.map((url) => {
      const base = url.replace(/\/+$/, '').replace(/\/v1$/, '');
      return fetchFromLog(`${base}/v1/channels/${channel}/log/${channelId}`, get);
    });
    const fetch = fetchFromAny(logs);
    return new LightClient({ ...anchor, genesis: bytes, fetch, crypto: nodeCrypto });
  };
}

/** Returns the trust anchors given for the witness's first start, keyed by channel id. */
function readTrustAnchors(
  { state = [], checkpoint }: Input,
  all: readonly GivenGenesis[],
): ReadonlyMap<string, TrustAnchor> {
  const anchors = new Map<string, TrustAnchor>();
  for (const file of state) {
    const text = stateIn(file) ?? '';
    const owner = all.find(({ channelId }) => text.includes(channelId));
    if (owner === undefined)
      throw usageError(`${file} does not belong to any channel in --genesis.`);
    anchors.set(owner.channelId, { state: text, checkpoint: null });
  }
  if (checkpoint === undefined) return anchors;
  const [only, ...others] = all;
  if (others.length > 0) throw usageError('--checkpoint requires a single --genesis.');
  const text = readTextOrFail(checkpoint);
  // Earlier releases had no --state, so --checkpoint also accepts a state file.
  const isState = text.trimStart().startsWith('{');
  const given = { state: isState ? text : null, checkpoint: isState ? null : text };
  return anchors.set(only!.channelId, given);
}

/** A witnessed channel, and the problem that currently prevents signing, if any. */
interface Watched {
  readonly genesis: GivenGenesis;
  readonly witnessed: WitnessedChannel;
  problem: { readonly code: string; readonly message: string } | null;
}

async function witness(input: Input, session: Session, openLight: OpenLight): Promise<Result> {
  const { terminal, signal } = session;
  const { host, port, json, data: directory } = input;
  const all = input.genesis.map(readGenesis);
  if (new Set(all.map(({ channelId }) => channelId)).size < all.length) {
    throw usageError('--genesis lists the same channel twice.');
  }
  const anchors = readTrustAnchors(input, all);
  const key = openWitnessKey(directory, input.name);
  const watched: Watched[] = [];
  for (const genesis of all) {
    const { channel, channelId } = genesis;
    const given = anchors.get(channelId);
    const witnessed = await WitnessedChannel.open({
      channel,
      channelId,
      directory,
      key,
      now: Date.now,
      beginsAtGenesis: given === undefined,
      // Opens the light client. A saved state takes precedence over the command-line trust anchor,
      // because the witness must stay consistent with the checkpoints that it has signed.
      openLight: (state) =>
        openLight(genesis, (state === null && given) || { state, checkpoint: null }),
    });
    const problem = { code: 'STARTING', message: 'No checkpoint has been verified since startup.' };
    watched.push({ genesis, witnessed, problem });
  }
  const server = await serveWitness({ host, port }, (path) => handleRequest(path, watched));
  const { port: bound } = server.address() as AddressInfo;
  const url = urlOf(host, bound);
  const { vkey, isNew } = key;
  const data = resolve(directory);
  const newKeyNotice = `\nThis is a new key, stored in ${data}. Clients that have an earlier key of this witness will reject its signatures. To keep the earlier key, restart with its --data directory.`;
  if (json) terminal.print(JSON.stringify({ event: 'started', vkey, url, data, isNew }));
  else
    terminal.print(
      `The witness is listening on ${url}. Its public key for clients:\n${vkey}${isNew ? newKeyNotice : ''}`,
    );
  for (const each of watched) void watch(each, input, session, url);
  await untilInterrupted(signal);
  server.close();
  server.closeAllConnections();
  return {};
}

function handleRequest(path: string, watched: readonly Watched[]): Answer | null {
  if (path === '/healthz') {
    const isHealthy = watched.every(({ problem }) => problem === null);
    const channels = watched.map(({ genesis: { channel, channelId }, witnessed, problem }) => {
      return { channel, channelId, height: witnessed.signed?.size ?? 0, problem };
    });
    return jsonAnswer(isHealthy ? 200 : 503, { channels });
  }
  const signed = watched.map(({ witnessed }) => witnessed.signed);
  const found = signed.find((each) => each !== null && path === checkpointPath(each.origin));
  return found ? textAnswer(200, formatNote(found)) : null;
}

/** Polls and signs one channel, reporting each change of status once. */
async function watch(watched: Watched, input: Input, session: Session, url: string) {
  const { intervalMs, json } = input;
  const { terminal, signal } = session;
  const { genesis, witnessed } = watched;
  const { channel } = genesis;
  while (!signal.aborted) {
    const before = watched.problem?.code;
    try {
      const { height } = await witnessed.update();
      watched.problem = null;
      if (before !== undefined) {
        const address = `${url}${checkpointPath(witnessed.signed!.origin)}`;
        const sentence = `${channel}: signed, with ${formatCount(height, 'block')}: ${address}`;
        const event = { event: 'signing', channel, height, url: address };
        terminal.print(json ? JSON.stringify(event) : sentence);
      }
    } catch (error) {
      const { code, message: cause } = describeFailure(error);
      const isWithoutToken = code === 'NOT_AUTHENTICATED' && input.tokenFile === undefined;
      const message = isWithoutToken ? `${cause} Specify a token file with --token-file.` : cause;
      watched.problem = { code, message };
      if (before !== code && !signal.aborted) {
        if (json) terminal.print(JSON.stringify({ event: 'problem', channel, code, message }));
        terminal.note(`cairn: ${message}`);
      }
    }
    await pause(intervalMs, signal);
  }
}

export const witnessCommand = defineCommand({
  name: 'witness',
  summary: 'Sign the checkpoints of a channel from outside its cluster',
  examples: [
    [
      'cairn witness --genesis mychannel.genesis --from http://127.0.0.1:8081',
      'run until SIGTERM or Ctrl-C, and print the key that clients need',
    ],
    [
      'cairn witness --genesis mychannel.genesis --server nats1 --creds auditor.creds',
      'read over NATS with a read-only login',
    ],
    [
      'cairn witness --genesis mychannel.genesis --state mychannel.state --from http://10.0.0.1:8080',
      'witness a channel whose voters have changed',
    ],
    [
      'cairn witness --genesis a.genesis,b.genesis --from http://10.0.0.1:8080',
      'witness two channels',
    ],
  ],
  handlesInterrupt: true,
  schema,
  modes: {
    '--from': ['tokenFile', 'timeoutMs'],
    '': connects,
  },
  run: async (input, session) => {
    if (input.from !== undefined) return await witness(input, session, overHttp(input));
    return await withConnection(input, session, ({ client }) =>
      witness(input, session, ({ bytes: genesis, channel, channelId }, anchor) =>
        client.channel(channel, { genesis, channelId }).light(anchor),
      ),
    );
  },
});
