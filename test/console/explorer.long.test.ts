/** The console's transaction views, in Chromium against a real orderer. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  asHash,
  type BlockJson,
  encodeKey,
  fromHex,
  nobleCrypto,
  parseTxId,
  signTransaction,
  toHex,
  utf8,
} from '@cairn/ledger';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { commandsIn, type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { chromiumProgram, hasChromium } from '../support/page-bundles.ts';
import { settled } from '../support/settled.ts';
import { until } from '../support/until.ts';
import { violationsIn } from './accessibility.ts';
import { judgeVectors, vectors } from './proof-form.ts';

if (!hasChromium) process.stderr.write(`SKIPPED: explorer.long.test.ts needs ${chromiumProgram}\n`);

const POLL = { timeout: 30_000 };

const versions = (from: number, to: number): string[] =>
  Array.from({ length: from - to + 1 }, (_, at) => `account-7@${from - at}`);

const hostile = {
  html: ['<img src=x onerror=alert(1)><b>5</b>', '<img src=x onerror=alert(1)><b>5</b>'],
  control: ['\u001b[2J', '⟨U+001B⟩[2J'],
  override: ['pay \u202e05 to bob', 'pay ⟨U+202E⟩05 to bob'],
  hebrew: ['שלום 5', 'שלום 5'],
} as const;

describe.skipIf(!hasChromium)('the ledger explorer', () => {
  let cluster: LocalCluster;
  let browser: Browser;
  let url: string;
  /** The time of `account-7@10`. No other transaction has a later time in the same second. */
  let tenthMs: number;

  async function submit(id: string, body: string, channel = 'mychannel') {
    const init = { method: 'POST', body, headers: { 'Idempotency-Key': id } };
    const response = await fetch(`${url}/v1/channels/${channel}/transactions`, init);
    expect(response.status).toBe(200);
    return (await response.json()) as { block: number; timestampMs: number };
  }

  /** No test writes to `mychannel`, whose pages the tests compare exactly. */
  async function createChannel(channel: string): Promise<void> {
    const file = join(cluster.dir, '..', `${channel}.yaml`);
    writeFileSync(file, `channel: ${channel}\n`);
    await commandsIn(cluster.dir).done('channel', 'create', '-f', file);
    await settled(cluster.dir, { channel });
  }

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([
      startLocalCluster(1),
      chromium.launch({ executablePath: chromiumProgram, args: ['--no-sandbox'] }),
    ]);
    url = cluster.clusterJson().console!;
    for (let version = 1; version <= 60; version++) {
      await submit(`account-7@${version}`, `{"eventId":"e${version}"}`);
      if (version !== 10) continue;
      tenthMs = Date.now();
      const secondOf = (ms: number) => Math.floor(ms / 1_000);
      await until('the next second', () => secondOf(Date.now()) > secondOf(tenthMs));
    }
  }, 90_000);
  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  }, 60_000);

  async function open(path: string): Promise<Page> {
    const page = await browser.newPage({ timezoneId: 'Asia/Kolkata' });
    const errors: string[] = [];
    page.on('pageerror', (error) => errors.push(`${error}`));
    onTestFinished(async () => {
      await page.close();
      expect(errors).toEqual([]);
    });
    await page.goto(`${url}/channels/${path}`);
    return page;
  }

  const column = (page: Page, number: number) =>
    page.locator(`.transactions td:nth-child(${number})`).allTextContents();
  const expectIds = (page: Page, ids: readonly string[]) =>
    expect.poll(() => column(page, 2), POLL).toEqual(ids);

  test.each(['mychannel', 'mychannel/keys/account-7'])(
    'paginates the transactions of %s, and gives each page a URL',
    async (path) => {
      const page = await open(path);
      await expectIds(page, versions(60, 36));
      await expect.poll(() => column(page, 5), POLL).toEqual(Array(25).fill('✓ certified'));
      expect((await column(page, 1))[0]).toMatch(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC\+05:30$/);
      expect(await violationsIn(page)).toEqual([]);
      await page.getByRole('link', { name: 'Older' }).click();
      await expectIds(page, versions(35, 11));
      await page.reload();
      await expectIds(page, versions(35, 11));
      await page.getByRole('link', { name: 'Older' }).click();
      await page.getByRole('button', { name: 'Older', disabled: true }).waitFor();
      expect((await column(page, 2)).slice(0, 10)).toEqual(versions(10, 1));
      await page.getByRole('link', { name: 'Newer' }).click();
      await expectIds(page, versions(35, 11));
    },
    90_000,
  );

  test.each(['mychannel?from=40', 'mychannel/keys/account-7?from=40'])(
    'verifies the 25 blocks of %s with few requests',
    async (path) => {
      const page = await open('mychannel/proof');
      const paths: string[] = [];
      page.on('request', (request) => paths.push(new URL(request.url()).pathname));
      await page.goto(`${url}/channels/${path}`);
      await expect.poll(() => column(page, 5), POLL).toEqual(Array(25).fill('✓ certified'));
      expect(paths.filter((each) => /\/blocks|\/proof\//.test(each)).length).toBeLessThan(20);
    },
    60_000,
  );

  test("jumps to a time in the browser's time zone, and to the history of a key", async () => {
    const page = await open('mychannel');
    const jump = async (local: string): Promise<void> => {
      await page.getByLabel('Date and time').fill(local);
      await page.getByRole('button', { name: 'Jump' }).click();
    };
    const local = new Date(tenthMs + 5.5 * 3_600_000).toISOString().slice(0, 19);
    await jump(local.replace(/:00$/, ''));
    await expectIds(page, [...versions(10, 1), 'config-0']);
    await jump('2001-01-01T00:00');
    await page.getByText('The channel did not exist yet').waitFor();
    await jump('2999-01-01T00:00');
    await expectIds(page, versions(60, 36));
    await page.getByLabel('Key', { exact: true }).fill('account-7');
    await page.getByRole('button', { name: 'History' }).click();
    await page.getByText('60 versions').waitFor();
    await jump(local.replace(/:00$/, ''));
    await expectIds(page, versions(10, 1));
    expect(await violationsIn(page)).toEqual([]);
    await jump('2001-01-01T00:00');
    await page.getByText('The key had no versions yet').waitFor();
    await page.getByRole('link', { name: 'Newer' }).click();
    await expectIds(page, versions(25, 1));
    await page.goto(`${url}/channels/mychannel/keys/account-7?until=yesterday`);
    await page.getByText('The time in this link must be').waitFor();
  }, 60_000);

  test('shows new transactions unless it is paused', async () => {
    await createChannel('live');
    for (const id of versions(30, 1).toReversed()) await submit(id, '{}', 'live');
    const [page, live] = [await open('live'), await open('live')];
    await expectIds(page, versions(30, 6));
    await page.getByRole('button', { name: 'Pause' }).click();
    await submit('account-7@31', '{}', 'live');
    await expectIds(live, versions(31, 7));
    await page.getByRole('link', { name: 'Newer' }).waitFor();
    await expectIds(page, versions(30, 6));
    await page.getByRole('button', { name: 'Go live' }).click();
    await expectIds(page, versions(31, 7));
  }, 60_000);

  test('lists the matching transaction, key and block when a number is searched for', async () => {
    await createChannel('numbers');
    for (const id of versions(40, 1).toReversed()) await submit(id, '{}', 'numbers');
    await submit('42', 'invoice', 'numbers');
    await submit('42@1', '{"eventId":"e1"}', 'numbers');
    const page = await open('numbers');
    await page.getByRole('searchbox').fill('42');
    await page.keyboard.press('Enter');
    const titles = () => page.locator('.matches b').allTextContents();
    await expect.poll(titles, POLL).toEqual(['Transaction 42', 'Key 42', 'Block 42']);
    expect(await violationsIn(page)).toEqual([]);
    await page.getByRole('link', { name: 'Transaction 42' }).click();
    await page.locator('pre', { hasText: 'invoice' }).waitFor();
    expect(await violationsIn(page)).toEqual([]);
  }, 60_000);

  test('finds a transfer by its payment id, and links it to the entries that mention it', async () => {
    await createChannel('transfers');
    const transactions = [
      { id: 'payment-17', text: '{"from":"alice","to":"bob","amount":30,"status":"paid"}' },
      { key: 'alice', after: 0, text: '{"payment":"payment-17","amount":-30}' },
      { key: 'bob', after: 0, text: '{"payment":"payment-17","amount":30}' },
      { key: 'carol', after: 0, text: '{"payment":"payment-170","amount":5}' },
    ];
    const init = { method: 'POST', body: JSON.stringify({ transactions }) };
    expect((await fetch(`${url}/v1/channels/transfers/atomic-batches`, init)).status).toBe(200);
    const page = await open('transfers');
    await page.getByRole('searchbox').fill('payment-17');
    await page.keyboard.press('Enter');
    await page.waitForURL('**/transactions/payment-17');
    await page.locator('pre', { hasText: '"paid"' }).waitFor();
    await expectIds(page, ['alice@1', 'bob@1']);
    expect(await violationsIn(page)).toEqual([]);
    await page.getByRole('link', { name: 'bob@1' }).click();
    await expectIds(page, ['payment-17']);
  }, 60_000);

  test('shows an author only if the signature is valid', async () => {
    await createChannel('authors');
    const info = await (await fetch(`${url}/v1/channels/authors`)).json();
    const channelId = asHash(fromHex((info as { channelId: string }).channelId));
    const signer = nobleCrypto.createSigner(new Uint8Array(32).fill(7));
    const author = encodeKey(signer.publicKey);
    const content = { id: parseTxId('genuine'), payload: utf8('pay 5') };
    const signature = toHex(signTransaction(nobleCrypto, signer, channelId, content).signature);
    const transactions = ['genuine', 'forged'].map((id) => ({
      id,
      text: 'pay 5',
      author,
      signature,
    }));
    const init = { method: 'POST', body: JSON.stringify({ transactions }) };
    expect((await fetch(`${url}/v1/channels/authors/atomic-batches`, init)).status).toBe(200);
    await submit('unsigned', 'pay 5', 'authors');
    const page = await open('authors');
    await expect
      .poll(async () => (await column(page, 6)).slice(0, 3), POLL)
      .toEqual(['none', '✗ invalid signature', `${author.slice(0, 16)}…`]);
    expect(await violationsIn(page)).toEqual([]);
    await page.getByRole('link', { name: 'genuine' }).click();
    await page.locator('.fields').getByText(author).waitFor();
    await page.goto(`${url}/channels/authors/transactions/forged`);
    await page.locator('.fields').getByText('invalid signature').waitFor();
    expect(await page.content()).not.toContain(author);
  }, 60_000);

  test('shows hostile payloads as plain text', async () => {
    await createChannel('hostile');
    for (const [id, [payload]] of Object.entries(hostile)) await submit(id, payload, 'hostile');
    const page = await open('hostile');
    const shown = Object.values(hostile).map(([, text]) => text);
    await expect
      .poll(() => column(page, 3), POLL)
      .toEqual([...shown.toReversed(), 'Channel settings']);
    expect(await page.locator('main img, main b').count()).toBe(0);
    await page.getByRole('link', { name: 'html' }).click();
    expect(await page.locator('pre').textContent()).toBe(hostile.html[1]);
  }, 60_000);

  test.each([1366, 360])(
    'shows JSON fields without clipping at a width of %i',
    async (width) => {
      const payment = `{"eventId":"${'e'.repeat(40)}","memo":"${'rent '.repeat(30)}","cents":-1250,"balance":196379}`;
      await submit(`${'k'.repeat(50)}@1`, payment, 'audit');
      const page = await open(`audit/keys/${'k'.repeat(50)}`);
      await page.setViewportSize({ width, height: 800 });
      await page.getByText('cents -1250').waitFor();
      await page.getByText('balance 196379').waitFor();
      const clipped = `[...document.querySelectorAll('html, td')].filter((each) => each.scrollWidth > each.clientWidth).length`;
      expect(await page.evaluate(clipped)).toBe(0);
    },
    60_000,
  );

  test('does not show a page if its URL has an unsupported filter', async () => {
    const page = await open('mychannel/keys/account-7?since=2001-01-01T00:00:00Z');
    await page.getByText('This page cannot apply since').waitFor();
    expect(await column(page, 2)).toEqual([]);
    await page.getByRole('link', { name: 'without filters' }).click();
    await page.getByText('versions, newest first').waitFor();
  }, 60_000);

  test('hides the content of a block that fails verification', async () => {
    const page = await open('mychannel/settings');
    await page.route(/\/blocks\?from/, async (route) => {
      const json = (await (await route.fetch()).json()) as { blocks: BlockJson[] };
      const fifth = json.blocks.find(({ number }) => number === 5)!;
      Object.assign(fifth.transactions[0]!, { payload: btoa('{"eventId":"e6"}') });
      await route.fulfill({ json });
    });
    await page.goto(`${url}/channels/mychannel?from=7`);
    const row = page.getByRole('row').filter({ hasText: '✗ failed' });
    expect(await row.textContent()).toMatch(/^Block 5 .* do not hash to transactionsRoot/);
    expect(await column(page, 2)).toEqual([...versions(7, 6), '', ...versions(4, 1), 'config-0']);
  }, 60_000);

  test('fetches blocks separately if the request for a range fails', async () => {
    const page = await open('mychannel/settings');
    await page.route(/\/blocks\?from/, (route) => route.fulfill({ status: 429 }));
    await page.goto(`${url}/channels/mychannel?from=6`);
    await expectIds(page, [...versions(6, 1), 'config-0']);
  }, 60_000);

  test('sends demo traffic only after a confirmation', async () => {
    const key = readFileSync(join(cluster.dir, 'keys', 'console.key'), 'utf8').trim();
    const page = await open(`audit/cluster#${key}`);
    const requests: string[] = [];
    page.on('request', (request) => request.method() === 'POST' && requests.push(request.url()));
    const rate = page.getByRole('button', { name: '10 per second' });
    await rate.click();
    await page.getByText('permanent').waitFor();
    expect(await violationsIn(page)).toEqual([]);
    await page.getByRole('button', { name: 'Cancel' }).click();
    await rate.click();
    await page.getByRole('button', { name: 'Write fake payments' }).click();
    await page.getByRole('button', { name: '10 per second', pressed: true }).click();
    await page.getByRole('button', { name: '10 per second', pressed: false }).waitFor();
    expect(requests.map((each) => each.split('=').at(-1))).toEqual(['10', '0']);
  }, 60_000);

  test('gives the same results as the offline verifier, which it offers for download', async () => {
    const page = await open('mychannel/proof');
    const download = page.waitForEvent('download');
    await page.getByRole('link', { name: 'Download the offline verifier' }).click();
    expect((await download).suggestedFilename()).toBe('cairn-verifier.html');
    const built = new URL('../../packages/console/dist/cairn-verifier.html', import.meta.url);
    expect(readFileSync(await (await download).path(), 'utf8')).toBe(readFileSync(built, 'utf8'));
    const results = await judgeVectors(page);
    expect(results).toEqual(vectors.proofs.map(({ name, isTrue }) => [name, isTrue]));
  }, 180_000);

  test('takes less than 100 kB to download', async () => {
    const page = await (await fetch(url, { headers: { Accept: 'text/html' } })).text();
    const parts = page.match(/console\/\w+\.(js|css)/g) ?? [];
    let bytes = page.length;
    for (const part of parts) {
      bytes += Number((await fetch(`${url}/${part}`)).headers.get('Content-Length') ?? Number.NaN);
    }
    expect([parts.length, bytes < 100_000]).toEqual([2, true]);
  });
});
