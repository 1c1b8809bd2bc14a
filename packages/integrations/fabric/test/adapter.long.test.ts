import { once } from 'node:events';
import {
  appendFileSync,
  cpSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { get } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { request } from 'node:https';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { damages } from '@cairn/test/support/file-faults';
import { cairnError } from '@cairn/transport';
import { credentials } from '@grpc/grpc-js';
import { common, orderer } from '@hyperledger/fabric-protos';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { BlockStore } from '../src/adapter/block-store.ts';
import { frameMessage, messagesIn } from '../src/adapter/grpc.ts';
import { Metrics } from '../src/adapter/metrics.ts';
import { applyUpdate } from '../src/configuration/update.ts';
import { batchSize, type ConfigGroup, consensusType, values } from '../src/configuration/values.ts';
import { readEnvelope } from '../src/envelopes.ts';
import {
  createSigner,
  type RunningAdapter,
  type ServeOptions,
  serveAdapter,
} from '../src/index.ts';
import {
  block,
  configEnvelope,
  deliverResponse,
  envelope,
  headerTypes,
  seekInfo,
} from '../src/messages.ts';
import { certify, ed25519Key } from './support/certificates.ts';
import {
  capability,
  channelGroup,
  enroll,
  genesisBlock,
  type Member,
  makeEd25519Organization,
  makeOrganization,
  makeTransaction,
  makeUpdate,
  pemOf,
  setsBetween,
  signedEnvelope,
  value,
  withV3,
} from './support/network.ts';
import { OrderedLog } from './support/ordered-log.ts';
import { edit, withValue } from './support/random-updates.ts';

const orderers = makeOrganization('OrdererMSP');
const organization = makeOrganization('Org1MSP');
const stranger = makeOrganization('StrangerMSP').members.client;
const { client, peer } = organization.members;
const expired = enroll('Org1MSP', {
  name: 'expired',
  issuer: organization.root,
  units: ['client'],
  notBefore: new Date('2026-01-02'),
  notAfter: new Date('2026-01-03'),
});
const root = channelGroup({ orderers: [orderers], applications: [organization] });
const genesis = genesisBlock('trial', root);
const tlsRoot = certify({ name: 'tls', isAuthority: true });
const server = certify({ name: 'localhost', issuer: tlsRoot });
let directory: string;
let log: OrderedLog;
const running: RunningAdapter[] = [];
const lines: string[] = [];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'fabric-'));
  log = new OrderedLog();
  lines.length = 0;
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((adapter) => adapter.close()));
  rmSync(directory, { recursive: true });
});

const write = (fields: object, message: string): void => {
  lines.push(`${message} ${JSON.stringify(fields)}`);
};

async function start(name = 'one', more: Partial<ServeOptions> = {}): Promise<RunningAdapter> {
  const { orderer: member } = orderers.members;
  const adapter = await serveAdapter({
    directory: join(directory, name),
    cairn: log.client(),
    signer: createSigner('OrdererMSP', member.pem, pemOf(member)),
    join: [],
    logOf: () => ({ info: write, warn: write, error: write }),
    listen: { host: '127.0.0.1', port: 0 },
    tls: { cert: server.pem, key: pemOf(server) },
    admin: { host: '127.0.0.1', port: 0, clientAuthorities: [tlsRoot.pem] },
    operations: { host: '127.0.0.1', port: 0 },
    expiresMs: { tls: 5_000, signing: 7_000 },
    ...more,
  });
  running.push(adapter);
  return adapter;
}

async function startJoined(name?: string, more?: Partial<ServeOptions>): Promise<RunningAdapter> {
  const adapter = await start(name, more);
  await adapter.adapter.join(genesis);
  await expect.poll(() => adapter.adapter.channels.get('trial')?.isServing).toBe(true);
  return adapter;
}

function connect({ port }: RunningAdapter): orderer.AtomicBroadcastClient {
  return new orderer.AtomicBroadcastClient(`localhost:${port}`, credentials.createSsl(tlsRoot.pem));
}

const parse = (bytes: Buffer): common.Envelope => common.Envelope.deserializeBinary(bytes);

/** Returns the statuses that a Broadcast stream replies with. */
async function broadcast(
  adapter: RunningAdapter,
  ...envelopes: readonly Buffer[]
): Promise<number[]> {
  const stream = connect(adapter).broadcast();
  const responses: number[] = [];
  stream.on('data', (response: orderer.BroadcastResponse) => responses.push(response.getStatus()));
  for (const bytes of envelopes) stream.write(parse(bytes));
  stream.end();
  await once(stream, 'end');
  return responses;
}

type SeekTarget = bigint | 'newest' | 'oldest' | 'nextCommit';

const position = (target: SeekTarget) => ({
  newest: undefined,
  oldest: undefined,
  nextCommit: undefined,
  specified: undefined,
  ...(typeof target === 'bigint' ? { specified: { number: target } } : { [target]: {} }),
});

function seek(member: Member, from: SeekTarget, to: SeekTarget, more = {}): Buffer {
  const data = seekInfo.write({ start: position(from), stop: position(to), ...more });
  return signedEnvelope(member, { type: 5n, channelId: 'trial', data });
}

