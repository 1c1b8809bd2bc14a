/** Runs the probes of `command-probes.ts`, and tests the options that need more than a probe. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { ChannelClient } from '@cairn/client';
import { makeAuthority } from '@cairn/test/support/authority';
import { startCluster, type TestCluster } from '@cairn/test/support/cluster';
import { cairnProgram } from '@cairn/test/support/command';
import { startGuarded } from '@cairn/test/support/guarded-process';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { findFreePorts } from '@cairn/test/support/ports';
import { request } from '@cairn/test/support/raw-http';
import { recordingTerminal, run } from '@cairn/test/support/session';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { labelOf, modeOf } from '../../src/framework/modes.ts';
import { baselineOf, baselines, evidenceOf, modes, parse, wordsOf } from './command-probes.ts';

let cluster: TestCluster;
const placeholders: Record<string, string> = {};
let runs = 0;

/** `{new}` is another directory each time. */
const fill = (text: string): string =>
  text.replace(/\{(\w+)\}/g, (all, name) =>
    name === 'new' ? join(placeholders.scratch!, `new${runs++}`) : (placeholders[name] ?? all),
  );

/** The editor changes one setting, for `cairn channel config edit`. */
const environment = { EDITOR: 'perl -pi -e "s/maxTransactions: \\d+/maxTransactions: 7/"' };

/** Returns the output and the exit code. Interrupts a command that keeps running. */
async function observe(given: readonly string[], isComplete: (output: string) => boolean) {
  const words = given.map(fill);
  const { command, values } = parse(words);
  const hasDir = command.options.some(({ key }) => key === 'dir');
  if (hasDir && values.dir === undefined) words.push('--dir', cluster.directory);
  const { terminal, out, notes } = recordingTerminal(environment);
  const input = Readable.from([Buffer.from('{"level":30,"time":1,"msg":"hello"}\n')]);
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(input as never);
  const output = () => [...out, ...notes].join('\n');
  const stop = new AbortController();
  const isEndless =
    values.follow ||
    values.watch ||
    values.serve ||
    /^(witness|postgres|fabric)$/.test(command.name);
  const timer = setInterval(() => isEndless && isComplete(output()) && stop.abort(), 20);
  const limit = setTimeout(() => stop.abort(), 30_000);
  const exitCode = await run(words, { terminal, signal: stop.signal });
  clearInterval(timer);
  clearTimeout(limit);
  stdin.mockRestore();
  return { out: out.join('\n'), text: output(), all: `${output()}\nexit ${exitCode}`, exitCode };
}

async function done(line: string): Promise<string> {
  const { out, all, exitCode } = await observe(line.split(' '), () => false);
  if (exitCode !== 0) throw new Error(`cairn ${line}: ${all}`);
  return out;
}

function save(name: string, content: string | Uint8Array): void {
  placeholders[name] = join(placeholders.scratch!, name);
  writeFileSync(placeholders[name], content);
}

const channels = { mychannel: 1, frozen: 1, guarded: 1, load: 1, pair: 2 };

const settings = async () => {
  const client = await cluster.sdk();
  const all = Object.keys(channels).map((name) => client.channel(name).configuration());
  return (await Promise.all(all)).map(({ block }) => block);
};
let settingsBefore: readonly number[];

function prepareCertificates(scratch: string): void {
  const { certFile, keyFile } = makeAuthority(scratch).certify('adapter', 'DNS:localhost');
  for (const path of ['tls/server.crt', 'msp/signcerts/own.pem'])
    cpSync(certFile, join(scratch, path));
  for (const path of ['tls/server.key', 'msp/keystore/own.pem'])
    cpSync(keyFile, join(scratch, path));
  Object.assign(placeholders, { certificate: certFile, key: keyFile });
}

