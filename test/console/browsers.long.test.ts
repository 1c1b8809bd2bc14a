/**
 * Tests the console in browsers with fewer features, and with extensions that modify the open page.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { hasProgram } from '../support/programs.ts';
import { settled } from '../support/settled.ts';

const program = '/usr/bin/chromium';
const hasChromium = hasProgram('chromium');
if (!hasChromium) process.stderr.write(`SKIPPED: browsers.long.test.ts needs ${program}\n`);

const WINDOWS = 10;
/**
 * Much longer than a response takes on a busy machine, and much shorter than a stream stays open.
 */
const REQUEST_MS_MAX = 10_000;
const PATIENCE_MS = 60_000;

/** Simulates blocked cookies, and the missing APIs of an old browser. */
const withoutMemory = `for (const name of ['sessionStorage', 'localStorage', 'indexedDB', 'caches']) {
  Object.defineProperty(window, name, { get() { throw new DOMException('denied', 'SecurityError'); } });
}
for (const name of ['navigation', 'BroadcastChannel', 'SharedWorker']) delete window[name];`;

/** Simulates a page translator, which wraps all text in new elements unless it is marked. */
const translate = `(() => {
  const texts = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) texts.push(walker.currentNode);
  for (const text of texts) {
    if (text.data.trim() === '' || text.parentElement.closest('[translate=no], script, style')) continue;
    const outer = document.createElement('font');
    outer.appendChild(document.createElement('font')).textContent = text.data;
    text.replaceWith(outer);
  }
})()`;

/** Simulates reading aids, which wrap elements and insert their own. */
const wrap = `for (const element of document.querySelectorAll('.health, table, .ribbon > li, .beside > *')) {
  const frame = document.createElement(element.localName === 'li' ? 'li' : 'div');
  frame.style.display = 'contents';
  element.replaceWith(frame);
  frame.append(element);
  frame.after(document.createElement('x-assistant'));
}`;