interface Delivered {
  readonly blocks: readonly common.Block.AsObject[];
  readonly status: number;
}

async function deliver(adapter: RunningAdapter, request: Buffer): Promise<Delivered> {
  const stream = connect(adapter).deliver();
  const blocks: common.Block.AsObject[] = [];
  let status = 0;
  stream.on('data', (response: orderer.DeliverResponse) => {
    const found = response.getBlock();
    if (found !== undefined) blocks.push(found.toObject());
    else {
      status = response.getStatus();
      stream.end();
    }
  });
  stream.write(parse(request));
  await once(stream, 'end');
  return { blocks, status };
}

const limited =
  (maxMessageCount: number, bytesMax = 2 ** 20) =>
  (group: ConfigGroup): ConfigGroup => {
    const limits = { maxMessageCount, preferredMaxBytes: bytesMax, absoluteMaxBytes: bytesMax };
    return edit(group, ['Orderer'], withValue('BatchSize', value(batchSize.write(limits))));
  };
const update = (signers: readonly Member[], next = limited(1)(root)): Buffer =>
  makeUpdate({ channelId: 'trial', ...setsBetween(root, next) }, signers);

describe('an adapter', () => {
  test("orders members' transactions and delivers them to peers in blocks", async () => {
    const adapter = await startJoined();
    const transactions = [1, 2, 3].map(() => makeTransaction(client, 'trial'));
    expect(await broadcast(adapter, ...transactions)).toEqual([200, 200, 200]);
    const { blocks, status } = await deliver(adapter, seek(peer, 0n, 1n));
    expect(status).toBe(200);
    expect(blocks.map(({ header }) => header?.number)).toEqual([0, 1]);
    expect(await broadcast(adapter, transactions[0]!), 'again').toEqual([200]);
  });

  test('submits the cut for a lone transaction without waiting until it is ordered', async () => {
    const adapter = await startJoined();
    const bytes = makeTransaction(client, 'trial');
    log.isStalled = true;
    const replied = broadcast(adapter, bytes);
    await expect.poll(() => log.ids.slice(1)).toEqual([readEnvelope(bytes).transactionId, 'cut-1']);
    log.isStalled = false;
    expect(await replied).toEqual([200]);
    expect(log.lingeringIds).toEqual([]);
  });

  test('sends the linger hint with paced transactions', async () => {
    const adapter = await startJoined();
    const sendForOneSecond = async () => {
      log.timestampMs += 1_000;
      await broadcast(
        adapter,
        ...Array.from({ length: 40 }, () => makeTransaction(client, 'trial')),
      );
      return log.lingeringIds.length;
    };
    await expect.poll(sendForOneSecond, { interval: 1, timeout: 20_000 }).toBeGreaterThan(0);
  });

  test('cuts a block whose first cut was ordered before its transactions', async () => {
    const adapter = await startJoined();
    await log.client().channel('trial').submit('{"cut":1}', { id: 'cut-1' });
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([200]);
    const { blocks } = await deliver(adapter, seek(peer, 1n, 1n));
    expect(blocks[0]?.data?.dataList).toHaveLength(1);
    expect(log.ids.slice(3)).toEqual([expect.stringMatching(/^cut-1-/)]);
  });

  test('delivers the paced transactions of two adapters in identical blocks', async () => {
    const adapters = [await startJoined('one'), await startJoined('two')];
    for (const second of [1, 2, 3]) {
      log.timestampMs = second * 1_000;
      const send = (adapter: RunningAdapter) =>
        broadcast(adapter, ...Array.from({ length: 20 }, () => makeTransaction(client, 'trial')));
      expect((await Promise.all(adapters.map(send))).flat()).toEqual(Array(40).fill(200));
    }
    const read = async (adapter: RunningAdapter) => {
      const { blocks } = await deliver(adapter, seek(peer, 1n, 'newest'));
      return blocks.map(({ header, data }) => ({ header, data }));
    };
    const count = async () =>
      (await read(adapters[0]!)).flatMap(({ data }) => data!.dataList).length;
    await expect.poll(count, { timeout: 10_000 }).toBe(120);
    await expect.poll(() => read(adapters[1]!)).toEqual(await read(adapters[0]!));
    expect(log.lingeringIds.filter((id) => id.startsWith('cut-'))).toEqual([]);
  });

  test('logs once when it has caught up with a channel', async () => {
    await broadcast(await startJoined(), makeTransaction(client, 'trial'));
    expect(lines.filter((line) => line.startsWith('Serving the channel'))).toHaveLength(1);
  });

  test('keeps the order of a stream under load', async () => {
    const adapter = await startJoined();
    const transactions = Array.from({ length: 60 }, () => makeTransaction(client, 'trial'));
    const ids = transactions.map((bytes) => readEnvelope(bytes).transactionId);
    expect(await broadcast(adapter, ...transactions)).toEqual(ids.map(() => 200));
    expect(log.ids.filter((id) => ids.includes(id))).toEqual(ids);
  });

  test('responds to both of two concurrent copies of a transaction, and orders it once', async () => {
    const adapter = await startJoined();
    const bytes = makeTransaction(client, 'trial');
    expect(await broadcast(adapter, bytes, bytes)).toEqual([200, 200]);
    const { blocks } = await deliver(adapter, seek(peer, 1n, 1n));
    expect(blocks[0]?.data?.dataList).toHaveLength(1);
  });

  test('validates the bytes that Cairn ordered under a transaction id, even if the client sent different bytes', async () => {
    const adapter = await startJoined();
    const bytes = makeTransaction(client, 'trial');
    const read = readEnvelope(bytes);
    const other = log.client().channel('trial').submit('anything', { id: read.transactionId });
    const outcome = adapter.adapter.channels.get('trial')!.order(read.transactionId, bytes, read);
    await other;
    expect(await outcome).toMatch('is unknown or has the wrong wire type');
  });

  test.each([
    ['2s', 2_000],
    ['1m0.5s', 60_500],
    ['250ms', 250],
  ])('reads a BatchTimeout of %s', async (timeout, ms) => {
    const adapter = await startJoined();
    const time = withValue('BatchTimeout', value(values.orderer.BatchTimeout.write({ timeout })));
    const next = edit(limited(1)(root), ['Orderer'], time);
    expect(await broadcast(adapter, update([orderers.members.admin], next))).toEqual([200]);
    expect(adapter.adapter.channels.get('trial')?.configuration?.batchTimeoutMs).toBe(ms);
  });

  test.each([
    ['of a stranger', () => makeTransaction(stranger, 'trial'), 403],
    ['of a member whose certificate has expired', () => makeTransaction(expired, 'trial'), 400],
    ['for another channel', () => makeTransaction(client, 'other'), 400],
    [
      'of type CONFIG',
      () => signedEnvelope(client, { type: 1n, channelId: 'trial', data: Buffer.of(1) }),
      400,
    ],
    [
      'without an endorsement',
      () => signedEnvelope(client, { type: 3n, channelId: 'trial', data: Buffer.alloc(0) }),
      400,
    ],
  ])('rejects a transaction %s, and ends the stream', async (_, make, status) => {
    const adapter = await startJoined();
    expect(await broadcast(adapter, make(), makeTransaction(client, 'trial'))).toEqual([status]);
  });

  test('names the organization and the policy of a rejection', async () => {
    const adapter = await startJoined();
    await broadcast(adapter, makeTransaction(stranger, 'trial'));
    expect(lines.join('\n')).toMatch(
      /"transaction":"\w{64}".*"policy":"\/Channel\/Writers","organization":"StrangerMSP"/,
    );
  });

  test('changes the configuration if the policies are satisfied', async () => {
    const adapter = await startJoined();
    const { admin } = organization.members;
    expect(await broadcast(adapter, update([client]))).toEqual([400]);
    expect(await broadcast(adapter, update([orderers.members.admin, admin]))).toEqual([200]);
    const { blocks } = await deliver(adapter, seek(peer, 1n, 1n));
    expect(blocks[0]?.data?.dataList).toHaveLength(1);
    expect(adapter.adapter.channels.get('trial')?.configuration?.batchSize.maxMessageCount).toBe(1);
  });

  test.each([
    ['a stranger', () => seek(stranger, 0n, 0n), 403],
    ['a member whose certificate has expired', () => seek(expired, 0n, 0n), 403],
    ['blocks beyond the next', () => seek(peer, 2n, 5n), 404],
    ['a block that is not there, without waiting', () => seek(peer, 1n, 1n, { behaviour: 1 }), 404],
    ['an end before the start', () => seek(peer, 1n, 0n), 400],
    [
      'no start',
      () => signedEnvelope(peer, { type: 5n, channelId: 'trial', data: Buffer.alloc(0) }),
      400,
    ],
    [
      'another channel',
      () => signedEnvelope(peer, { type: 5n, channelId: 'other', data: Buffer.alloc(0) }),
      404,
    ],
  ])('responds to a deliver request of %s as Fabric does', async (_, make, status) => {
    expect(await deliver(await startJoined(), make())).toEqual({ blocks: [], status });
  });

  test.each<[SeekTarget, SeekTarget, number[], number]>([
    [1n, 'oldest', [1], 200],
    ['oldest', 'nextCommit', [0], 200],
    ['newest', 'newest', [1], 200],
    ['oldest', 'newest', [0, 1], 200],
    [2n, 'newest', [], 404],
    [1n, 'nextCommit', [1], 404],
  ])('sends blocks from %s to %s as Fabric does', async (from, to, numbers, status) => {
    const adapter = await startJoined();
    await broadcast(adapter, makeTransaction(client, 'trial'));
    await expect.poll(() => adapter.adapter.channels.get('trial')?.height).toBe(2);
    const delivered = await deliver(adapter, seek(peer, from, to, { behaviour: 1 }));
    expect(delivered.blocks.map(({ header }) => header?.number)).toEqual(numbers);
    expect(delivered.status).toBe(status);
  });

  test('parses a deliver request whose signature comes first', async () => {
    const { port } = await startJoined();
    const { payload, signature } = envelope.read(seek(peer, 0n, 0n));
    const swapped = [envelope.write({ signature }), envelope.write({ payload })];
    const session = connectHttp2(`https://localhost:${port}`, { ca: tlsRoot.pem });
    const path = '/orderer.AtomicBroadcast/Deliver';
    const stream = session.request({ ':method': 'POST', ':path': path });
    stream.end(frameMessage(Buffer.concat(swapped)));
    const replied: number[] = [];
    for await (const response of messagesIn(stream, 2 ** 20)) {
      replied.push(deliverResponse.read(response).status);
    }
    expect(replied).toEqual([0, 200]);
    session.close();
  });

  test('trusts the TLS clients of organizations that a new configuration adds', async () => {
    const tls = { cert: server.pem, key: pemOf(server), clientAuthorities: [tlsRoot.pem] };
    const { port } = await startJoined('one', { tls });
    const newcomer = makeOrganization('NewMSP');
    const machine = certify({ name: 'machine', issuer: newcomer.root });
    const isTrusted = (): Promise<boolean> =>
      new Promise((resolve) => {
        const shown = { ca: tlsRoot.pem, cert: machine.pem, key: pemOf(machine) };
        const session = connectHttp2(`https://localhost:${port}`, shown);
        session.on('error', () => {});
        session.once('close', () => resolve(false));
        session.once('remoteSettings', () => {
          resolve(true);
          session.destroy();
        });
      });
    expect(await isTrusted()).toBe(false);
    const next = channelGroup({ orderers: [orderers], applications: [organization, newcomer] });
    const change = update([orderers.members.admin, organization.members.admin], next);
    expect(await broadcast(await startJoined('two'), change)).toEqual([200]);
    await expect.poll(isTrusted).toBe(true);
  });

  test('derives the same chain as an adapter that starts later, even after a restart', async () => {
    const one = await startJoined();
    await broadcast(one, ...Array.from({ length: 25 }, () => makeTransaction(client, 'trial')));
    log.configure();
    const two = await startJoined('two');
    await broadcast(
      two,
      makeTransaction(client, 'trial'),
      update([orderers.members.admin, organization.members.admin]),
    );
    const height = (): number | undefined => two.adapter.channels.get('trial')?.height;
    await expect.poll(() => one.adapter.channels.get('trial')?.height).toBe(height());
    await one.close();
    running.splice(running.indexOf(one), 1);
    const again = await start();
    await expect.poll(() => again.adapter.channels.get('trial')?.isServing).toBe(true);
    expect(await broadcast(again, makeTransaction(client, 'trial'))).toEqual([200]);
    await expect.poll(() => again.adapter.channels.get('trial')?.height).toBe(height());
    const headers = async (adapter: RunningAdapter) => {
      const { blocks } = await deliver(adapter, seek(peer, 0n, BigInt(height()! - 1)));
      return blocks.map(({ header, data }) => ({ header, data }));
    };
    expect(await headers(again)).toEqual(await headers(two));
  });

  test("ends peers' streams when it loses its connection to Cairn", async () => {
    const adapter = await startJoined();
    const waiting = deliver(adapter, seek(peer, 1n, 9n));
    log.lose();
    expect(await waiting).toEqual({ blocks: [], status: 503 });
    log.isDown = true;
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([503]);
  });

  test('keeps serving while an orderer without a leader responds and has no newer block', async () => {
    const adapter = await startJoined();
    const isServing = () => adapter.adapter.channels.get('trial')?.isServing;
    const before = log.infoRequests;
    log.interrupt();
    await expect.poll(() => log.infoRequests).toBeGreaterThanOrEqual(before + 3);
    expect(isServing()).toBe(true);
    expect(await deliver(adapter, seek(peer, 0n, 0n))).toMatchObject({ status: 200 });
    log.isStalled = true;
    log.configure();
    await expect.poll(isServing).toBe(false);
  });

  test('rejects a transaction above AbsoluteMaxBytes', async () => {
    const adapter = await startJoined();
    const change = update([orderers.members.admin], limited(1, 3_000)(root));
    expect(await broadcast(adapter, change)).toEqual([200]);
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([200]);
    expect(await broadcast(adapter, makeTransaction(client, 'trial', 3_000))).toEqual([400]);
  });

  test('does not serve a Cairn channel that does not start with its Fabric chain', async () => {
    await log.client().channel('trial').submit('anything', { id: 'first' });
    const adapter = await start();
    await adapter.adapter.join(genesis);
    const failure = () => adapter.adapter.channels.get('trial')?.failure;
    await expect.poll(failure).toMatch('begins with another Fabric channel');
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([503]);
  });

  test('enters maintenance mode only by a separate update, and then orders nothing', async () => {
    const adapter = await startJoined();
    const state = (group: ConfigGroup): ConfigGroup => {
      const consensus = consensusType.write({ type: 'etcdraft', state: 1 });
      return edit(group, ['Orderer'], withValue('ConsensusType', value(consensus)));
    };
    const { admin } = orderers.members;
    expect(await broadcast(adapter, update([admin], limited(1)(state(root))))).toEqual([400]);
    expect(await broadcast(adapter, update([admin], state(root)))).toEqual([200]);
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([503]);
    expect(await deliver(adapter, seek(peer, 0n, 0n))).toEqual({ blocks: [], status: 403 });
  });

  test('continues a Fabric chain in a new Cairn channel after copying the blocks from another adapter', async () => {
    const old = await startJoined();
    await broadcast(old, makeTransaction(client, 'trial'));
    await expect.poll(() => old.adapter.channels.get('trial')?.height).toBe(2);
    log = new OrderedLog();
    const adapter = await start('two');
    const tls = { ca: tlsRoot.pem, cert: server.pem, key: pemOf(server) };
    // The certificate names only the host, like most orderer certificates.
    const source = `127.0.0.1:${old.port}`;
    const rejection = 'was issued for localhost. Specify the name with --from-name';
    await expect(adapter.adapter.copy('trial', { source, tls })).rejects.toThrow(rejection);
    const named = { ...tls, servername: 'localhost' };
    expect(await adapter.adapter.copy('trial', { source, tls: named })).toBe(2);
    const parts = block.read(genesis);
    const header = { ...parts.header!, previousHash: Buffer.alloc(32, 1) };
    const ofOtherChain = block.write({ ...parts, header });
    await expect(adapter.adapter.join(ofOtherChain)).rejects.toThrow('does not have the blocks');
    await adapter.adapter.join(genesis);
    await expect.poll(() => adapter.adapter.channels.get('trial')?.isServing).toBe(true);
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([200]);
    const { blocks } = await deliver(adapter, seek(peer, 0n, 2n));
    expect(blocks.map(({ header }) => header?.number)).toEqual([0, 1, 2]);
  });

  test('stops copying from a silent source when it is interrupted', async () => {
    const stop = new AbortController();
    const silent = createServer((socket) => {
      socket.on('error', () => {}).resume();
      stop.abort(new Error('interrupted'));
    }).listen(0, '127.0.0.1');
    await once(silent, 'listening');
    const source = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const tls = { ca: tlsRoot.pem, cert: server.pem, key: pemOf(server) };
    const copying = (await start()).adapter.copy('trial', { source, tls, signal: stop.signal });
    await expect(copying.finally(() => silent.close())).rejects.toThrow('interrupted');
  });

  test('is unhealthy while it cannot resume a channel', async () => {
    await startJoined();
    await running.pop()!.close();
    truncateSync(join(directory, 'one', 'trial', 'index'));
    expect(await healthOf(await start())).toMatchObject(unhealthy('is damaged or missing'));
  });

  test('joins and leaves channels for osnadmin', async () => {
    const cairn = log.client();
    const adapter = await start('one', { cairn });
    const admin = certify({ name: 'admin', issuer: tlsRoot });
    const call = async (method: string, path: string, form?: FormData) => {
      const body = form && new Response(form);
      const sent = request({
        host: 'localhost',
        port: adapter.adminPort,
        path: `/participation/v1/channels${path}`,
        method,
        ca: tlsRoot.pem,
        cert: admin.pem,
        key: pemOf(admin),
        headers: body ? { 'content-type': body.headers.get('content-type') ?? '' } : {},
      });
      sent.end(body && Buffer.from(await body.arrayBuffer()));
      const [response] = await once(sent, 'response');
      const text = Buffer.concat(await response.toArray()).toString();
      return { status: response.statusCode, json: text === '' ? null : JSON.parse(text) };
    };
    const form = new FormData();
    form.set('config-block', new Blob([new Uint8Array(genesis)]), 'genesis.block');
    expect(await call('GET', '')).toEqual({
      status: 200,
      json: { systemChannel: null, channels: null },
    });
    vi.spyOn(cairn, 'info').mockRejectedValueOnce(cairnError('NO_ANSWER'));
    expect(await call('POST', '', form)).toMatchObject({ status: 503 });
    expect(await call('POST', '', form)).toMatchObject({
      status: 201,
      json: { name: 'trial', height: 1 },
    });
    expect(await call('POST', '', form)).toMatchObject({ status: 405 });
    await expect.poll(() => call('GET', '/trial')).toMatchObject({ json: { status: 'active' } });
    expect(await call('DELETE', '/trial')).toEqual({ status: 204, json: null });
    expect(await call('GET', '/trial')).toMatchObject({ status: 404 });
    expect(await call('POST', '', new FormData())).toMatchObject({ status: 400 });
    expect(await call('GET', '/Trial')).toMatchObject({ status: 400 });
  });

  const joining = (path: string, bytes: Buffer) => ({ join: [{ path, bytes }] });

  test('restarts with the same options while no orderer responds', async () => {
    await startJoined();
    await running.pop()!.close();
    const info = () => Promise.reject(new Error('No orderer answers.'));
    const cairn = { ...log.client(), info };
    const again = await start('one', { ...joining('trial.block', genesis), cairn });
    expect(again.adapter.channels.has('trial')).toBe(true);
  });

  test('resumes when a full disk has space again', async () => {
    const adapter = await startJoined();
    const append = vi.spyOn(BlockStore.prototype, 'append');
    append.mockImplementation(() => {
      throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
    });
    void broadcast(adapter, makeTransaction(client, 'trial')).catch(() => {});
    await expect.poll(() => adapter.adapter.channels.get('trial')?.isServing).toBe(false);
    append.mockRestore();
    await expect.poll(() => adapter.adapter.channels.get('trial')?.height).toBe(2);
    expect(adapter.adapter.channels.get('trial')?.isServing).toBe(true);
    expect(lines.join()).toContain('No disk space for the next block');
  });

  const files = ['blocks', 'index', 'base-height', 'cairn-channel'];

  test.each(files)('serves its chain again after damage to the file %s', async (file) => {
    await broadcast(await startJoined(), makeTransaction(client, 'trial'));
    await expect.poll(() => running[0]!.adapter.channels.get('trial')?.height).toBe(2);
    for (const [, damage] of damages) {
      await running.pop()!.close();
      appendFileSync(join(directory, 'one', 'trial', file), '');
      damage(join(directory, 'one', 'trial', file));
      const again = await start('one', joining('trial.block', genesis));
      await expect.poll(() => again.adapter.channels.get('trial')?.isServing).toBe(true);
      expect((await deliver(again, seek(peer, 0n, 1n))).blocks).toHaveLength(2);
    }
  });

  test('rebuilds a damaged Fabric block from the Cairn channel when a peer requests it', async () => {
    const adapter = await startJoined();
    for (const height of [2, 3, 4]) {
      await broadcast(adapter, makeTransaction(client, 'trial'));
      await expect.poll(() => adapter.adapter.channels.get('trial')?.height).toBe(height);
    }
    const headersOf = async (each: RunningAdapter) =>
      (await deliver(each, seek(peer, 0n, 3n))).blocks.map(({ header }) => header);
    const headers = await headersOf(adapter);
    await running.pop()!.close();
    const path = join(directory, 'one', 'trial', 'index');
    writeFileSync(path, readFileSync(path).fill(0, 2 * 64, 3 * 64));
    const again = await start();
    const channel = again.adapter.channels.get('trial')!;
    await expect.poll(() => channel.isServing).toBe(true);
    expect(() => channel.read(2)).toThrow('Deriving it again');
    await expect.poll(() => [channel.height, channel.isServing]).toEqual([4, true]);
    expect(await headersOf(again)).toEqual(headers);
    expect(await broadcast(again, makeTransaction(client, 'trial'))).toEqual([200]);
  });

  test('keeps the blocks copied from another orderer if their index is lost, and does not start a new chain', async () => {
    const store = new BlockStore(join(directory, 'one', 'trial'));
    for (const bytes of [genesis, genesis]) store.append({ bytes, lastConfig: 0, position: null });
    store.sync();
    store.close();
    truncateSync(join(directory, 'one', 'trial', 'index'));
    await expect(startJoined()).rejects.toThrow(/Block 0 in .*trial is damaged or missing/);
    expect(readFileSync(join(directory, 'one/trial/blocks'))).toHaveLength(2 * genesis.length);
  });

  test('names the block file if joining fails because the file is damaged', async () => {
    const damaged = start('one', joining('cut.block', genesis.subarray(0, 500)));
    await expect(damaged).rejects.toThrow('Cannot join cut.block: ');
  });

  test('refuses to start with an MSP id whose blocks peers would reject', async () => {
    const { orderer: member } = orderers.members;
    const signer = createSigner('OtherMSP', member.pem, pemOf(member));
    const adapter = start('one', { ...joining('trial.block', genesis), signer });
    await expect(adapter).rejects.toThrow('with MSP id OtherMSP');
  });

  test('logs a client without TLS', async () => {
    const { port } = await start();
    await expect(fetch(`http://127.0.0.1:${port}`)).rejects.toThrow();
    await expect.poll(() => lines.join('\n')).toMatch('TLS handshake failed');
  });

  test('reports its health as Fabric does', async () => {
    const adapter = await startJoined();
    const health = async () => {
      const response = await fetch(`http://127.0.0.1:${adapter.operationsPort}/healthz?verbose`);
      return { code: response.status, ...(await response.json()) };
    };
    expect(await health()).toMatchObject({ code: 200, status: 'OK', failing: [] });
    adapter.adapter.channels.get('trial')!.failure = 'It is broken.';
    expect(await health()).toMatchObject({
      code: 503,
      status: 'Service Unavailable',
      failing: ['trial'],
      failed_checks: [{ component: 'trial', reason: 'It is broken.' }],
    });
  });

  test('rejects an unlisted host name on the operations port', async () => {
    const operations = { host: '127.0.0.1', port: 0, hosts: ['adapter.example'] };
    const { operationsPort } = await start('one', { operations });
    const statusOf = async (host: string) => {
      const url = `http://127.0.0.1:${operationsPort}/metrics`;
      const [response] = await once(get(url, { headers: { host }, agent: false }), 'response');
      return response.resume().statusCode;
    };
    expect(await statusOf('unlisted.example')).toBe(421);
    expect(await statusOf('adapter.example:9443')).toBe(200);
  });

  test("exports metrics under Fabric's names", async () => {
    const adapter = await startJoined();
    await broadcast(adapter, makeTransaction(client, 'trial'));
    const metrics = await (
      await fetch(`http://127.0.0.1:${adapter.operationsPort}/metrics`)
    ).text();
    const labels = 'channel="trial",type="ENDORSER_TRANSACTION",status="SUCCESS"';
    expect(metrics).toContain(`broadcast_processed_count{${labels}} 1`);
    expect(metrics).toContain(`broadcast_validate_duration_count{${labels}} 1`);
    expect(metrics).toContain(`broadcast_enqueue_duration_bucket{le="+Inf",${labels}} 1`);
    expect(metrics).toContain('ledger_blockchain_height{channel="trial"} 2');
    expect(metrics).toMatch(
      /^front_channel_is_serving\{channel="trial",ledger="[0-9a-f]{16}"\} 1$/m,
    );
    const expiry = 'front_certificate_expire_timestamp_seconds';
    expect(metrics).toContain(`${expiry}{certificate="tls"} 5\n${expiry}{certificate="signing"} 7`);
  });
});

