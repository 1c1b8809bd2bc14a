/**
 * Every option that a library call declares has an effect. The options are taken from the tables
 * that the calls validate against, so a new option or method fails here until it has a probe.
 */
import { readFileSync } from 'node:fs';
import { settingsOf } from '@cairn/ledger';
import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { type ObservedLedger, startObservedLedger } from '@cairn/test/support/observed-ledger';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import * as checks from '../src/checks.ts';
import { releasedCalls } from '../src/compat/released-options.ts';
import * as connecting from '../src/connect/connect-target.ts';
import { ChannelClient, ChannelKey, Client, connect, createClient } from '../src/index.ts';
import { LightClient, verifyProof } from '../src/verification.ts';
import { LIGHT_OPTIONS, UPDATE_OPTIONS } from '../src/verify/light-client.ts';
import { PROOF_OPTIONS } from '../src/verify/verify-proof.ts';

let ledger: ObservedLedger;
let nats: TestNatsServer;
let proof: string;
let otherGenesis: Uint8Array;
let timeOfBlockOne: number;
let count = 0;

const event = (name: unknown) => JSON.stringify({ eventId: `${name}` });
const newId = () => `id-${count++}`;

beforeAll(async () => {
  [ledger, nats] = await Promise.all([startObservedLedger(), startNatsServer({})]);
  for (const after of [0, 1]) await ledger.channel.key('seat').append(event(after), { after });
  proof = await ledger.channel.prove('seat@1');
  otherGenesis = (await ledger.client.channel('other').block(0)).bytes;
  timeOfBlockOne = (await ledger.channel.block(1)).timestampMs;
});
afterAll(() => Promise.all([ledger.close(), nats.stop()]));
afterEach(() => void vi.restoreAllMocks());

/** Returns the first two items, which is enough to tell where a stream starts and what it skips. */
async function firstOf(items: AsyncIterable<{ number: number } | { version: number }>) {
  const found: number[] = [];
  for await (const item of items) {
    if (found.push('version' in item ? item.version : item.number) === 2) break;
  }
  return `items ${found.join('+')};`;
}

type Invoke = (channel: ChannelClient, options: object, client: Client) => unknown;

const lightOptions = (channel: ChannelClient) => ({
  genesis: ledger.genesis,
  fetch: (request: string) => channel.readTree(request),
});

/** Each call succeeds with these arguments. */
const calls: Readonly<Record<string, Invoke>> = {
  async connect(_, options) {
    // The server does not report how a client was configured, so look at what is passed down.
    const steps = [vi.spyOn(connecting, 'connectTarget'), vi.spyOn(connecting, 'permittedUser')];
    const client = await connect({ servers: nats.url, ...options });
    await client.close();
    client.channel('mychannel', { genesis: ledger.genesis });
    return [steps[0]!.mock.lastCall, steps[1]!.mock.lastCall?.[1]];
  },
  async channel(_, options, client) {
    const channel = client.channel('mychannel', options);
    await channel.submit('a');
    return [await channel.block(1, { certified: true }), await channel.light()].length;
  },
  drain: (_, options, client) => client.drain(options),
  submit: (channel, options) => channel.submit('a', { id: newId(), ...options }),
  submitMany: (channel, options) =>
    channel.submitMany(
      [1, 2].map(() => ({ id: newId(), payload: 'a' })),
      options,
    ),
  submitAtomic: (channel, options) =>
    channel.submitAtomic([{ id: newId(), payload: 'a' }], options),
  'An item': (channel, fields) => channel.submitAtomic([{ id: newId(), payload: 'a', ...fields }]),
  update: (channel, options) =>
    channel.update({ id: newId(), keys: [], ...options }, (newest) => ({
      payload: `${newest.length}`,
    })),
  append: (channel, options) => channel.key(newId()).append(event('a'), { after: 0, ...options }),
  history: (channel, options) => firstOf(channel.key('seat').history(options)),
  newest: (channel, options) => channel.key('seat').newest(options),
  block: (channel, options) => channel.block(1, options),
  blockOf: (channel, options) => channel.blockOf('orderer1', 1, options),
  blocks: (channel, options) => firstOf(channel.blocks(options)),
  follow: (channel, options) => firstOf(channel.follow({ from: 0, ...options })),
  followHeaders: (channel, options) => firstOf(channel.followHeaders({ from: 0, ...options })),
  async followTransactions(channel, options) {
    const found: unknown[] = [];
    for await (const { position } of channel.followTransactions({ from: 0, ...options })) {
      if (found.push(position.number) === 2) break;
    }
    return `items ${found.join('+')};`;
  },
  firstBlockSince: async (channel, options) =>
    `first ${await channel.firstBlockSince(1e12, options)};`,
  prove: (channel, options) => channel.prove('seat@1', options),
  readTree: (channel, options) => channel.readTree('checkpoint', options),
  requireBlock: (channel, options) => channel.requireBlock(1, options),
  info: (channel, options) => channel.info(options),
  infoOf: (channel, options) => channel.infoOf('orderer1', options),
  height: (channel, options) => channel.height(options),
  configuration: (channel, options) => channel.configuration(options),
  lookup: (channel, options) => channel.lookup('seat@1', options),
  transaction: (channel, options) => channel.transaction('seat@1', options),
  async configure(_, options, client) {
    const { settledBy, config } = await ledger.client.channel('other').configuration();
    const batch = { ...config.batch, maxTransactions: 100 + count++ };
    const settings = { ...settingsOf(config), batch };
    return client.channel('other').configure(settings, { settledBy, ...options });
  },
  createChannel: (_, options, client) =>
    client.createChannel(newId(), { members: ['orderer1'], signers: [author], ...options }),
  listChannels: (_, options, client) => client.listChannels(options),
  channelStatus: (_, options, client) => client.channelStatus('mychannel', options),
  light: async (channel, options) => (await channel.light(options)).update(),
  LightClient: (channel, options) =>
    new LightClient({ ...lightOptions(channel), ...options }).update(),
  'LightClient update': (channel, options) =>
    new LightClient(lightOptions(channel)).update(options),
  verifyProof: (_, options) => verifyProof(proof, { genesis: ledger.genesis, ...options }),
};