beforeAll(async () => {
  const definitions = Object.entries(channels).map(([name, count]) => [
    name,
    `channel: ${name}\nmembers: [${['orderer1', 'orderer2'].slice(0, count)}]\n`,
  ]);
  cluster = await startCluster({
    orderers: 2,
    users: ['app'],
    channels: Object.fromEntries(definitions),
  });
  const scratch = join(cluster.directory, '..', 'scratch');
  mkdirSync(join(scratch, 'empty'), { recursive: true });
  const { http, config } = cluster.place('orderer1');
  const closed = `${(await findFreePorts()).nats}`;
  for (const name of 'missing msp tls proof archive change data restored users'.split(' ')) {
    placeholders[name] = join(scratch, name);
  }
  Object.assign(placeholders, {
    cluster: cluster.directory,
    ...{ scratch, http, config, closed, busy: new URL(http).port },
    database: `postgres://nobody@127.0.0.1:${closed}/none`,
    genesis: join(cluster.directory, 'channels', 'mychannel.genesis'),
    otherGenesis: join(cluster.directory, 'channels', 'pair.genesis'),
    definition: join(cluster.definitions, 'mychannel.yaml'),
  });
  prepareCertificates(scratch);
  save('batch', '{"transactions":[{"id":"atomic-1","text":"a"}]}');
  save('table', '1,5\n2,6\n3,7\n');
  save('another.yaml', 'channel: another\n');
  placeholders.newDefinition = placeholders['another.yaml']!;
  placeholders.party = join(scratch, 'party');
  await done(
    'init --organization acme --dir {party} --nats-port 0 --http-port 0 --operations-port 0',
  );
  save('receipt', await done('submit -c mychannel --id payment-1 first --json'));
  await done('submit -c mychannel --key account --after 0 {"eventId":"a"}');
  await done('submit -c mychannel --key account --after 1 {"eventId":"b"}');
  await done('prove payment-1 -c mychannel --out {proof}');
  await done('archive -c mychannel --to {archive} --once');
  await done('channel freeze -c mychannel --out {change}');
  await done('channel freeze -c frozen');
  await done('member add orderer2 -c guarded');
  await done('member remove orderer2 -c guarded');
  await done('admin add app -c guarded');
  await done('writer add app,client -c guarded');
  const { path } = JSON.parse(await done('orderer backup orderer1 --json'));
  placeholders.data = path;
  await done('orderer restore {data} --to {restored}');
  settingsBefore = await settings();
}, 180_000);

afterAll(() => cluster?.close());

describe.each(modes.map((mode) => [mode.name, mode] as const))('cairn %s', (name, mode) => {
  const [, expected = /^$/] = baselines[name] ?? [];
  let baseline = '';

  test('does its work', async () => {
    const { text, all } = await observe(baselineOf(mode), (output) => expected.test(output));
    baseline = all;
    expect(expected.test(text), all).toBe(true);
  });

  for (const option of mode.used) {
    const evidence = evidenceOf(mode, option);
    if (typeof evidence !== 'string' && !Array.isArray(evidence)) continue;
    test(`uses ${labelOf(option)}`, async () => {
      const [value, effect, more] = typeof evidence === 'string' ? [evidence] : evidence;
      const shows = (output: string): boolean =>
        effect === undefined
          ? output.includes(fill(value))
          : new RegExp(fill(effect.source), effect.flags).test(output);
      const added =
        more === undefined
          ? {}
          : parse([...mode.command.name.split(' '), ...more.split(' ')]).values;
      const values = { ...parse(baselineOf(mode)).values, ...added, [option.key]: value };
      const words = wordsOf(mode.command, values);
      // The value must reach the same mode, and not just fail validation.
      const parsed = parse(words.map(fill));
      const { input, warnings } = mode.command.check(parsed.values, parsed.typed);
      expect([modeOf(mode.command, input), warnings]).toEqual([mode.mode, []]);
      const { all } = await observe(
        words,
        (output) => expected.test(output) || (shows(output) && !shows(baseline)),
      );
      expect(shows(all), `${words.join(' ')}\n${all.slice(0, 350)}`).toBe(!shows(baseline));
    });
  }
});

test('no baseline changed the settings of a channel, so --dry-run and --out had their effect', async () => {
  expect(await settings()).toEqual(settingsBefore);
});

const attempt = (line: string) => observe(line.split(' '), () => false);

test('verify --data compares the channel id with --genesis', async () => {
  const matching = await done('verify --data {data} --genesis {genesis}');
  expect(matching).toMatch(/mychannel: .*\n {2}The channel id \w+ matches /);
  // This is another ledger with the same name.
  save('foreign', new ModelChannel().genesis);
  const { text, exitCode } = await attempt('verify --data {data} --genesis {foreign}');
  expect([exitCode, text]).toEqual([5, expect.stringContaining('does not hold that ledger')]);
});

test('submit --lines keeps the order of its lines, except with --unordered', async () => {
  const submitting = vi.spyOn(ChannelClient.prototype, 'submitMany');
  await done('submit -c load --lines {table} --records csv --id-prefix a');
  await done('submit -c load --lines {table} --records csv --id-prefix b --unordered');
  expect(submitting.mock.calls.map(([, options]) => options?.ordered === true)).toEqual([
    true,
    false,
  ]);
  submitting.mockRestore();
});