const healthOf = async ({ operationsPort }: RunningAdapter): Promise<object> => {
  const response = await fetch(`http://127.0.0.1:${operationsPort}/healthz`);
  return { code: response.status, ...(await response.json()) };
};
const unhealthy = (text: string): object => ({
  code: 503,
  failed_checks: [{ component: 'trial', reason: expect.stringContaining(text) }],
});

describe('in a channel with a writers policy, an adapter', () => {
  const allow = (...keys: string[]) =>
    log.configure({ config: { policies: { writers: { keys } } } });

  test('without a signing key (--author) is unhealthy before its first submission, and after a restart', async () => {
    const writer = await startJoined('writer', { authorKey: 'UWRITER' });
    allow('UWRITER');
    await broadcast(writer, makeTransaction(client, 'trial'));
    const adapter = await startJoined();
    expect(await healthOf(adapter)).toMatchObject(unhealthy('with --author'));
    expect(await healthOf(writer)).toMatchObject({ code: 200 });
    expect(await deliver(adapter, seek(peer, 0n, 1n))).toMatchObject({ status: 200 });
    await running.pop()!.close();
    const again = await start();
    await expect.poll(() => healthOf(again)).toMatchObject(unhealthy('with --author'));
  });

  test("is unhealthy until its signing key is added to the channel's writers", async () => {
    const adapter = await startJoined('one', { authorKey: 'UMINE' });
    allow('UOTHER');
    await expect
      .poll(() => healthOf(adapter))
      .toMatchObject(unhealthy('writer add UMINE -c trial'));
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([503]);
    allow('UMINE', 'UOTHER');
    await expect.poll(() => healthOf(adapter)).toMatchObject({ code: 200 });
    expect(await broadcast(adapter, makeTransaction(client, 'trial'))).toEqual([200]);
  });
});

