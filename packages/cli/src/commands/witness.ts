/**
 * `cairn witness`: signs the checkpoints of channels from outside the cluster, after it has verified that
 * each continues the one before. Runs until SIGTERM or Ctrl-C.
 *
 * A fork or another problem does not end it: it goes on serving what it signed before, says so once, and
 * `/healthz` answers 503.
 */
import { existsSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { GivenGenesis } from '@cairn/archiver';
import { fetchFromLog, LightClient } from '@cairn/client/verification';
import { formatNote } from '@cairn/ledger';
import { nodeCrypto, withoutSpaces } from '@cairn/platform';
import {
  describeFailure,
  formatCount,
  readTextOrFail,
  untilInterrupted,
  usageError,
} from '@cairn/toolkit';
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
} from '@cairn/witness';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../command.ts';
import { withConnection } from '../connection.ts';
import { connectionOptions, httpAddress, list, option, text, wholeNumber } from '../options.ts';
import { urlOf } from '../present.ts';
import { readGenesis, stateIn } from '../verify/given-file.ts';

const variable = (name: string) => ({ variables: [`CAIRN_WITNESS_${name}`] });

const schema = z.object({
  genesis: option(
    list,
    'File with block 0 of the channel; several with commas between',
    variable('GENESIS'),
  ),
  from: option(
    list.pipe(z.array(httpAddress)).optional(),
    'Orderers or gateways to read from, such as http://127.0.0.1:8081, with commas between; default: over NATS',
    variable('FROM'),
  ),
  tokenFile: text(
    'File with the token for --from, if the REST API needs one',
    variable('TOKEN_FILE'),
  ),
  data: option(
    z.string().min(1).default('./witness'),
    'Directory for the key of the witness and for what it has signed; services name it, because it depends on where they start',
    variable('DATA'),
  ),
  name: option(
    z.string().min(1).max(200).optional(),
    'Name in its signatures, chosen at the first start; default: the name of this machine',
    variable('NAME'),
  ),
  state: option(
    list.optional(),
    'For the first start, if the channel has exchanged voters: file that "cairn channel info --state" wrote; several with commas between',
  ),
  checkpoint: text('Instead of --state: a checkpoint that an administrator vouches for'),
  host: option(z.string().min(1).default('127.0.0.1'), 'Address to listen on', variable('HOST')),
  port: option(
    wholeNumber(0, 65_535).default(8070),
    'Port to listen on; 0 = any free',
    variable('PORT'),
  ),
  intervalMs: option(
    wholeNumber(100, 3_600_000).default(10_000),
    'Time between two looks at a channel',
    variable('INTERVAL_MS'),
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** Where a light client begins: at the state of an earlier one, at a checkpoint, or at block 0. */
interface Beginning {
  readonly state: string | null;
  readonly checkpoint: string | null;
}

type OpenLight = (genesis: GivenGenesis, begin: Beginning) => LightClient | Promise<LightClient>;

function overHttp({ from = [], tokenFile, timeoutMs }: Input): OpenLight {
  let token = tokenFile && withoutSpaces(readTextOrFail(tokenFile));
  const get = (url: string): Promise<Response> => {
    // A witness runs for longer than most tokens are used. While the file is exchanged, it may be missing.
    if (tokenFile && existsSync(tokenFile)) token = withoutSpaces(readTextOrFail(tokenFile));
    return boundedGet(url, timeoutMs, { ...(token && { Authorization: `Bearer ${token}` }) });
  };
  return ({ bytes, channel, channelId }, begin) => {
    const logs = from.map((url) => {
      const base = url.replace(/\/+$/, '').replace(/\/v1$/, '');
      return fetchFromLog(`${base}/v1/channels/${channel}/log/${channelId}`, get);
    });
    const fetch = fetchFromAny(logs);
    return new LightClient({ ...begin, genesis: bytes, fetch, crypto: nodeCrypto });
  };
}

/** What an administrator gives for the first start of a witness, by channel id. */
function beginningsOf(
  { state = [], checkpoint }: Input,
  all: readonly GivenGenesis[],
): ReadonlyMap<string, Beginning> {
  const beginnings = new Map<string, Beginning>();
  for (const file of state) {
    const text = stateIn(file) ?? '';
    const owner = all.find(({ channelId }) => text.includes(channelId));
    if (owner === undefined) throw usageError(`${file} belongs to no channel of --genesis.`);
    beginnings.set(owner.channelId, { state: text, checkpoint: null });
  }
  if (checkpoint === undefined) return beginnings;
  const [only, ...others] = all;
  if (others.length > 0) throw usageError('--checkpoint needs a single --genesis.');
  const text = readTextOrFail(checkpoint);
  // Earlier releases had no --state here.
  const isState = text.trimStart().startsWith('{');
  const given = { state: isState ? text : null, checkpoint: isState ? null : text };
  return beginnings.set(only!.channelId, given);
}

/** A channel and the reason why it is not signed now. */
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
    throw usageError('--genesis names a channel twice.');
  }
  const beginnings = beginningsOf(input, all);
  const key = openWitnessKey(directory, input.name);
  const watched: Watched[] = [];
  for (const genesis of all) {
    const { channel, channelId } = genesis;
    const given = beginnings.get(channelId);
    const witnessed = await WitnessedChannel.open({
      ...{ channel, channelId, directory, key, now: Date.now },
      beginsAtGenesis: given === undefined,
      // The signed history must be continued, so what is given cannot replace it.
      openLight: (state) =>
        openLight(genesis, (state === null && given) || { state, checkpoint: null }),
    });
    const problem = { code: 'STARTING', message: 'No checkpoint was verified since the start.' };
    watched.push({ genesis, witnessed, problem });
  }
  const server = await serveWitness({ host, port }, (path) => answerTo(path, watched));
  const { port: bound } = server.address() as AddressInfo;
  const url = urlOf(host, bound);
  const { vkey, isNew } = key;
  const data = resolve(directory);
  const newness = `\nThis key is new. Clients that have an earlier key of this witness refuse what it signs: then start it with the --data of that key. This one is kept in ${data}.`;
  if (json) terminal.print(JSON.stringify({ event: 'started', vkey, url, data, isNew }));
  else
    terminal.print(
      `The witness serves ${url}. Its key for clients:\n${vkey}${isNew ? newness : ''}`,
    );
  for (const each of watched) void watch(each, input, session, url);
  await untilInterrupted(signal);
  server.close();
  server.closeAllConnections();
  return {};
}

function answerTo(path: string, watched: readonly Watched[]): Answer | null {
  if (path === '/healthz') {
    const isWell = watched.every(({ problem }) => problem === null);
    const channels = watched.map(({ genesis: { channel, channelId }, witnessed, problem }) => {
      return { channel, channelId, height: witnessed.signed?.size ?? 0, problem };
    });
    return jsonAnswer(isWell ? 200 : 503, { channels });
  }
  const signed = watched.map(({ witnessed }) => witnessed.signed);
  const found = signed.find((each) => each !== null && path === checkpointPath(each.origin));
  return found ? textAnswer(200, formatNote(found)) : null;
}

/** Says each change once: what it signs, or why it does not. */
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
      const message = isWithoutToken ? `${cause} Name its file with --token-file.` : cause;
      watched.problem = { code, message };
      if (before !== code && !signal.aborted) {
        if (json) terminal.print(JSON.stringify({ event: 'problem', channel, code, message }));
        terminal.note(`cairn: ${message}`);
      }
    }
    await delay(intervalMs, undefined, { signal }).catch(() => {});
  }
}

export const witnessCommand = defineCommand({
  name: 'witness',
  summary: 'Sign the checkpoints of a channel from outside its cluster',
  examples: [
    [
      'cairn witness --genesis mychannel.genesis --from http://127.0.0.1:8081',
      'until SIGTERM or Ctrl-C; it prints the key that clients need',
    ],
    [
      'cairn witness --genesis mychannel.genesis --server nats1 --creds auditor.creds',
      'over NATS, with a login that may only read',
    ],
    [
      'cairn witness --genesis mychannel.genesis --state mychannel.state --from http://10.0.0.1:8080',
      'a channel that has exchanged voters',
    ],
    ['cairn witness --genesis a.genesis,b.genesis --from http://10.0.0.1:8080', 'two channels'],
  ],
  handlesInterrupt: true,
  schema,
  run: async (input, session) => {
    if (input.from !== undefined) return await witness(input, session, overHttp(input));
    return await withConnection(input, session, ({ client }) =>
      witness(input, session, ({ bytes: genesis, channel, channelId }, begin) =>
        client.channel(channel, { genesis, channelId }).light(begin),
      ),
    );
  },
});
