/**
 * `npm run pictures` takes the screenshots for the documentation. It runs five orderers under load
 * with Prometheus, and captures the dashboard previews in headless Chromium after the leader
 * is killed.
 *
 *   npm run pictures                    write all screenshots to docs/pictures
 *   npm run pictures -- --console       capture only the web console
 *   npm run pictures -- --dashboards    capture only the dashboards
 *   npm run pictures -- --preview       serve the dashboard previews until you press Ctrl-C
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { type Browser, chromium } from 'playwright-core';
import { takeConsolePictures } from './console-pictures.ts';
import { startLoad } from './load.ts';
import { startPreview } from './preview.ts';
import { ensurePrometheus, prometheusMissing } from './watch/programs.ts';
import { startPrometheus } from './watch/prometheus.ts';
import { queryInstant } from './watch/query.ts';

const checkout = fileURLToPath(new URL('../..', import.meta.url));
const cairnProgram = join(checkout, 'packages', 'cli', 'bin', 'cairn.js');
const pictures = join(checkout, 'docs', 'pictures');

const CHANNEL = 'mychannel';
/** The graphs omit the first scrapes, which do not fill the window of a rate. */
const SETTLE_MS = 80_000;
const HEALTHY_MS = 120_000;
/** Long enough for the alerts to fire. */
const DOWN_MS = 80_000;
const WIDTH = 1440;
const FIRST_SCREEN_HEIGHT = 900;

const say = (line: string): void => void process.stdout.write(`${line}\n`);

interface ClusterFile {
  readonly console: string;
  readonly orderers: readonly {
    readonly name: string;
    readonly http: string;
    readonly operations: string;
  }[];
}

function ensureChromium(): string {
  const program = '/usr/bin/chromium';
  if (!existsSync(program) && process.getuid?.() === 0) {
    say('Installing Chromium: apt-get install chromium');
    const words = [
      'install',
      '-y',
      '-q',
      '--no-install-recommends',
      'chromium',
      'fonts-dejavu-core',
    ];
    spawnSync('apt-get', words, { stdio: ['ignore', 2, 2] });
  }
  if (existsSync(program)) return program;
  throw new Error('/usr/bin/chromium was not found. Install it ("apt install chromium").');
}

interface Shot {
  readonly dashboard: string;
  readonly file: string;
  /** The start of the time range, in Unix seconds. */
  readonly from: number;
  readonly channel?: string;
  /** Crops the picture. By default, it shows the whole dashboard. */
  readonly height?: number;
}

async function shoot(browser: Browser, previewUrl: string, shot: Shot): Promise<void> {
  const { dashboard, file, from, channel, height } = shot;
  const chosen = channel === undefined ? '' : `&channel=${channel}`;
  const to = Math.floor(Date.now() / 1000) - 1;
  const page = await browser.newPage({ viewport: { width: WIDTH, height: height ?? 1000 } });
  await page.goto(`${previewUrl}/?dashboard=${dashboard}${chosen}&from=${from}&to=${to}`);
  await page.waitForFunction('document.body.dataset.state !== undefined', null, {
    timeout: 60_000,
  });
  const { state, empty } = (await page.evaluate('({ ...document.body.dataset })')) as Record<
    string,
    string
  >;
  if (state !== 'drawn') throw new Error(`${file}: ${state}`);
  await page.screenshot({ path: join(pictures, file), fullPage: height === undefined });
  await page.close();
  say(`docs/pictures/${file}  (panels without data: ${empty})`);
}

/** Captures the dashboards while a killed leader is down. */
async function takeAll(browser: Browser, previewUrl: string, stage: Stage): Promise<void> {
  const { prometheusUrl, cairn } = stage;
  await sleep(SETTLE_MS);
  const from = Math.floor(Date.now() / 1000);
  const take = (shot: Omit<Shot, 'from'>) => shoot(browser, previewUrl, { ...shot, from });
  const ofChannel = { dashboard: 'channel', channel: CHANNEL };
  await sleep(HEALTHY_MS);
  const [leading] = await queryInstant(
    prometheusUrl,
    `cairn_raft_is_leader{channel="${CHANNEL}"} == 1`,
  );
  const leader = leading?.labels.instance ?? '';
  say(`kill ${leader}`);
  await cairn('kill', leader);
  await sleep(DOWN_MS);
  await take({ ...ofChannel, file: 'channel.png', height: FIRST_SCREEN_HEIGHT });
  await take({ dashboard: 'overview', file: 'overview.png' });
  await take({ dashboard: 'orderer', file: 'orderer.png' });
}

interface Stage {
  readonly prometheusUrl: string;
  cairn(...words: string[]): Promise<unknown>;
}

const anyPorts = ['--nats-port', '0', '--http-port', '0', '--operations-port', '0'];

const cairnIn =
  (directory: string) =>
  (...words: string[]) =>
    promisify(execFile)(process.execPath, [cairnProgram, ...words, '--dir', directory]);

async function onStage(directory: string, act: (stage: Stage) => Promise<void>): Promise<void> {
  const program = ensurePrometheus(process.env, say);
  if (program === null) throw new Error(prometheusMissing(process.env));
  const cairn = cairnIn(directory);
  await cairn('up', '--detach', '--channels-dir', join(checkout, 'channels'), ...anyPorts);
  const file = readFileSync(join(directory, 'cluster.json'), 'utf8');
  const { orderers }: ClusterFile = JSON.parse(file);
  const place = { program, directory: join(directory, 'prometheus'), port: 9490 };
  const prometheus = await startPrometheus({ ...place, intervalSeconds: 2, orderers });
  const work = { cairnProgram, directory, restUrls: orderers.map(({ http }) => http) };
  const loads = [
    startLoad({ ...work, channel: CHANNEL, rate: 300 }),
    startLoad({ ...work, channel: 'audit', rate: 20 }),
  ];
  try {
    await act({ prometheusUrl: prometheus.url, cairn });
  } finally {
    await Promise.all(loads.map((stop) => stop()));
    await prometheus.stop();
    await cairn('down');
  }
}

/** Uses a separate cluster, because the console's own buttons generate the load. */
async function takeConsole(browser: Browser): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'cairn-console-'));
  const cairn = cairnIn(directory);
  try {
    await cairn('up', '--detach', ...anyPorts);
    const { console: url }: ClusterFile = JSON.parse(
      readFileSync(join(directory, 'cluster.json'), 'utf8'),
    );
    const key = readFileSync(join(directory, 'keys', 'console.key'), 'utf8').trim();
    await takeConsolePictures(browser, { url, key, folder: pictures, say });
  } finally {
    await cairn('down');
    rmSync(directory, { recursive: true, force: true });
  }
}

async function withBrowser(work: (browser: Browser) => Promise<void>): Promise<void> {
  const executablePath = ensureChromium();
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] });
  await work(browser).finally(() => browser.close());
}

async function main(): Promise<void> {
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseArgs({ options: { preview: flag, console: flag, dashboards: flag } });
  if (!values.preview && !values.dashboards) await withBrowser(takeConsole);
  if (values.console) return;
  const isPreview = values.preview;
  const directory = mkdtempSync(join(tmpdir(), 'cairn-pictures-'));
  try {
    await onStage(directory, async (stage) => {
      const preview = await startPreview(stage.prometheusUrl, isPreview ? 9491 : 0);
      if (isPreview) {
        say(`${preview.url}/?dashboard=channel  (overview, orderer)  until Ctrl-C`);
        await new Promise((interrupted) => process.once('SIGINT', interrupted));
        return preview.close();
      }
      await withBrowser((browser) => takeAll(browser, preview.url, stage));
      preview.close();
    });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

await main();
