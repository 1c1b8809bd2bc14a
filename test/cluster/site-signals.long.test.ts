/** Checks that `doctor`, `status` and the metrics show network faults between three sites. */
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { type Sites, startSites } from '../support/sites.ts';
import { until } from '../support/until.ts';

const TIMEOUT_MS = 90_000;
let sites: Sites;

beforeAll(async () => {
  sites = await startSites();
}, 120_000);

afterEach(async () => {
  sites.heal();
  for (const site of sites.cluster.names) sites.server(site).signal('SIGCONT');
  await sites.waitForMesh();
});

afterAll(() => sites?.close());

/** Runs a command that is given the NATS servers of these sites. */
async function run(command: string, through: readonly string[]): Promise<string> {
  const { directory } = sites.cluster;
  const servers = through.map((site) => sites.url(site)).join(',');
  const login = ['--server', servers, '--user', 'client', '--timeout-ms', '2000'];
  return (await cairnHere([command, '--dir', directory, ...login])).stdout.replace(/ +/g, ' ');
}

/** Repeats a command until its output contains all texts, and returns that output. */
async function untilPrinted(command: string, through: readonly string[], ...texts: string[]) {
  let output = '';
  const check = async () => {
    output = await run(command, through);
    for (const text of texts) expect(output).toContain(text);
  };
  await vi.waitFor(check, { timeout: TIMEOUT_MS, interval: 250 });
  return output;
}

const untilMetric = (site: string, sample: string, isWanted: (value: number) => boolean) =>
  until(
    `${site} reports ${sample}`,
    async () => isWanted((await sites.cluster.metrics(site))?.get(sample) ?? Number.NaN),
    TIMEOUT_MS,
  );

const REACHABLE = 'cairn_transport_reachable_servers';
const ON_FALLBACK = 'cairn_transport_on_fallback_server';
const silenceOf = (peer: string) => `cairn_transport_peer_silent_seconds{peer="${peer}"}`;

test('status and a metric name the server of each orderer', { timeout: 120_000 }, async () => {
  const { names } = sites.cluster;
  await untilPrinted('status', names, ...names.map((name) => `${name} NATS server nats-${name}`));
  const sample = 'cairn_transport_server_info{connection="clients",server="nats-orderer2"}';
  await untilMetric('orderer2', sample, (value) => value === 1);
  await untilMetric('orderer2', REACHABLE, (count) => count === 3);
  await untilMetric('orderer2', ON_FALLBACK, (value) => value === 0);
});

test('doctor accepts a full mesh, and warns about servers before 2.9.16', async () => {
  const { version } = (await sites.cluster.bare()).info!;
  const isOld = version.localeCompare('2.9.16', 'en', { numeric: true }) < 0;
  const output = await untilPrinted('doctor', sites.cluster.names, '✓ channel mychannel');
  expect(output).not.toContain('route');
  for (const site of sites.cluster.names) {
    expect(output.includes(`! nats ${sites.url(site)}: Version ${version} can keep`)).toBe(isOld);
  }
});

test('a cut between two followers shows through every server', { timeout: 300_000 }, async () => {
  const { leader } = await sites.cluster.settled();
  const [one, other] = sites.others(leader) as [string, string];
  sites.cut(one, other);
  await untilMetric(one, silenceOf(other), (seconds) => seconds > 6);
  // The orderers' reports must not depend on the server that the CLI happens to choose.
  await Promise.all([
    untilPrinted('doctor', [leader], `${one} receives nothing from ${other}`),
    untilPrinted('doctor', [one], `${one} receives nothing from ${other}`),
    untilPrinted('status', [other], `${other} receives nothing from ${one}`),
  ]);
  await untilMetric(one, REACHABLE, (count) => count === 2);
  const missing = (from: string, to: string) =>
    `! routes ${sites.url(from)}: It has no route to ${new URL(sites.url(to)).host}.`;
  await untilPrinted('doctor', sites.cluster.names, missing(one, other), missing(other, one));
  sites.heal();
  await untilMetric(one, silenceOf(other), (seconds) => seconds <= 2);
  await untilMetric(one, REACHABLE, (count) => count === 3);
});

test('a frozen server shows after its orderer has moved', { timeout: 300_000 }, async () => {
  sites.server('orderer3').signal('SIGSTOP');
  // The number of reachable servers need not drop, because old servers keep the route open.
  await untilMetric('orderer3', ON_FALLBACK, (value) => value === 1);
  await untilPrinted('doctor', sites.cluster.names, `✗ nats ${sites.url('orderer3')}: No reply`);
});