describe.skipIf(!hasChromium)('the console in other browsers', () => {
  let cluster: LocalCluster;
  let browser: Browser;
  let url: string;

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([
      startLocalCluster(3),
      chromium.launch({ executablePath: program }),
    ]);
    url = cluster.clusterJson().console!;
    await cluster.run(['submit', '-c', 'mychannel', 'first']);
  }, 120_000);
  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  }, 60_000);

  async function newContext(options: Parameters<Browser['newContext']>[0] = {}) {
    const context = await browser.newContext(options);
    onTestFinished(() => context.close());
    context.setDefaultTimeout(PATIENCE_MS);
    return context;
  }

  async function open(context: BrowserContext, path: string) {
    const page = await context.newPage();
    const complaints: string[] = [];
    page.on('pageerror', (error) => complaints.push(`${error}`));
    await page.goto(`${url}${path}`);
    return { page, complaints };
  }

  const health = (page: Page, text: string) =>
    page.getByRole('status').filter({ hasText: text }).first().waitFor();

  test('stays live in ten windows without holding any of the six connections that a browser allows per host', async () => {
    const context = await newContext();
    const begun = new Map<object, number>();
    let longestMs = 0;
    context.on('request', (request) => begun.set(request, performance.now()));
    const ended = (request: object): void => {
      longestMs = Math.max(longestMs, performance.now() - begun.get(request)!);
      begun.delete(request);
    };
    context.on('requestfinished', ended).on('requestfailed', ended);
    const pages: Page[] = [];
    for (let number = 0; number < WINDOWS; number++) {
      const { page } = await open(context, '/channels/mychannel/cluster');
      await health(page, '3 of 3 up');
      pages.push(page);
    }
    const { stdout } = await cluster.run(['submit', '-c', 'mychannel', 'for all', '--json']);
    const { block } = JSON.parse(stdout) as { block: number };
    const card = `.block.verified a[href$="/blocks/${block}"]`;
    await Promise.all(pages.map((page) => page.locator(card).waitFor()));
    for (const at of begun.values()) longestMs = Math.max(longestMs, performance.now() - at);
    expect(longestMs).toBeLessThan(REQUEST_MS_MAX);
  }, 240_000);

  test('remembers the console key across pages even if no browser storage is available', async () => {
    const context = await newContext();
    await context.addInitScript(withoutMemory);
    const key = readFileSync(join(cluster.dir, 'keys', 'console.key'), 'utf8').trim();
    const { page, complaints } = await open(context, `/channels/mychannel/cluster#${key}`);
    const kill = page.getByRole('button', { name: /^kill/ }).first();
    await kill.waitFor();
    await page.getByRole('link', { name: 'Settings' }).click();
    await page.getByRole('heading', { name: 'Settings of mychannel' }).waitFor();
    await page.goBack();
    await kill.waitFor();
    expect(new URL(page.url()).pathname).toBe('/channels/mychannel/cluster');
    expect(complaints).toEqual([]);
  }, 120_000);

  test('prompts for the token only once even if no storage is available', async () => {
    const context = await newContext();
    await context.addInitScript(withoutMemory);
    await context.route('**/v1/**', async (route) => {
      if ((await route.request().headerValue('authorization')) === 'Bearer right') {
        return await route.continue();
      }
      const error = { code: 'NOT_AUTHENTICATED', message: 'Send a token.', retryable: false };
      await route.fulfill({ status: 401, json: { status: 401, error } });
    });
    const { page, complaints } = await open(context, '/channels/mychannel/cluster');
    await page.getByLabel('Token').fill('right');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await health(page, '3 of 3 up');
    await page.getByRole('link', { name: 'Verify a proof' }).click();
    await page.getByText('Drop the files on this page').waitFor();
    await health(page, '3 of 3 up');
    expect(complaints).toEqual([]);
  }, 120_000);

  test.each([
    ['translated', translate],
    ['framed by an assistant', wrap],
    ['both', `${translate};${wrap}`],
  ])(
    'shows the same content as an unmodified page after being modified (%s)',
    async (_, change) => {
      const context = await newContext({ viewport: { width: 1280, height: 900 } });
      const [touched, untouched] = [
        await open(context, '/channels/mychannel/cluster'),
        await open(context, '/channels/mychannel/cluster'),
      ];
      for (const { page } of [touched, untouched]) {
        await health(page, '3 of 3 up');
        // A dead orderer's row keeps the last height that the page heard, and a restarted orderer
        // reports only after the gateway renews its watch.
        await page.locator('table.members').locator('tr.leader, tr.follower').nth(2).waitFor();
      }
      await touched.page.evaluate(change);
      onTestFinished(async () => {
        await cluster.run(['start', 'orderer2']);
        await settled(cluster.dir);
      });
      await cluster.run(['kill', 'orderer2']);
      const { stdout } = await cluster.run(['submit', '-c', 'mychannel', 'later', '--json']);
      const { block } = JSON.parse(stdout) as { block: number };
      const texts = async ({ page }: typeof touched) => {
        const parts = await page.locator('.health, table.members, .ribbon').allInnerTexts();
        return parts.join('\n').split(/\s+/);
      };
      const isAlike = async (): Promise<boolean> => {
        const [one, other] = [await texts(touched), await texts(untouched)];
        const isNews = other.join(' ').includes('2 of 3 up') && other.includes(`${block}`);
        return isNews && one.join(' ') === other.join(' ');
      };
      await expect.poll(isAlike, { timeout: PATIENCE_MS }).toBe(true);
      expect(touched.complaints).toEqual([]);
    },
    120_000,
  );

  test('keeps updating the remaining elements after some are removed', async () => {
    const { page, complaints } = await open(await newContext(), '/channels/mychannel/cluster');
    await health(page, '3 of 3 up');
    await page.evaluate(
      `for (const element of document.querySelectorAll('caption, tbody > tr, .block, .happenings li')) element.remove()`,
    );
    const { stdout } = await cluster.run(['submit', '-c', 'mychannel', 'again', '--json']);
    const { block } = JSON.parse(stdout) as { block: number };
    await page.locator(`.block.verified a[href$="/blocks/${block}"]`).waitFor();
    expect(complaints).toEqual([]);
  }, 120_000);

  test.each([
    ...['/', '/channels', '/channels/mychannel/cluster', '/channels/mychannel/proof'],
    ...['/channels/mychannel/settings', '/channels/mychannel/blocks/1', '/channels/a/nowhere'],
  ])(
    'fits %s on a phone screen',
    async (path) => {
      const context = await newContext({ viewport: { width: 390, height: 844 }, isMobile: true });
      const { page } = await open(context, path);
      await page.locator('main > *').first().waitFor();
      await expect
        .poll(() => page.getByText('Loading …').count(), { timeout: PATIENCE_MS })
        .toBe(0);
      const widest = `Math.max(...[...document.querySelectorAll('main *')]
      .filter((element) => element.closest('pre, .ribbon, .unseen') === null)
      .map((element) => element.getBoundingClientRect().right), document.documentElement.scrollWidth)`;
      expect(await page.evaluate(widest)).toBeLessThanOrEqual(390);
    },
    60_000,
  );
});
