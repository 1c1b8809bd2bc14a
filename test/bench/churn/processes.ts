/**
 * The parts of `churn` that use three orderer processes, each with its REST gateway, and a real
 * NATS server. The benchmark's own process is the client application.
 */
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, realClock } from '@cairn/client';
import { askOrderer, foundChannel, leaveChannel } from '@cairn/client/administration';
import { settingsOf } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { type Bus, connectNatsBus, subjectsOf } from '@cairn/transport';
import { SignJWT } from 'jose';
import { until } from '../../support/until.ts';
import { CairnCluster, type Orderer } from '../support/cairn-cluster.ts';
import { makeFolder } from '../support/folder.ts';
import { liveHeapBytes, type Workload } from './workload.ts';

export type ProcessPart = keyof typeof cycles;

interface Stage {
  readonly cluster: CairnCluster;
  readonly client: Client;
  readonly bus: Bus;
  /** Returns the headers of a request with a new access token. */
  readonly authorize: (subject: string) => Promise<Record<string, string>>;
  /** The headers of a request with a token that the gateway has seen before. */
  readonly headers: Record<string, string>;
}

const CHANNEL = 'churn';
const CONCURRENCY = 16;
const TIMEOUT_MS = 60_000;
/** Lets the orderers end what the last cycles left open. */
const SETTLE_MS = 3_000;

/** One gateway serves all HTTP requests, so that it sees every cycle. */
const urlOf = ({ orderers }: CairnCluster, path: string): string =>
  `${orderers[0]!.http}/v1/channels/${path}`;

async function read(url: string, headers: Record<string, string>): Promise<void> {
  const response = await fetch(url, { headers });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url} returned ${response.status}: ${text}`);
}

/** Opens an event stream and a library stream, reads a block from each, and abandons them. */
async function cycleStream({ cluster, client, headers }: Stage): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const request = get(
      urlOf(cluster, `${CHANNEL}/events?lastEventId=0`),
      { headers },
      (response) => {
        if (response.statusCode !== 200)
          reject(new Error(`/events returned ${response.statusCode}`));
        response.on('data', (chunk: Buffer) => {
          if (!chunk.includes('data:')) return;
          request.destroy();
          resolve();
        });
      },
    );
    request.on('error', reject);
  });
  for await (const _ of client.channel(CHANNEL).follow({ from: 1 })) break;
}

/** Connects, submits, reads a verified block, and closes. */
async function cycleClient({ cluster }: Stage): Promise<void> {
  const client = await cluster.connect();
  const channel = client.channel(CHANNEL);
  await channel.submit('x', { timeoutMs: TIMEOUT_MS });
  await channel.block(1);
  await client.close();
}

/** Sends one request with the token of a new user. The token outlives the run. */
async function cycleToken({ cluster, authorize }: Stage, number: number): Promise<void> {
  await read(urlOf(cluster, CHANNEL), await authorize(`user-${number}`));
}

/** Creates a channel, writes to it, reads it over HTTP, and removes it from every orderer. */
async function cycleChannel({ cluster, client, bus, headers }: Stage, number: number) {
  const name = `tenant-${number}`;
  const members = cluster.orderers.map(({ name }) => ({ name, role: 'voter' as const }));
  const ports = { bus, subjects: subjectsOf(), clock: realClock, timeoutMs: TIMEOUT_MS };
  const wish = { channel: name, batch: {}, policies: {}, members };
  await foundChannel(wish, { ...ports, crypto: nodeCrypto, kept: null, keep: () => {} });
  const channel = client.channel(name);
  const { block } = await channel.submit('x', { timeoutMs: TIMEOUT_MS });
  await read(urlOf(cluster, `${name}/blocks/${block}`), headers);
  const { config, settledBy } = await channel.configuration();
  await channel.configure({ ...settingsOf(config), removed: true }, { settledBy, force: true });
  for (const member of members) {
    const isRemoved = async () => (await askOrderer(member.name, name, ports))?.removed;
    await until(`${member.name} has the removal of ${name}`, isRemoved, TIMEOUT_MS);
  }
  await Promise.all(members.map((member) => leaveChannel(member.name, name, ports)));
  client.release(channel);
}

const cycles = {
  streams: cycleStream,
  clients: cycleClient,
  tokens: cycleToken,
  channels: cycleChannel,
};

/** Writes the gateway's access files, which trust one issuer of tokens. */
function createIssuer(folder: string) {
  const [issuer, audience, alg] = ['https://issuer.test', 'cairn', 'ES256'];
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const write = (name: string, content: object): string => {
    writeFileSync(join(folder, name), JSON.stringify(content));
    return join(folder, name);
  };
  const jwksFile = write('keys.json', { keys: [publicKey.export({ format: 'jwk' })] });
  const grants = [{ claim: 'role', value: 'reader', read: ['*'] }];
  write('http-access.json', { issuers: [{ issuer, audience, jwksFile, grants }] });
  const authorize = async (sub: string) => {
    const claims = new SignJWT({ iss: issuer, aud: audience, sub, role: 'reader' });
    const token = await claims.setExpirationTime('1d').setProtectedHeader({ alg }).sign(privateKey);
    return { Authorization: `Bearer ${token}` };
  };
  return { usersFile: write('http-users.json', { tokensRequired: true, users: [] }), authorize };
}

export async function withProcesses(
  part: ProcessPart,
  parent: string,
  run: (workload: Workload) => Promise<void>,
): Promise<void> {
  const { path: folder, remove } = makeFolder(parent);
  const { usersFile, authorize } = createIssuer(folder);
  const fileOf = (orderer: string): string => join(folder, `${orderer}.heap`);
  const nodeOptions = (orderer: string): string[] => {
    const probe = new URL('./heap-probe.js', import.meta.url);
    probe.searchParams.set('file', fileOf(orderer));
    return ['--import', probe.href];
  };
  const heapOf = async ({ name, pid }: Orderer) => {
    writeFileSync(fileOf(name), '');
    process.kill(pid, 'SIGUSR2');
    const readBytes = () => Number(readFileSync(fileOf(name), 'utf8')) || null;
    return [name, await until(`${name} reports its heap`, readBytes, TIMEOUT_MS)] as const;
  };
  await CairnCluster.run({ folder, usersFile, nodeOptions }, async (cluster) => {
    await cluster.addChannel(CHANNEL);
    const client = await cluster.connect();
    const servers = [cluster.broker.url];
    const bus = await connectNatsBus({ servers, credentials: { kind: 'none' }, name: 'bench' });
    const stage = { cluster, client, bus, authorize, headers: await authorize('application') };
    await client.channel(CHANNEL).submit('first', { timeoutMs: TIMEOUT_MS });
    await run({
      setting: 'real processes in real time',
      concurrency: CONCURRENCY,
      cycle: (number) => cycles[part](stage, number),
      async heaps() {
        await sleep(SETTLE_MS);
        const orderers = Object.fromEntries(await Promise.all(cluster.orderers.map(heapOf)));
        return { ...orderers, client: await liveHeapBytes() };
      },
    }).finally(() => Promise.all([client.close(), bus.close()]));
  }).finally(remove);
}
