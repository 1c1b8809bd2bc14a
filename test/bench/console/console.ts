/** `console`: measures page load times on large channels, and the cost of a page under load. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { VerifiedBlock } from '@cairn/client';
import { type Browser, chromium, type Page } from 'playwright-core';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { type Bench, say, sayMeanwhile } from '../bench.ts';
import { readFlags, type Values } from '../options.ts';
import { describeMachine } from '../support/machine.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
import { writeLongChain } from './long-chain.ts';
import { costDuring, type PageCost } from './page-cost.ts';

const flags = {
  channels: { value: 100, meaning: 'channels of the cluster with the long chain' },
  blocks: { value: 500_000, meaning: 'one-transaction blocks in that chain; 0 = skip this part' },
  transactions: { value: 1_000_000, meaning: 'transactions in a second chain, of full blocks' },
  visits: { value: 5, meaning: 'how often each page is opened' },
  seconds: { value: 300, meaning: 'how long the page is open under load; 0 = skip this part' },
  rate: { value: 2000, meaning: 'transactions a second meanwhile' },
  browser: { value: '/usr/bin/chromium', meaning: 'the browser' },
};

type ConsoleFlags = Values<typeof flags>;

const LONG = 'long-chain';
const FULL = 'full-blocks';
/** The number of transactions with 256-byte payloads that fit into a default block of 512 KiB. */
const FULL_BLOCK_TRANSACTIONS = 1_800;
const ROW = '.transactions tbody tr';
const HIDDEN_MS = 20_000;
const SETTLED_MS = 3_000;

export const consoleBench: Bench = {
  name: 'console',
  summary: 'the web console: time to the first picture, and its cost under load',
  flags,
  run: async (words) => runConsole(readFlags(flags, words)),
};

async function runConsole(values: ConsoleFlags): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  if (values.blocks > 0) await withBrowser(values, measurePictures);
  if (values.seconds > 0) await withBrowser(values, measureCost);
}

async function withBrowser(
  values: ConsoleFlags,
  work: (browser: Browser, values: ConsoleFlags) => Promise<void>,
): Promise<void> {
  const browser = await chromium.launch({
    executablePath: values.browser,
    args: ['--no-sandbox'],
  });
  try {
    await work(browser, values);
  } finally {
    await browser.close();
  }
}

async function measurePictures(browser: Browser, values: ConsoleFlags): Promise<void> {
  const others = Array.from({ length: values.channels - 1 }, (_, at) => `channel${at + 1}`);
  const definitions = [LONG, FULL, ...others].map(
    (name) =>
      [name, `channel: ${name}\nbatch:\n  maxTransactions: ${FULL_BLOCK_TRANSACTIONS}\n`] as const,
  );
  const cluster = await startCluster({ orderers: 1, channels: Object.fromEntries(definitions) });
  try {
    const [orderer] = cluster.names as [string];
    await cluster.stop(orderer);
    const fullBlocks = Math.ceil(values.transactions / FULL_BLOCK_TRANSACTIONS);
    const chains = [
      { channel: LONG, blocks: values.blocks, transactionsPerBlock: 1 },
      { channel: FULL, blocks: fullBlocks, transactionsPerBlock: FULL_BLOCK_TRANSACTIONS },
    ];
    for (const chain of chains) {
      await writeLongChain(cluster, orderer, chain, (written) =>
        sayMeanwhile(`${written.toLocaleString('en-US')} blocks written`),
      );
    }
    await cluster.start(orderer);
    const { http } = cluster.place(orderer);
    const report = async (name: string, measure: (visit: number) => Promise<number>) => {
      const times: number[] = [];
      for (let visit = 0; visit < values.visits; visit++) times.push(await measure(visit));
      say(`${name.padEnd(30)} ${formatSpread(spreadOf(times), 0)} ms`);
    };
    for (const { channel, blocks } of chains) {
      await cluster.waitForLeader(channel);
      const reader = (await cluster.sdk()).channel(channel);
      while (!(await reader.block(blocks)).certified) await sleep(1_000);
    }
    for (const { channel, blocks } of chains) {
      const reader = (await cluster.sdk()).channel(channel);
      const url = `${http}/channels/${channel}`;
      // Each visit reads different blocks, so that none of them is in the gateway's cache.
      const blockAt = (visit: number) => Math.ceil((blocks * (visit + 1)) / (values.visits + 1));
      await report(`${channel}: first page`, () => firstPicture(browser, url, ROW));
      await report(`${channel}: jump to a date`, async (visit) =>
        jumpTo(browser, url, await reader.block(blockAt(visit))),
      );
      await report(`${channel}: a block`, (visit) =>
        firstPicture(browser, `${url}/blocks/${blockAt(visit) - 1}`, ROW),
      );
      await report(`${channel}: cluster`, () => firstPicture(browser, `${url}/cluster`, '.block'));
    }
    await report('all channels', () => firstPicture(browser, `${http}/channels`, '.channels a'));
  } finally {
    await cluster.close();
  }
}

