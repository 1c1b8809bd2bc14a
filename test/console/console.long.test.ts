/** Tests the web console in real Chromium against three real orderers. */

import { readFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { listenDuringTest } from '../support/listen.ts';
import { hasProgram } from '../support/programs.ts';
import { settled } from '../support/settled.ts';
import { startTcpProxy } from '../support/tcp-proxy.ts';
import { violationsIn } from './accessibility.ts';

const program = '/usr/bin/chromium';
const hasChromium = hasProgram('chromium');
if (!hasChromium) process.stderr.write(`SKIPPED: console.long.test.ts needs ${program}\n`);

describe.skipIf(!hasChromium)('the console', () => {
  let cluster: LocalCluster;
  let browser: Browser;
  let url: string;
  let key: string;

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([
      startLocalCluster(3),
      chromium.launch({ executablePath: program, args: ['--no-sandbox'] }),
    ]);
    url = cluster.clusterJson().console!;
    key = readFileSync(join(cluster.dir, 'keys', 'console.key'), 'utf8').trim();
    for (const payload of ['plain text', '{"from": "alice", "amount": 5}']) {
      await cluster.run(['submit', '-c', 'mychannel', payload]);
    }
  }, 90_000);
  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  }, 60_000);

  /** Also collects the browser's errors. */
  async function open(path: string, options: Parameters<Browser['newContext']>[0] = {}) {
    const context: BrowserContext = await browser.newContext(options);
    onTestFinished(async () => {
      // Pages keep polling. A route handler that is still in `route.fetch()` when its context closes
      // would cause an unhandled rejection, which fails the whole run.
      for (const each of context.pages()) await each.unrouteAll({ behavior: 'ignoreErrors' });
      await context.close();
    });
    const page: Page = await context.newPage();
    const complaints: string[] = [];
    page.on('console', (message) => {
      if (message.type() === 'error') complaints.push(message.text());
    });
    page.on('pageerror', (error) => complaints.push(`${error}`));
    const show = () => page.goto(`${url}${path}`);
    return { page, complaints, show };
  }

  test('shows an election after a click kills the leader, and the chain keeps growing', async () => {
    const { page, complaints, show } = await open(`/channels/mychannel/cluster#${key}`);
    await show();
    const leader = page.locator('tr.leader th[scope=row]');
    const former = (await leader.textContent())!;
    onTestFinished(async () => {
      await cluster.run(['start', former]);
      await settled(cluster.dir);
    });
    await page.getByRole('button', { name: `kill ${former}` }).click();
    const happened = page.locator('.happenings li');
    await happened.filter({ hasText: `${former} is no longer the leader` }).waitFor();
    const elected = happened.filter({ hasText: /orderer\d leads in term \d+/ });
    // On a busy machine, a second election can follow the first.
    const isShown = async (): Promise<boolean> => {
      const [text = ''] = await elected.allTextContents();
      const [next] = /orderer\d/.exec(text) ?? [former];
      return next !== former && (await leader.allTextContents()).includes(next);
    };
    await expect.poll(isShown).toBe(true);
    await page.getByRole('status').filter({ hasText: '2 of 3 up' }).waitFor();
    await page.locator('tr.down th', { hasText: former }).waitFor();

    const { stdout } = await cluster.run(['submit', '-c', 'mychannel', 'after', '--json']);
    const { block } = JSON.parse(stdout) as { block: number };
    const card = page.locator('.block.verified', {
      has: page.locator(`a[href$="/blocks/${block}"]`),
    });
    await card.waitFor();
    await page.getByRole('button', { name: `start ${former}` }).click();
    await page.getByRole('status').filter({ hasText: '3 of 3 up' }).waitFor();
    expect(complaints).toEqual([]);
  }, 90_000);

  test('shows the verdict, problems and next steps that "cairn status" reports', async () => {
    const { page, show } = await open('/channels/audit/cluster');
    await show();
    await page.locator('.health.good', { hasText: 'Healthy' }).waitFor();
    await cluster.run(['channel', 'freeze', '-c', 'audit']);
    onTestFinished(async () => void (await cluster.run(['channel', 'unfreeze', '-c', 'audit'])));
    await page.locator('.health.bad', { hasText: 'Unavailable: Frozen' }).waitFor();
    const { stdout } = await cluster.run(['status', '-c', 'audit', '--json']);
    // The CLI and the page run separate surveys, and either one can include a transient problem.
    const { message, nextStep } = JSON.parse(stdout).channels[0].problems.find(
      ({ code }: { code: string }) => code === 'FROZEN',
    );
    await expect
      .poll(() => page.locator('.problems').textContent())
      .toContain(`${message}${nextStep}`);
    expect(await violationsIn(page)).toEqual([]);
    await page.goto(`${url}/channels`);
    await page.locator('.health.bad', { hasText: '1 unavailable, 1 healthy' }).waitFor();
  }, 60_000);

  test('marks forked copies, and shows the next step for each of them', async () => {
    const { page, show } = await open('/channels/mychannel/cluster');
    const forked = ['orderer1', 'orderer2'];
    const problems = forked.map((name) => ({
      code: 'CHANNEL_FORKED',
      severity: 'error',
      members: [name],
      message: `${name} has abandoned blocks.`,
      nextStep: `Add ${name} again.`,
    }));
    await page.route('**/mychannel/status?*', async (route) => {
      const status = await (await route.fetch()).json();
      await route.fulfill({ json: { ...status, problems } });
    });
    await show();
    await page.locator('.problems', { hasText: problems[0]!.message }).waitFor();
    // The page hides these problems while it is waiting for the gateway.
    await expect
      .poll(() => page.locator('.problems .quiet').allTextContents())
      .toEqual(problems.map(({ nextStep }) => nextStep));
    const rows = page.locator('.members tr', { hasText: 'forked' });
    await expect.poll(() => rows.locator('th').allTextContents()).toEqual(forked);
    await expect.poll(() => page.locator('.orderer .role', { hasText: 'forked' }).count()).toBe(2);
  }, 60_000);

  test('recovers after its connections are silently dropped', async () => {
    const { page } = await open('/');
    const proxy = await startTcpProxy(url);
    onTestFinished(() => proxy.close());
    await page.goto(`${proxy.url}/channels/mychannel/cluster`);
    const well = page.getByText('3 of 3 up').first();
    await well.waitFor();
    // Wait for the other requests to finish. If they still occupied the open connections, the next
    // poll would open a new connection, which the proxy would not drop.
    await page.getByText('certified by a majority').waitFor();
    await page.locator('.block.verified a[href$="/blocks/0"]').waitFor({ state: 'attached' });
    proxy.dropSilently();
    // The page must not blame the orderers, which are healthy.
    await page.locator('.health.quiet', { hasText: 'Waiting for the gateway' }).waitFor();
    // If the browser has opened all six connections, two status polls in a row get a dropped one.
    // Their timeouts and the pauses after them add up to 32 s.
    await well.waitFor({ timeout: 60_000 });
  }, 90_000);

  test('has no buttons to control orderers unless it is opened with the console key', async () => {
    const { page, complaints, show } = await open('/channels/mychannel/cluster');
    await show();
    await page.locator('tr.leader').waitFor();
    expect(await page.getByRole('button', { name: /^kill/ }).count()).toBe(0);
    const kill = `${url}/v1/local/orderers/orderer1/kill`;
    expect((await fetch(kill, { method: 'POST' })).status).toBe(403);
    expect(complaints).toEqual([]);
  }, 30_000);

  test('prompts for a token in plain language, and reports an unknown token', async () => {
    const { page, show } = await open('/');
    await page.route('**/v1/channels', async (route) => {
      const isGiven = (await route.request().headerValue('authorization')) !== null;
      const message = isGiven
        ? 'The token does not belong to any user.'
        : 'Send "Authorization: Bearer TOKEN".';
      const error = { code: 'NOT_AUTHENTICATED', message, retryable: false };
      await route.fulfill({ status: 401, json: { status: 401, error } });
    });
    await show();
    const alert = page.getByRole('alert');
    await alert.waitFor();
    expect(await alert.textContent()).toBe('Ask your administrator for a token.');
    expect(await violationsIn(page)).toEqual([]);
    await page.getByLabel('Token').fill('wrong');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await alert.filter({ hasText: 'The token does not belong to any user.' }).waitFor();
  }, 30_000);

  test('labels the figures in the channel list, even on a phone', async () => {
    const { page, show } = await open('/channels', { viewport: { width: 1280, height: 800 } });
    await show();
    await page.getByRole('columnheader', { name: 'blocks per second (last minute)' }).waitFor();
    await page.setViewportSize({ width: 390, height: 844 });
    const row = page.getByRole('row', { name: 'mychannel' });
    const read = () => row.ariaSnapshot();
    await expect.poll(read).toMatch(/blocks: \d+.* [\d.]+ blocks per second/s);
    // The rate is averaged over a whole minute, so it must stay above zero after a few idle
    // seconds.
    for (let number = 0; number < 5; number++) {
      await cluster.run(['submit', '-c', 'mychannel', `block ${number}`]);
    }
    await expect.poll(read).not.toMatch(/ 0\.0 blocks per second/);
    await page.waitForTimeout(6_000);
    expect(await read()).not.toMatch(/ 0\.0 blocks per second/);
  }, 30_000);

  test("fits the longest role name inside its orderer's circle", async () => {
    const { page, show } = await open('/channels/mychannel/cluster');
    await show();
    // Roles can change at any time, so use any orderer but the leader, whose label is lower.
    const selector = '.orderer:not(.leader)';
    await page.locator(selector).first().waitFor();
    const [text, room] = await page.evaluate<[number, number]>(`(() => {
      const orderer = document.querySelector('${selector}');
      orderer.setAttribute('class', 'orderer pre-candidate');
      const role = orderer.querySelector('.role');
      role.textContent = 'pre-candidate';
      const radius = orderer.querySelector('.body').r.baseVal.value - 2;
      const below = role.y.baseVal.getItem(0).value;
      return [role.getComputedTextLength(), 2 * Math.sqrt(radius ** 2 - below ** 2)];
    })()`);
    expect(text).toBeLessThan(room);
  }, 30_000);

  test('shows a block that fails verification in red, with the reason', async () => {
    const { page, show } = await open('/channels/mychannel/blocks/1');
    await page.route(/\/blocks\/1\?/, async (route) => {
      const response = await route.fetch();
      const body = await response.body();
      body[body.length - 1]! ^= 1;
      await route.fulfill({ response, body });
    });
    await show();
    const verification = page.locator('.verification');
    await verification.getByText('This block failed verification').waitFor();
    expect(await verification.locator('li.bad').textContent()).toMatch(
      /transactions do not hash to transactionsRoot/,
    );
    await page.goto(`${url}/channels/mychannel/cluster`);
    await page.locator('.block.broken a[href$="/blocks/1"]').waitFor();
  }, 60_000);

  test('finds a block by its number and its hash, and a transaction by its id', async () => {
    const { stdout } = await cluster.run([
      'submit',
      '-c',
      'mychannel',
      'x',
      '--id',
      'a-1',
      '--json',
    ]);
    const { block, blockHash } = JSON.parse(stdout) as { block: number; blockHash: string };
    const { page, complaints, show } = await open('/');
    await show();
    for (const [text, path] of [
      [`${block}`, `/blocks/${block}`],
      [blockHash, `/blocks/${block}`],
      [blockHash.slice(0, 8), `/blocks/${block}`],
      ['a-1', '/transactions/a-1'],
    ] as const) {
      await page.goto(`${url}/channels/mychannel`);
      await page.getByRole('searchbox').waitFor();
      await page.keyboard.press('/');
      await page.keyboard.type(text);
      await page.keyboard.press('Enter');
      await page.waitForURL(`${url}/channels/mychannel${path}`);
    }
    expect(complaints).toEqual([]);
  }, 60_000);

  test('shows when a transaction was ordered, and finds transactions in other channels', async () => {
    const there = ['submit', '-c', 'audit', 'y', '--id', 'a-2', '--json'];
    const { block, blockHash } = JSON.parse((await cluster.run(there)).stdout);
    const { page, complaints, show } = await open('/channels/mychannel/transactions/a-2');
    await show();
    await page.getByRole('link', { name: 'Found in audit.' }).click();
    await page.getByRole('heading', { name: 'Transaction a-2' }).waitFor();
    expect(new URL(page.url()).pathname).toBe('/channels/audit/transactions/a-2');
    const now = new Date((await page.locator('time').first().getAttribute('datetime')) ?? '');
    expect(Math.abs(Date.now() - now.getTime())).toBeLessThan(60_000);
    await page.goto(`${url}/channels/mychannel`);
    await page.getByRole('searchbox').fill(blockHash);
    await page.getByRole('searchbox').press('Enter');
    await page.getByRole('link', { name: 'Found in audit.' }).click();
    await page.waitForURL(`${url}/channels/audit/blocks/${block}`);
    expect(complaints).toEqual([]);
  }, 60_000);

  test('updates the page of a missing transaction once it is ordered', async () => {
    const { page, show } = await open('/channels/audit/transactions/late');
    await show();
    await page.getByText('audit has no transaction with this id').waitFor();
    await cluster.run(['submit', '-c', 'audit', 'z', '--id', 'late']);
    await page.getByText('verified by this browser').waitFor();
  }, 90_000);

  test('shows settings that were changed while their page is open', async () => {
    const { page, show } = await open('/channels/audit/settings');
    await show();
    await page.getByText('maxTransactions: ').waitFor();
    await cluster.run(['channel', 'config', 'set', 'batch.maxTransactions=77', '-c', 'audit']);
    await page.getByText('maxTransactions: 77').waitFor();
  }, 90_000);

  describe('a proof', () => {
    const name = 'payment-17.tlog-proof';
    const mimeType = 'application/octet-stream';
    const proofs = new Map<string, Buffer>();

    beforeAll(async () => {
      for (const channel of ['mychannel', 'audit']) {
        await cluster.run(['submit', '-c', channel, 'pay 5 to alice', '--id', 'payment-17']);
        const { stdout } = await cluster.run(['prove', 'payment-17', '-c', channel]);
        proofs.set(channel, Buffer.from(stdout));
      }
    }, 60_000);

    test('that is dropped on a page is verified offline', async () => {
      const { page, show } = await open('/channels/mychannel');
      await show();
      await page.getByRole('link', { name: 'Verify a proof' }).click();
      await page.getByText('block 0 of mychannel from this gateway').waitFor();
      const text = `${proofs.get('mychannel')}`.replaceAll('\n', ' \r\n');
      await page.getByRole('status').filter({ hasText: '3 of 3 up' }).waitFor();
      await page.context().setOffline(true);
      const file = JSON.stringify([[`\ufeff${text}`], name]);
      const dropped = await page.evaluateHandle(
        `(() => { const data = new DataTransfer(); data.items.add(new File(...${file})); return data; })()`,
      );
      await page.dispatchEvent('body', 'drop', { dataTransfer: dropped });
      await page.getByRole('heading', { name: '✓ payment-17 is in mychannel' }).waitFor();
      // Transactions are numbered from 0, as in the CLI.
      await page.getByText(/^transaction 0 of block \d+$/).waitFor();
      const certified = page.getByRole('row').filter({ hasText: 'Signed by' });
      expect(await certified.textContent()).toMatch(/orderer\d.* and orderer\d/);
      await page.getByText('pay 5 to alice').first().waitFor();
    }, 60_000);

    test('that is invalid or belongs to another channel is reported as such', async () => {
      const { page, show, complaints } = await open('/channels/mychannel/proof');
      await show();
      const choose = async (buffer: Buffer, heading: string): Promise<void> => {
        await page.getByLabel(/^Proof/).setInputFiles({ name, mimeType, buffer });
        await page.getByRole('heading', { name: heading }).waitFor();
      };
      await choose(Buffer.from('%PDF-1.7'), `✗ ${name} is not a proof`);
      const text = `${proofs.get('mychannel')}`;
      await choose(Buffer.from(text.slice(0, 700)), `✗ ${name} was altered or damaged`);
      await choose(Buffer.from(text.replace(/^index \d+/m, 'index 1')), `✗ ${name} is invalid`);
      await choose(proofs.get('audit')!, `${name} belongs to another channel`);
      await page.getByRole('link', { name: 'Verify it there' }).click();
      await page.getByRole('heading', { name: '✓ payment-17 is in audit' }).waitFor();
      expect(complaints).toEqual([]);
    }, 60_000);

    test("can be saved from its transaction's page", async () => {
      const { page, show } = await open('/channels/mychannel/transactions/payment-17');
      await show();
      const download = page.waitForEvent('download');
      await page.getByRole('button', { name: 'Save the proof' }).click();
      const saved = await download;
      expect(saved.suggestedFilename()).toBe(name);
      // Simulate a file that was saved in the Windows code page.
      const text = readFileSync(await saved.path(), 'utf8').replaceAll('—', '\u0097');
      const buffer = Buffer.from(text, 'latin1');
      const genesis = page.waitForEvent('download');
      await page.getByRole('button', { name: 'Save block 0' }).click();
      expect((await genesis).suggestedFilename()).toBe('mychannel.genesis');
      expect(readFileSync(await (await genesis).path())).toEqual(
        readFileSync(join(cluster.dir, 'channels', 'mychannel.genesis')),
      );
      await page.getByRole('link', { name: 'Verify a proof' }).click();
      await page.getByLabel(/^Proof/).setInputFiles({ name, mimeType, buffer });
      await page.getByRole('heading', { name: '✓ payment-17 is in mychannel' }).waitFor();
      await page.getByText('also confirms').waitFor();
      expect(await violationsIn(page)).toEqual([]);
    }, 60_000);
  });

  test('shows the certified height, and rejects a height that a majority has not signed', async () => {
    const { page, show } = await open('/channels/mychannel/cluster');
    await show();
    const blocks = page.getByRole('heading', { name: /^Blocks/ });
    // The certified height can still rise until it covers the last block.
    const { height } = await settled(cluster.dir);
    const certified = ` ${height} so far, ${height} certified by a majority`;
    await blocks.filter({ hasText: certified }).waitFor();
    await page.route('**/log/**/update/**', async (route) => {
      const response = await route.fetch();
      const body = (await response.text()).replace(/(\ncairn\/.*\n)\d+\n/, '$1999999\n');
      await route.fulfill({ response, body });
    });
    await page.getByRole('alert').filter({ hasText: 'failed verification' }).waitFor();
    expect(await blocks.textContent()).toContain(certified);
  }, 60_000);

  test('recovers automatically when the gateway reconnects to NATS', async () => {
    const { page, show } = await open('/channels/mychannel/cluster');
    const rejection = { code: 'DISCONNECTED', message: 'The connection to NATS is down.' };
    const reject = (pattern: string) =>
      page.route(pattern, (route) =>
        route.fulfill({ status: 503, json: { status: 503, error: rejection } }),
      );
    await reject('**/v1/**');
    await show();
    await page.getByRole('alert').filter({ hasText: rejection.message }).waitFor();
    await page.unroute('**/v1/**');
    await page.locator('tr.leader').waitFor();
    await reject('**/live*');
    await page.reload();
    await page.getByRole('status').filter({ hasText: rejection.message }).waitFor();
    expect(await page.locator('tr.unknown').count()).toBe(3);
    await page.unroute('**/live*');
    await page.getByRole('status').filter({ hasText: '3 of 3 up' }).waitFor();
  }, 60_000);

  test('works under a path prefix behind a reverse proxy', async () => {
    const proxy = createServer((incoming, outgoing) => {
      const { method, headers } = incoming;
      const target = url + incoming.url!.replace('/ledger', '');
      const forward = request(target, { method, headers }, (reply) => {
        outgoing.writeHead(reply.statusCode!, reply.headers);
        reply.pipe(outgoing);
      });
      incoming.pipe(forward.on('error', () => outgoing.destroy()));
    });
    const below = `http://127.0.0.1:${await listenDuringTest(proxy)}/ledger`;
    const { page, complaints } = await open('/');
    await page.goto(`${below}/channels/mychannel/blocks/1`);
    await page.getByText('Verified by this browser').waitFor();
    await page.getByRole('link', { name: 'Cairn' }).click();
    await page.locator('.transactions').waitFor();
    expect(page.url()).toBe(`${below}/`);
    expect(complaints).toEqual([]);
  }, 60_000);

  test.each([
    ['/', ['certified']],
    ['/channels', ['2 channels', /\d of 3 up/]],
    ['/channels/mychannel/cluster', ['Orderers']],
    ['/channels/mychannel/nowhere', ['Page not found']],
    ['/channels/mychannel/search?q=nothing', ['must match exactly', 'may still exist']],
    ['/channels/mychannel/proof', ['from this gateway']],
    [
      '/channels/mychannel/settings',
      ['maxTransactions: ', /orderer\d in term \d+, from block 1 onward/],
    ],
    ['/channels/mychannel/blocks/0', ['Verified by this browser', 'batch.timeoutMs']],
    ['/channels/mychannel/blocks/2', ['from alice']],
  ])(
    'opens %s directly, and is accessible',
    async (path, texts) => {
      const { page, complaints, show } = await open(path);
      await show();
      for (const text of texts) await page.getByText(text).first().waitFor();
      expect(await violationsIn(page)).toEqual([]);
      expect(complaints).toEqual([]);
    },
    60_000,
  );

  test('shows who is signed in, signs out, and notices a revoked token', async () => {
    // The first token makes the REST API require tokens, so no other test can use this cluster.
    const own = await startLocalCluster(1);
    onTestFinished(() => own.close());
    await own.run(['submit', '-c', 'mychannel', 'plain text']);
    await own.run(['user', 'add', 'ada', '--http', '--expires', '1h']);
    const token = readFileSync(join(own.dir, 'keys', 'ada.token'), 'utf8').trim();
    const { page } = await open('/');
    const signIn = async () => {
      await page.getByLabel('Token').fill(token);
      await page.getByRole('button', { name: 'Sign in' }).click();
      await page.getByText('plain text').first().waitFor();
      await page.getByRole('banner').getByText('ada', { exact: true }).waitFor();
    };
    await page.goto(`${own.clusterJson().console}/channels/mychannel/blocks/1`);
    await signIn();
    expect(await violationsIn(page)).toEqual([]);
    await page.setViewportSize({ width: 390, height: 844 });
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
    await page.getByRole('button', { name: 'Sign out' }).click();
    await page.getByText('Ask your administrator for a token.').waitFor();
    expect(await page.evaluate('JSON.stringify([sessionStorage, localStorage])')).not.toContain(
      token,
    );
    await signIn();
    await own.run(['user', 'rotate', 'ada', '--expires', '1h', '--overlap', '0s']);
    await page.getByRole('heading', { name: 'Sign in to Cairn' }).waitFor({ timeout: 45_000 });
    await page.getByText('The token does not belong to any user.').waitFor();
  }, 90_000);
});