const withoutOptions = [
  'release',
  'constructor',
  'close',
  'stats',
  'connected',
  'channelId',
  'key',
  'batchOf',
  'findState',
  'isSignedByAuthor',
];

/** The calls that also run in browsers list their options, and check the values themselves. */
const listed: Readonly<Record<string, readonly string[]>> = {
  light: ['state', 'checkpoint', 'signatures'],
  LightClient: LIGHT_OPTIONS,
  'LightClient update': UPDATE_OPTIONS,
  verifyProof: PROOF_OPTIONS,
};

/** Returns the result or error of a call, followed by the requests that it sent. */
async function observe(call: string, options: object, isLost?: (subject: string) => boolean) {
  const { bus, requests } = ledger.observe(isLost);
  // A call that ignores its own timeout never ends.
  const ports = { clock: realClock, random: realRandom, crypto: nodeCrypto, timeoutMs: 3_600_000 };
  const client = createClient(bus, ports);
  let outcome: string;
  try {
    outcome = `ok ${JSON.stringify(await calls[call]!(client.channel('mychannel'), options, client))}`;
  } catch (error) {
    outcome = `failed ${(error as { code?: string }).code} ${error}`;
  }
  const text = [outcome, ...requests].join('\n');
  await client.close();
  return text;
}

async function declarationOf(call: string) {
  const checking = vi.spyOn(checks, 'checkOptions');
  const marker = { signal: undefined, marker: undefined };
  const baseline = await observe(call, marker);
  const [name = call, , table = {}] =
    checking.mock.calls.find(([, options]) => 'marker' in options) ?? [];
  checking.mockRestore();
  return { name, baseline, options: listed[call] ?? Object.keys(table) };
}

interface Probe {
  /** Computes the value. */
  readonly value: () => unknown;
  /** Matches either with the option or without it, but not both. */
  readonly effect: RegExp;
  /** Other options that are needed, in both runs. */
  readonly with?: object;
  /** Loses these requests, in which case the call would never end without the option. */
  readonly lose?: RegExp;
}

const probe = (value: unknown, effect: RegExp, more: Partial<Probe> = {}): Probe => ({
  value: () => value,
  effect,
  ...more,
});
const fails = () => {
  throw new Error('the probe was called');
};
const FAR_FUTURE = new Date('2999-01-01');
const timeout = probe(1, /^failed (NO_ANSWER|OUTCOME_UNKNOWN)/, { lose: /./ });
const TRACE = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
const author = nodeCrypto.createSigner(new Uint8Array(32).fill(1));
const authorship = { author: author.publicKey, signature: Buffer.alloc(64, 's') };
const inOneFrame = /id-\d+[^\n]*id-\d+[^\n]*$/;