/**
 * Resolves at the first frame that contains the element. Playwright's own waits poll up to 500 ms
 * apart, which would be added to the result.
 */
async function waitUntilShown(page: Page, selector: string): Promise<void> {
  await page.evaluate(`new Promise(function look(resolve) {
    if (document.querySelector(${JSON.stringify(selector)})) resolve();
    else requestAnimationFrame(() => look(resolve));
  })`);
}

/** Returns the time from the first request until the element is shown, with an empty cache. */
async function firstPicture(browser: Browser, url: string, shown: string): Promise<number> {
  const context = await browser.newContext();
  try {
    const page = await context.newPage();
    const startMs = performance.now();
    await page.goto(url, { waitUntil: 'commit' });
    await waitUntilShown(page, shown);
    return performance.now() - startMs;
  } finally {
    await context.close();
  }
}

/** Returns the time from the click until the table shows the block. */
async function jumpTo(browser: Browser, url: string, block: VerifiedBlock): Promise<number> {
  const page = await browser.newPage({ timezoneId: 'UTC' });
  try {
    await page.goto(url);
    await page.locator(ROW).first().waitFor();
    await page.getByLabel('Date and time').fill(block.timestamp.slice(0, 19).replace(/:00$/, ''));
    const startMs = performance.now();
    await page.getByRole('button', { name: 'Jump' }).click();
    await waitUntilShown(page, `${ROW} a[href$="/blocks/${block.number}"]`);
    return performance.now() - startMs;
  } finally {
    await page.close();
  }
}

async function measureCost(browser: Browser, values: ConsoleFlags): Promise<void> {
  const cluster = await startCluster({ orderers: 5 });
  try {
    const page = await browser.newPage();
    const { http } = cluster.place('orderer1');
    await page.goto(`${http}/channels/mychannel/cluster`);
    const load = startLoad(cluster, values.rate);
    await page.locator('.block.verified').first().waitFor();
    const open = await costDuring(browser, () => sleep(values.seconds * 1000));
    say(`open for ${values.seconds} s    ${describeCost(open)}`);
    await hide(page);
    await sleep(SETTLED_MS);
    say(`hidden              ${describeCost(await costDuring(browser, () => sleep(HIDDEN_MS)))}`);
    await page.goto('about:blank');
    await sleep(SETTLED_MS);
    say(`an empty page       ${describeCost(await costDuring(browser, () => sleep(HIDDEN_MS)))}`);
    const submitted = await load.end();
    say(`${submitted.toLocaleString('en-US')} transactions were ordered meanwhile`);
  } finally {
    await cluster.close();
  }
}

/** Simulates a background tab, because a headless browser treats all pages as visible. */
async function hide(page: Page): Promise<void> {
  await page.evaluate(`
    Object.defineProperty(document, 'visibilityState', { value: 'hidden' });
    Object.defineProperty(document, 'hidden', { value: true });
    document.dispatchEvent(new Event('visibilitychange'));
  `);
}

function describeCost({ core, privateMb, residentMb }: PageCost): string {
  const memory = `${privateMb.toFixed(0)} MB of its own (${residentMb.toFixed(0)} MB resident)`;
  return `${(100 * core).toFixed(1)} % of a core, ${memory}`;
}

function startLoad(cluster: TestCluster, perSecond: number) {
  let isOver = false;
  let ordered = 0;
  const done = (async () => {
    const channel = (await cluster.sdk()).channel('mychannel');
    const startMs = performance.now();
    async function* paced() {
      for (let sent = 0; !isOver; sent++) {
        const aheadMs = (sent * 1000) / perSecond - (performance.now() - startMs);
        if (aheadMs > 10) await sleep(aheadMs);
        yield { payload: `transaction ${sent}` };
      }
    }
    for await (const { outcome } of channel.submitMany(paced())) {
      if (outcome.status === 200) ordered++;
    }
  })();
  return {
    async end(): Promise<number> {
      isOver = true;
      await done;
      return ordered;
    },
  };
}