test('a file for another channel than --channel is rejected', async () => {
  const { text, exitCode } = await attempt('channel config apply -f {change} -c load');
  expect([exitCode, text]).toEqual([2, expect.stringContaining('is for the channel mychannel')]);
});

test('a typo in a key is reported even with --after', async () => {
  expect((await attempt('history acount -c mychannel --after 1')).exitCode).toBe(3);
});

test.each(['', ' --json', ' --transactions', ' --transactions --json'])(
  'follow%s prints the same for an archive as for its channel',
  async (format) => {
    await done('submit -c mychannel --author {cluster}/keys/app.signing.nk signed');
    await done('archive -c mychannel --to {archive} --once');
    const archive = 'follow --archive {archive} --genesis {genesis}';
    const count = (await done(`${archive}${format} --json`)).split('\n').length;
    const live = await done(`follow -c mychannel --from 0 --count ${count}${format}`);
    // A live stream also reports positions, and can receive a block before its certificate.
    const expected = live
      .replace(/^.*"transactions":\[\]\}\n/gm, '')
      .replaceAll('"certified":false', '"certified":true');
    expect(await done(`${archive}${format}`)).toBe(expected);
  },
);

test('follow says when its range is empty', async () => {
  const { text } = await attempt('follow -c mychannel --from newest --until 1d');
  expect(text).toContain('no blocks in this range');
});

test('channel remove deletes nothing with --dry-run or --out, even after --detach', async () => {
  await done('channel remove -c load --yes --detach');
  expect(await done('channel remove -c load --dry-run')).toContain('would be removed');
  expect((await attempt('channel remove -c load --out {scratch}/removal.yaml')).exitCode).toBe(2);
  await done('fetch 1 -c load');
  expect(await done('channel remove -c load')).toContain('deleted its blocks');
});

/** Starts a server in its own process, and returns the file with its output. */
async function start(line: string): Promise<() => string> {
  const outputFile = fill('{new}');
  const words = [...line.split(' ').map(fill), '--dir', cluster.directory];
  const parameters = [cairnProgram, ...words];
  const server = await startGuarded({ command: process.execPath, parameters, outputFile });
  onTestFinished(async () => {
    await server.kill();
  });
  return () => readFileSync(outputFile, 'utf8');
}

async function statusOf(port: number, path: string, host: string): Promise<number> {
  const send = () => request(port, [`GET ${path} HTTP/1.1`, `Host: ${host}`]).catch(() => null);
  return (await until('the server listens', send)).status;
}

test('gateway uses --hosts, --idle-timeout-ms, --users-file and --log-level', async () => {
  const { http: port } = await findFreePorts();
  const options =
    '--hosts ledger.example --idle-timeout-ms 7000 --users-file {table} --log-level error';
  const output = await start(`gateway --port ${port} ${options}`);
  const url = `http://127.0.0.1:${port}/v1/channels`;
  expect(await statusOf(port, '/v1/channels', 'ledger.example')).toBe(503);
  expect(await statusOf(port, '/v1/channels', 'other.example')).toBe(421);
  expect((await fetch(url)).headers.get('Keep-Alive')).toBe('timeout=7');
  expect(output()).not.toContain('Serving');
});

test('archive --serve uses --hosts', async () => {
  const { http: port } = await findFreePorts();
  await start(`archive --to {archive} --serve 127.0.0.1:${port} --hosts ledger.example`);
  expect(await statusOf(port, '/place', 'ledger.example')).toBe(200);
  expect(await statusOf(port, '/place', 'other.example')).not.toBe(200);
});

test('init uses --prefix', async () => {
  const ports = '--nats-port 0 --http-port 0 --operations-port 0';
  await done(`init --dir {scratch}/prefixed --orderers 1 ${ports} --prefix elsewhere`);
  const settings = await done('config print orderer1 --dir {scratch}/prefixed');
  expect(settings).toMatch(/prefix +elsewhere/);
});

test('channel create reports no difference for administrators in any order', async () => {
  const { administrators } = JSON.parse(await done('admin list -c mychannel --json'));
  const define = (keys: string[]) =>
    save('shared.yaml', `channel: shared\npolicies: { admins: { keys: [${keys}] } }\n`);
  const create = async () => (await attempt('channel create -f {scratch}/shared.yaml')).text;
  define(administrators.toReversed());
  expect(await create()).toContain('created shared');
  expect(await create()).toMatch(/^[^\n]*shared exists[^\n]*$/);
  define(administrators.slice(1));
  expect(await create()).toContain('policies.admins.keys');
});