/** The keys are option names, after the name of a call if the probe is only for that call. */
const probes: Readonly<Record<string, Probe | { readonly testedIn: string }>> = {
  timeoutMs: timeout,
  signal: probe(AbortSignal.abort(new Error('by the signal')), /^failed .*by the signal/),
  author: probe({ ...author, sign: fails }, /the probe was called/),
  authorship: probe(authorship, /s{64}/),
  trace: probe({ traceparent: TRACE }, new RegExp(TRACE)),
  certified: probe(true, /"proof":"c2sp/),
  id: probe('chosen', /^ok .*"id":"chosen"/),
  state: probe('{}', /^failed VERIFICATION_FAILED/),
  checkpoint: probe('nonsense', /^failed VERIFICATION_FAILED/),
  signatures: probe(2, /^failed/),
  genesis: { value: () => otherGenesis, effect: /^failed/ },
  crypto: probe({ ...nodeCrypto, sha256: fails }, /the probe was called/),
  waitMs: probe(1_234, /Wait-Ms":"1234"/),
  from: probe(1, /items 1\+2;/),
  to: probe(0, /items 0;/),
  since: probe(FAR_FUTURE, /items ;/),
  until: probe(1e12, /items ;/),
  kind: probe('data', /items 1\+2;/),
  stallTimeoutMs: timeout,
  onConnectionChange: { testedIn: 'stream/stream.test.ts' },
  waitForOrderers: { testedIn: './outages.test.ts' },
  untilCommitted: probe(true, /Timeout-Ms":"\d{1,3}"/, { with: { timeoutMs: 999 } }),
  'connect servers': {
    value: () => nats.url.replace('127.0.0.1', 'localhost'),
    effect: /localhost/,
  },
  'connect credentials': probe('no-such-seed.nk', /no-such-seed/),
  'connect context': probe('no-such-context', /no-such-context/),
  'connect user': probe('billing', /"user":"billing"/),
  'connect inboxPrefix': probe('_REPLIES', /_REPLIES/),
  'connect prefix': probe('elsewhere', /elsewhere/),
  'connect name': probe('shop', /"name":"shop"/),
  'connect tls': probe({ caFile: 'no-such-ca.pem' }, /no-such-ca/),
  'connect connectTimeoutMs': probe(43_210, /43210/),
  'channel channelId': probe('0'.repeat(64), /^failed CHANNEL_MISMATCH/),
  'channel verify': probe(false, /cannot be used on a channel with verify: false/),
  'submitMany concurrency': probe(1, inOneFrame),
  'submitMany timeoutMs': probe(1, /OUTCOME_UNKNOWN/, { lose: /./ }),
  'submitMany ordered': { testedIn: 'submit/sequence.test.ts' },
  'An item key': probe('seat', /either \{ id, payload \}/),
  'An item after': probe(0, /either \{ id, payload \}/),
  'An item payload': probe('different', /different/),
  'update keys': probe(['seat'], /key seat /),
  'append after': probe(7, /has no version 7/),
  'history after': probe(1, /items 2;/),
  'history before': probe(2, /items 1;/),
  'history reverse': probe(true, /items 2\+1;/),
  'history limit': probe(1, /items 1;/),
  'block certified': { testedIn: 'verify/certified-blocks.test.ts' },
  'follow since': { value: () => new Date(timeOfBlockOne), effect: /items 1\+2;/ },
  'follow until': probe(AbortSignal.abort(), /items ;/),
  'followTransactions from': probe(2, /items 1\+2;/),
  'followTransactions since': { testedIn: 'stream/transaction-stream.test.ts' },
  'followTransactions until': probe(AbortSignal.abort(), /items ;/),
  'followTransactions keyPrefix': probe('table', /items 0\+1;/),
  'firstBlockSince from': probe(2, /first 2;/),
  'firstBlockSince to': probe(0, /first null;/, { with: { from: 1 } }),
  'configure settledBy': probe('0'.repeat(64), /^failed CONFIG_STALE/),
  'configure approvals': probe([{ key: 'probe', signature: 'probe' }], /probe/),
  'submit onConnectionChange': { testedIn: './outages.test.ts' },
  'submitAtomic onConnectionChange': { testedIn: './outages.test.ts' },
  'submitMany onConnectionChange': { testedIn: './outages.test.ts' },
  'drain timeoutMs': { testedIn: './open-calls.test.ts' },
  'configure dryRun': probe(true, /^ok null/),
  'configure force': probe(true, /"force":true/),
  'createChannel members': probe(['orderer1', 'orderer1'], /definition of .* is invalid/),
  'createChannel batch': probe({ timeoutMs: -1 }, /is invalid.*timeoutMs/),
  'createChannel raft': probe({ tickMs: -1 }, /is invalid.*tickMs/),
  'createChannel policies': probe({ readers: {} }, /is invalid.*policies/),
  'createChannel signers': probe(['./no-such-seed.nk'], /no-such-seed/),
  'createChannel reuseName': { testedIn: '../../orderer/test/tenant-channels.long.test.ts' },
  'channelStatus timeoutMs': probe(1, /NO_ANSWER/, { lose: /./ }),
  'LightClient fetch': probe(fails, /the probe was called/),
  'LightClient now': probe(() => Number(FAR_FUTURE), /^failed STALE/),
  'LightClient update maxAgeMs': probe(-1e9, /^failed STALE/),
  'verifyProof witnesses': probe(['no-such-witness'], /^failed/),
  'verifyProof policy': probe('quorum nobody', /^failed VERIFICATION_FAILED/),
  'verifyProof organizations': probe([], /^ok .*"writer":null/),
  'verifyProof transaction': probe(
    { id: 'seat@1', payload: 'forged' },
    /^failed VERIFICATION_FAILED/,
  ),
};

/** These calls share the probes of another call. */
const twins: Readonly<Record<string, string>> = { blockOf: 'block', followHeaders: 'follow' };

test('every public method is probed, or takes no options', () => {
  const methods = [Client, ChannelClient, ChannelKey].flatMap(({ prototype }) =>
    Object.getOwnPropertyNames(prototype),
  );
  expect(methods.filter((name) => !(name in calls) && !withoutOptions.includes(name))).toEqual([]);
});

describe.each(Object.keys(calls))('%s', (call) => {
  test('uses every option that it declares', async () => {
    const { baseline, options } = await declarationOf(call);
    expect(baseline, baseline).toMatch(/^ok/);
    expect(options).not.toEqual([]);
    for (const option of options) {
      const found = probes[`${twins[call] ?? call} ${option}`] ?? probes[option];
      if (found === undefined) throw new Error(`Add a probe that shows the effect of ${option}.`);
      if ('testedIn' in found) {
        expect(readFileSync(new URL(found.testedIn, import.meta.url), 'utf8')).toContain(option);
        continue;
      }
      const { value, effect, lose } = found;
      const without = found.with === undefined ? baseline : await observe(call, found.with);
      const seen = await observe(
        call,
        { ...found.with, [option]: value() },
        lose && ((subject) => lose.test(subject)),
      );
      expect
        .soft(effect.test(seen), `${option}: ${seen.slice(0, 300)}`)
        .toBe(!effect.test(without));
    }
  });

  test.skipIf(call in listed)(
    'rejects an unknown option, unless release 0.7 accepted it',
    async () => {
      vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
      const { name } = await declarationOf(call);
      const isLenient = name in releasedCalls && !releasedCalls[name]!.isClosed;
      expect(await observe(call, { tenant: 'a' })).toMatch(
        isLenient ? /^ok/ : /has no option "tenant"/,
      );
    },
  );
});

test("an application's own option is not taken for a typo of an option that is newer than 0.7", async () => {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  expect(await observe('submitMany', { trade: 1, orderer: 'a' })).toMatch(/^ok/);
});

test.each(['submit', 'submitAtomic', 'submitMany'])(
  '%s warns that untilCommitted overrides timeoutMs',
  async (call) => {
    const warning = vi.spyOn(checks, 'warnOnce');
    await observe(call, { untilCommitted: true, timeoutMs: 1 });
    expect(warning).toHaveBeenCalledWith(expect.stringContaining('ignores timeoutMs'));
  },
);

test.each<[string, object, RegExp]>([
  ['blocks', { from: 3, to: 1 }, /to must not be less than from/],
  ['blocks', { from: 2, to: 1 }, /^ok "items ;/],
  ['blocks', { since: FAR_FUTURE, until: 1e12 }, /until must not be earlier than since/],
  ['blocks', { since: 20261224180000 }, /since of blocks must be a valid Date/],
  ['blocks', { until: 202612241800 }, /until of blocks must be a valid Date/],
  ['blocks', { until: 253402300799999 }, /^ok "items 0\+1;/],
  ['firstBlockSince', { from: 3, to: 1 }, /to must not be less than from/],
  ['history', { after: 3, before: 2 }, /before must not be less than after/],
  ['readTree', { certified: true }, /does not support "certified"/],
  ['light', { signatures: 'all' }, /signatures must be an integer/],
  ['connect', { credentials: { nkeySeed: 'a', credsFile: 'b' } }, /not both/],
])('%s with %j never returns a misleading result', async (call, options, outcome) => {
  expect(await observe(call, options)).toMatch(outcome);
});

test("light() keeps the channel's trusted state if its own state option is undefined", async () => {
  const channel = ledger.client.channel('mychannel', { state: '{}' });
  await expect(channel.light({ state: undefined } as object)).rejects.toThrow('state');
});
