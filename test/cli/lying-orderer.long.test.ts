/**
 * Tests the worst case, in which the only responding orderer lies. No reader must believe it. The
 * gateway in front of the console and the witness verifies nothing, because the console and the
 * witness verify the data themselves.
 */

import { execFile } from 'node:child_process';
import { existsSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { type ChannelClient, createClient, realClock, realRandom } from '@cairn/client';
import { type ForkError, verifyProof } from '@cairn/client/verification';
import { Gateway } from '@cairn/gateway';
import { AllowedHosts, type RunningServer, startServer } from '@cairn/http';
import { toHex, utf8, utf8Decode } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { type Bus, connectNatsBus, subjectsOf } from '@cairn/transport';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { cairnHere, cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { firstVoters, ModelChannel, repliesOf } from '../support/model-channel.ts';
import { startNatsServer, type TestNatsServer } from '../support/nats-server.ts';
import { hasProgram } from '../support/programs.ts';
import { type Story, serveScriptedChannel } from '../support/scripted-channel.ts';
import { canTrace, checkSyncs, traceOptions } from '../support/sync-trace.ts';
import { until } from '../support/until.ts';

const program = '/usr/bin/chromium';
const hasChromium = hasProgram('chromium');
if (!hasChromium)
  process.stderr.write(`SKIPPED: console of lying-orderer.long.test.ts needs ${program}\n`);

const CHANNEL = 'mychannel';

/** Builds ten blocks, of which the last five depend on `note`. */
function history(note: string, ageS = 0): ModelChannel {
  const channel = new ModelChannel(firstVoters, CHANNEL);
  channel.grow(4);
  channel.grow(5, note);
  channel.timeS = Math.floor(Date.now() / 1000) - ageS;
  return channel;
}

const [honest, forged] = [history(''), history(' to mallory')];
const [liar] = forged.config.nodes;
/** The forged history, signed only by the lying orderer. */
const ownTree: ModelChannel = Object.create(forged, {
  checkpoint: { value: () => forged.checkpoint({ by: [liar!] }) },
});

const truth: Story = { blocks: honest, height: 10, tree: repliesOf(honest) };
const lies = {
  'forged blocks': { ...truth, blocks: forged },
  'a tree that it alone has signed': { ...truth, blocks: forged, tree: repliesOf(ownTree) },
  'old heads': { ...truth, height: 6, tree: repliesOf(history('', 3_600), 6) },
  'a second history': { ...truth, blocks: forged, tree: repliesOf(forged) },
} satisfies Record<string, Story>;

let nats: TestNatsServer;
let server: RunningServer;
let gateway: Gateway;
let folder: GuardedDirectory;
let browser: Browser | null = null;
const buses: Bus[] = [];
let story: Story = truth;
let requested = 0;

beforeAll(async () => {
  folder = makeGuardedDirectory('cairn-liar-');
  writeFileSync(join(folder.path, 'block0'), honest.genesis);
  [nats, browser] = await Promise.all([
    startNatsServer(),
    hasChromium ? chromium.launch({ executablePath: program, args: ['--no-sandbox'] }) : null,
  ]);
  for (const name of ['orderer1', 'gateway', 'program']) {
    const options = { servers: [nats.url], credentials: { kind: 'none' }, name } as const;
    buses.push(await connectNatsBus(options));
  }
  const [ofOrderer, ofGateway] = buses as [Bus, Bus];
  serveScriptedChannel(ofOrderer, CHANNEL, 'orderer1', () => {
    requested += 1;
    return story;
  });
  gateway = new Gateway({
    bus: ofGateway,
    subjects: subjectsOf(),
    name: 'test',
    version: '0.0.0',
    natsServers: [],
    orderer: null,
    streamsMax: 10,
    usersFile: null,
    log: { debug: () => {}, info: () => {}, error: () => {} },
  });
  const hosts = new AllowedHosts([]);
  server = await startServer(gateway.app, { host: '127.0.0.1', port: 0, setting: 'http', hosts });
}, 90_000);
afterAll(async () => {
  await browser?.close();
  gateway?.close();
  await server?.close();
  await Promise.all(buses.map((bus) => bus.close()));
  await nats?.stop();
  folder?.remove();
});
beforeEach(() => {
  story = truth;
});

/** Creates a reader with no prior knowledge of the channel. */
function reader(): ChannelClient {
  const ports = { clock: realClock, random: realRandom, crypto: nodeCrypto };
  return createClient(buses[2]!, ports).channel(CHANNEL, { genesis: honest.genesis });
}

async function cairn(...words: string[]) {
  const connection = ['--server', nats.url, '--timeout-ms', '3000'];
  const { exitCode, stdout, stderr } = await cairnHere([...words, '-c', CHANNEL, ...connection]);
  return { exitCode, stdout, text: stdout + stderr };
}

/** Returns the output of an offline `cairn verify --evidence`. */
async function judged(evidence: string): Promise<string> {
  const [file, genesis] = ['evidence', 'block0'].map((name) => join(folder.path, name));
  writeFileSync(file!, evidence);
  const words = ['verify', '--evidence', file!, '--genesis', genesis!];
  const { exitCode, stdout } = await cairnHere(words);
  expect(exitCode).toBe(0);
  return stdout;
}

const namesAll =
  /two histories[\s\S]*orderer1 signed both[\s\S]*orderer2 signed both[\s\S]*orderer3 signed both/;

/** Runs `cairn witness` for the duration of the callback. */
async function witnessed(name: string, during: (directory: string) => Promise<void>) {
  const [genesis, data] = [
    join(folder.path, 'block0'),
    join(folder.path, name.replaceAll(' ', '-')),
  ];
  const controller = new AbortController();
  onTestFinished(() => controller.abort());
  const words = ['witness', '--genesis', genesis, '--from', `http://127.0.0.1:${server.port}`];
  words.push('--data', data, '--port', '0', '--interval-ms', '100', '--timeout-ms', '2000');
  const ended = cairnHere(words, { signal: controller.signal });
  await during(join(data, `${CHANNEL}-${honest.channelId}`));
  controller.abort();
  return (await ended).stderr;
}

const signedRoot = (files: string): string | undefined =>
  existsSync(`${files}.json`)
    ? JSON.parse(readFileSync(`${files}.json`, 'utf8')).checkpoint.split('\n')[2]
    : undefined;

const looks = async (): Promise<void> => {
  const before = requested;
  await until('the witness has looked some times', () => requested > before + 40);
};

async function open(path: string): Promise<Page> {
  const page = await browser!.newPage();
  onTestFinished(() => page.close());
  await page.goto(`http://127.0.0.1:${server.port}/channels/${CHANNEL}${path}`);
  return page;
}

const honestRoot = honest.checkpoint().text.split('\n')[2];

describe('the library', () => {
  test('rejects forged blocks, and proves the genuine block', async () => {
    story = lies['forged blocks'];
    const channel = reader();
    await expect(channel.block(7)).rejects.toMatchObject({ code: 'VERIFICATION_FAILED' });
    const { payload } = verifyProof(await channel.prove('tx-7-a'), { genesis: honest.genesis });
    expect(utf8Decode(payload)).toBe('tx-7');
  });

  test("reports that a majority has not signed the lying orderer's Merkle tree", async () => {
    story = lies['a tree that it alone has signed'];
    expect(await reader().block(7)).toMatchObject({ certified: false });
    const rejected = { code: 'VERIFICATION_FAILED' };
    await expect(reader().block(7, { certified: true, timeoutMs: 2_000 })).rejects.toMatchObject(
      rejected,
    );
    await expect(reader().prove('tx-7-a', { timeoutMs: 2_000 })).rejects.toMatchObject(rejected);
    const light = await reader().light();
    await expect(light.update()).rejects.toMatchObject(rejected);
  });

  test('reports a stale checkpoint', async () => {
    story = lies['old heads'];
    const light = await reader().light();
    await expect(light.update()).rejects.toMatchObject({ code: 'STALE' });
  });

  test('finds the latest settings although the orderer reports older ones', async () => {
    const changed = new ModelChannel(firstVoters, CHANNEL);
    changed.timeS = honest.timeS;
    changed.exchange([
      [2, 0],
      [3, 0],
      [4, 0],
    ]);
    story = { blocks: changed, height: changed.size, tree: repliesOf(changed), configNumber: 0 };
    const { config } = await reader().configuration();
    expect(config.members.map(({ name }) => name)).toEqual(['orderer2', 'orderer3', 'orderer4']);
  });

  test('detects a second history, and its evidence identifies the signers', async () => {
    const light = await reader().light();
    await light.update();
    story = lies['a second history'];
    const fork = (await light.update().catch((error: unknown) => error)) as ForkError;
    expect(fork.code).toBe('FORKED');
    expect(await judged(fork.evidence)).toMatch(namesAll);
  });
});

describe('the CLI', () => {
  test('detects forged blocks, and proves the genuine block', async () => {
    story = lies['forged blocks'];
    const verified = await cairn('verify');
    expect(verified).toMatchObject({
      exitCode: 5,
      text: expect.stringMatching(
        /Block 9 of mychannel on orderer1 is bad: .* a majority .* certified/,
      ),
    });
    const { stdout } = await cairn('prove', 'tx-7-a');
    expect(utf8Decode(verifyProof(stdout, { genesis: honest.genesis }).payload)).toBe('tx-7');
  });

  test("reports that a majority has not signed the lying orderer's Merkle tree", async () => {
    story = lies['a tree that it alone has signed'];
    const why = '1 of the 3 voters of block 0 signed the checkpoint, but 2 must sign';
    expect((await cairn('verify')).text).toContain(`- 0 of them certified by a majority`);
    expect((await cairn('channel', 'info')).text).toMatch(
      /certified +0 blocks\. .*1 of the 3 voters/,
    );
    for (const words of [
      ['prove', 'tx-7-a'],
      ['channel', 'info', '--policy'],
    ]) {
      expect(await cairn(...words)).toMatchObject({
        exitCode: 5,
        text: expect.stringContaining(why),
      });
    }
  });

  test('does not report a change as applied if no block contains it', async () => {
    const { channelId } = honest;
    const about = { status: 200, channel: CHANNEL, channelId, id: 'config', index: 0 };
    const respond = (block: number) =>
      utf8(JSON.stringify({ ...about, block, blockHash: toHex(honest.blocks[0]!.hash) }));
    for (const block of [0, 7, 4_711]) {
      const subscription = buses[0]!.subscribe(subjectsOf().configure(CHANNEL), ({ reply }) => {
        buses[0]!.publish(reply!, respond(block));
        buses[0]!.flush();
      });
      expect(await cairn('channel', 'freeze')).toMatchObject({
        exitCode: 5,
        text: expect.stringContaining(
          `the change is in block ${block} of mychannel, but it is not`,
        ),
      });
      subscription.close();
    }
  });

  test('reports a stale checkpoint', async () => {
    story = lies['old heads'];
    const isOld = /no majority has signed for 36\d\d seconds/;
    for (const words of [['verify'], ['channel', 'info'], ['channel', 'info', '--policy']]) {
      expect((await cairn(...words)).text).toMatch(isOld);
    }
  });

  test('detects a second history while verifying, and saves evidence that identifies the signers', async () => {
    let isSecond = false;
    const tree: Story['tree'] = (request) => {
      isSecond ||= request === 'update 10';
      return repliesOf(isSecond ? forged : honest)(request);
    };
    story = { ...truth, tree };
    const { text } = await cairn('verify');
    expect(text).toContain('signed two histories');
    const [, file = ''] = /The evidence is in (\S+)\. Run/.exec(text) ?? [];
    expect(await judged(readFileSync(file, 'utf8'))).toMatch(namesAll);
    rmSync(dirname(file), { recursive: true });
  });

  test.skipIf(!canTrace)('syncs the evidence of a second history', async () => {
    let isSecond = false;
    const tree: Story['tree'] = (request) => {
      isSecond ||= request === 'update 10';
      return repliesOf(isSecond ? forged : honest)(request);
    };
    story = { ...truth, tree };
    const root = realpathSync(folder.path);
    const trace = join(root, 'trace.log');
    const words = ['verify', '-c', CHANNEL, '--server', nats.url, '--dir', join(root, 'cluster')];
    const parameters = [...traceOptions(trace), process.execPath, cairnProgram, ...words];
    const env = { ...environmentWithoutSettings(), TMPDIR: root, NODE_DISABLE_COMPILE_CACHE: '1' };
    await expect(promisify(execFile)('strace', parameters, { env })).rejects.toThrow(
      'two histories',
    );
    expect(checkSyncs(readFileSync(trace, 'utf8'), root, false)).toEqual({
      written: [expect.stringMatching(/\.evidence$/)],
      problems: [],
    });
  });
});

describe('a witness', () => {
  test.each([
    ['forged blocks', honestRoot, /^$/],
    ['a tree that it alone has signed', undefined, /1 of the 3 voters/],
    ['old heads', undefined, /no majority has signed/],
  ] as const)('signs nothing false when it is shown %s', async (lie, root, complaint) => {
    story = lies[lie];
    let signed: string | undefined;
    const notes = await witnessed(lie, async (files) => {
      await looks();
      signed = signedRoot(files);
    });
    expect(signed).toBe(root);
    expect(notes).toMatch(complaint);
  });

  test('saves evidence that identifies the signers of a second history', async () => {
    await witnessed('second', async (files) => {
      await until('it has signed the first', () => signedRoot(files) === honestRoot);
      story = lies['a second history'];
      await until('it has evidence', () => existsSync(`${files}.evidence`));
      expect(signedRoot(files)).toBe(honestRoot);
      expect(await judged(readFileSync(`${files}.evidence`, 'utf8'))).toMatch(namesAll);
    });
  });
});

describe.skipIf(!hasChromium)('the console', () => {
  test('reports that the gateway rejected forged blocks', async () => {
    story = lies['forged blocks'];
    const page = await open('/blocks/7');
    const rejected = page
      .getByRole('alert')
      .filter({ hasText: 'differs from the block that a majority' });
    await rejected.waitFor();
  });

  test.each([
    ['forged blocks', 'A majority has certified a different block 7'],
    ['a tree that it alone has signed', '1 of the 3 voters'],
  ] as const)('shows %s in red when the gateway lies, too', async (lie, why) => {
    const page = await open('');
    const { blocks, tree } = lies[lie];
    await page.route(/\/blocks\/\d+\?/, (route) => {
      const number = Number(/(\d+)\?/.exec(route.request().url())![1]);
      return route.fulfill({ body: Buffer.from(blocks.blocks[number]!.bytes) });
    });
    await page.route(/\/log\//, (route) => {
      const request = route.request().url().split(honest.channelId)[1]!.slice(1).replace('/', ' ');
      const reply = tree(request);
      return reply === null
        ? route.fulfill({ status: 404 })
        : route.fulfill({ body: Buffer.from(reply) });
    });
    await page.goto(`${page.url()}/blocks/7`);
    await page.getByText('✗ This block failed verification').waitFor();
    expect(await page.locator('.verification li.bad').textContent()).toContain(why);
    await page.goto(page.url().replace('/blocks/7', '/transactions/tx-7-a'));
    await page.locator('.proof.bad').waitFor();
    await page.getByRole('link', { name: 'Transactions', exact: true }).click();
    await page
      .getByText(lie === 'forged blocks' ? '✗ failed' : 'failed verification')
      .first()
      .waitFor();
  });

  test('reports a stale checkpoint', async () => {
    story = lies['old heads'];
    const page = await open('');
    await page.getByRole('alert').filter({ hasText: 'certified height is stale' }).waitFor();
  });

  test('detects a second history, and saves evidence that identifies the signers', async () => {
    const page = await open('/cluster');
    await page.getByText('10 certified by a majority').waitFor();
    story = lies['a second history'];
    await page.getByRole('alert').filter({ hasText: 'two conflicting histories' }).waitFor();
    const download = page.waitForEvent('download');
    await page.getByRole('button', { name: 'Save the evidence' }).click();
    const evidence = readFileSync(await (await download).path(), 'utf8');
    expect(await judged(evidence)).toMatch(namesAll);
  });
});