describe('the capability V3_0', () => {
  const admins = [orderers.members.admin, organization.members.admin];
  const modern = makeEd25519Organization('ModernMSP');
  const signer = createSigner(
    'ModernMSP',
    modern.members.orderer.pem,
    pemOf(modern.members.orderer),
  );
  const modernRoot = channelGroup({ orderers: [modern], applications: [modern, organization] });

  test('works with Ed25519 keys throughout in a channel that starts with it', async () => {
    const adapter = await start('one', { signer });
    const first = withV3(modernRoot);
    await adapter.adapter.join(genesisBlock('trial', first));
    await expect.poll(() => healthOf(adapter)).toMatchObject({ code: 200 });
    const sets = setsBetween(first, limited(1)(first));
    const change = makeUpdate({ channelId: 'trial', ...sets }, [modern.members.admin]);
    expect(await broadcast(adapter, change)).toEqual([200]);
    expect(await broadcast(adapter, makeTransaction(modern.members.client, 'trial'))).toEqual([
      200,
    ]);
    expect((await deliver(adapter, seek(modern.members.peer, 0n, 2n))).blocks).toHaveLength(3);
  });

  test('is named in the error for an Ed25519 key in a channel without it', async () => {
    const { adapter } = await start('one', { signer: ed25519Signer() });
    await expect(adapter.join(genesis)).rejects.toThrow('if the channel has the capability V3_0');
  });

  test('cannot be enabled while an adapter of release 0.5 could follow the channel', async () => {
    const adapter = await startJoined();
    const before = log.ids;
    expect(await broadcast(adapter, update(admins, withV3(root)))).toEqual([400]);
    expect(log.ids).toEqual(before);
    expect(lines.join()).toContain('cairn fabric upgrade -c trial');
  });

  const announce = (rule: number, release: string): void =>
    log.configure({ config: { policies: { fabricAdapters: { rule, release } } } });
  const channelOf = ({ adapter }: RunningAdapter) => adapter.channels.get('trial')!;

  test('takes effect only after derivation rule 2 is announced in the channel, even on a restarted adapter', async () => {
    const one = await startJoined();
    const two = await startJoined('two');
    await broadcast(one, makeTransaction(client, 'trial'));
    await expect.poll(() => channelOf(two).height).toBe(2);
    await running.pop()!.close();
    // Bypass the adapter's check, as any writer of the Cairn channel could.
    const lastUpdate = envelope.read(update(admins, withV3(root)));
    const config = applyUpdate(channelOf(one).configuration!, lastUpdate);
    const data = configEnvelope.write({ config, lastUpdate });
    const early = signedEnvelope(orderers.members.orderer, {
      type: headerTypes.config,
      channelId: 'trial',
      data,
    });
    expect(await channelOf(one).order('early', early)).toMatch('requires derivation rule 2');
    announce(2, '0.6.0');
    await broadcast(one, makeTransaction(client, 'trial'));
    await expect.poll(() => channelOf(one).height).toBe(3);
    // The restarted adapter resumes reading after the announcement, so it must look up which
    // derivation rule applies.
    await running.pop()!.close();
    const restarted = await start();
    await expect.poll(() => channelOf(restarted).isServing).toBe(true);
    expect(await broadcast(restarted, update(admins, withV3(root)))).toEqual([200]);
    const returned = await start('two');
    await expect.poll(() => channelOf(returned).isServing).toBe(true);
    const headers = async (adapter: RunningAdapter) =>
      (await deliver(adapter, seek(peer, 0n, 3n))).blocks.map(({ header }) => header);
    expect(await headers(returned)).toEqual(await headers(restarted));
    expect(channelOf(returned).configuration?.isV3).toBe(true);
  });

  const ed25519Signer = () => {
    const key = ed25519Key();
    const { pem } = certify({ name: 'orderer', issuer: orderers.root, units: ['orderer'], key });
    return createSigner('OrdererMSP', pem, pemOf({ key }));
  };

  test('must be enabled, or an adapter that restarts with an Ed25519 key signs no blocks', async () => {
    const other = await startJoined('other');
    const one = await startJoined();
    await broadcast(one, makeTransaction(client, 'trial'));
    await expect.poll(() => channelOf(one).height).toBe(2);
    await running.pop()!.close();
    await broadcast(other, makeTransaction(client, 'trial'));
    await expect.poll(() => channelOf(other).height).toBe(3);
    const again = await start('one', { signer: ed25519Signer() });
    await expect.poll(() => healthOf(again)).toMatchObject(unhealthy("this adapter's certificate"));
    expect(channelOf(again).height).toBe(2);
  });

  test('lets an Ed25519 adapter continue from copied blocks until V3_0 is disabled', async () => {
    const one = await startJoined();
    announce(2, '0.6.0');
    await expect.poll(() => broadcast(one, update(admins, withV3(root)))).toEqual([200]);
    cpSync(join(directory, 'one'), join(directory, 'two'), { recursive: true });
    const first = [{ path: 'trial.block', bytes: genesis }];
    const two = await start('two', { signer: ed25519Signer(), join: first });
    await expect.poll(() => healthOf(two)).toMatchObject({ code: 200 });
    const { group } = channelOf(two).configuration!.config;
    const sets = setsBetween(group, withValue('Capabilities', capability('V2_0'))(group));
    expect(await broadcast(one, makeUpdate({ channelId: 'trial', ...sets }, admins))).toEqual([
      200,
    ]);
    await broadcast(one, makeTransaction(client, 'trial'));
    await expect.poll(() => channelOf(one).height).toBe(4);
    await expect.poll(() => healthOf(two)).toMatchObject(unhealthy('capability V3_0'));
    expect(channelOf(two).height).toBe(3);
  });

  test('can be followed by an unknown derivation rule, which stops the adapter until it is upgraded', async () => {
    const adapter = await startJoined();
    await broadcast(adapter, makeTransaction(client, 'trial'));
    await expect.poll(() => channelOf(adapter).height).toBe(2);
    const waiting = deliver(adapter, seek(peer, 2n, 9n));
    announce(3, '0.9.0');
    const bytes = makeTransaction(client, 'trial');
    await log
      .client()
      .channel('trial')
      .submit(bytes, { id: readEnvelope(bytes).transactionId });
    log.configure();
    expect(await waiting).toEqual({ blocks: [], status: 503 });
    expect(await healthOf(adapter)).toMatchObject(unhealthy('Cairn 0.9.0 or later'));
    await running.pop()!.close();
    const again = await start();
    await expect.poll(() => healthOf(again)).toMatchObject(unhealthy('Cairn 0.9.0 or later'));
    expect(channelOf(again).height).toBe(2);
  });
});

test('histogram buckets include their upper bound', async () => {
  const metrics = await Metrics.create();
  for (const seconds of [0.004, 0.25, 11]) metrics.add('broadcast_enqueue_duration', {}, seconds);
  const counts = [...(await metrics.text()).matchAll(/_bucket\{le="(.*)"\} (\d)/g)];
  expect(counts.map(([, bucket, count]) => `${bucket}: ${count}`).join()).toBe(
    '0.005: 1,0.01: 1,0.025: 1,0.05: 1,0.1: 1,0.25: 2,0.5: 2,1: 2,2.5: 2,5: 2,10: 2,+Inf: 3',
  );
});

test("header types match Fabric's", () => {
  const { CONFIG, CONFIG_UPDATE, ENDORSER_TRANSACTION } = common.HeaderType;
  const { config, configUpdate, endorserTransaction } = headerTypes;
  const ours = [config, configUpdate, endorserTransaction].map(Number);
  expect(ours).toEqual([CONFIG, CONFIG_UPDATE, ENDORSER_TRANSACTION]);
});
