/** `cairn fabric` as users run it, in front of a real cluster. */
import { execFile } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { startCluster, type TestCluster } from '@cairn/test/support/cluster';
import { cairn, cairnProgram } from '@cairn/test/support/command';
import { dropPartialLine } from '@cairn/test/support/complete-lines';
import { startGuarded } from '@cairn/test/support/guarded-process';
import { canTrace, checkSyncs, traceOptions } from '@cairn/test/support/sync-trace';
import { until } from '@cairn/test/support/until';
import { ChannelCredentials } from '@grpc/grpc-js';
import { common, orderer } from '@hyperledger/fabric-protos';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { releasedCode } from '../../../../test/releases/released-code.ts';
import { readEnvelope } from '../src/envelopes.ts';
import { certify, type Owner } from './support/certificates.ts';
import {
  channelGroup,
  genesisBlock,
  makeOrganization,
  makeTransaction,
  makeUpdate,
  pemOf,
  setsBetween,
  withV3,
} from './support/network.ts';

const orderers = makeOrganization('OrdererMSP');
const organization = makeOrganization('Org1MSP');
const tlsRoot = certify({ name: 'tls', isAuthority: true });
let cluster: TestCluster;
let port: string;

function write(folder: string, certificate: string, key: string, owner: Owner): void {
  for (const [path, content] of [
    [certificate, owner.pem],
    [key, pemOf(owner)],
  ] as const) {
    mkdirSync(join(folder, path, '..'), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
}

const inside = (name: string): string => join(cluster.directory, name);

const words = (): string[] => [
  ...['fabric', '--dir', cluster.directory, '--author', 'front1', '--join', inside('trial.block')],
  ...['--msp-dir', inside('msp'), '--tls-dir', inside('tls')],
  ...['--port', '0', '--operations-port', '0'],
];

async function serve(parameters: readonly string[], tracer: readonly string[] = []) {
  const [command = '', ...others] = [...tracer, process.execPath, cairnProgram, ...parameters];
  const logFile = inside(`adapter-${performance.now()}.log`);
  const serving = await startGuarded({
    command,
    parameters: others,
    outputFile: logFile,
  });
  const itsPort = await until('the adapter serves', async () => {
    const log = readFileSync(logFile, 'utf8');
    if (!serving.isRunning()) throw new Error(log);
    return /"port":(\d+)/.exec(dropPartialLine(log))?.[1] ?? null;
  });
  return { serving, itsPort };
}

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3, users: ['front1'] });
  const root = channelGroup({ orderers: [orderers], applications: [organization] });
  writeFileSync(inside('trial.block'), genesisBlock('trial', root));
  write(inside('msp'), 'signcerts/cert.pem', 'keystore/key.pem', orderers.members.orderer);
  // A renewal left the old key behind, and its name sorts first.
  write(inside('old'), 'old.pem', '../msp/keystore/a_sk', certify({ name: 'old' }));
  write(inside('tls'), 'server.crt', 'server.key', certify({ name: 'localhost', issuer: tlsRoot }));
  ({ itsPort: port } = await serve(words()));
  await administer('writer', 'add', 'front1');
  // The adapter creates the Fabric channel some time after it has become a writer.
  await until('the adapter accepts transactions', async () => (await pay()).status === 200, 30_000);
});

afterAll(() => cluster?.close());

async function administerIn(channel: string, ...words: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await cairn([...words, '-c', channel, '--dir', cluster.directory]);
  expect(exitCode, stderr).toBe(0);
}

const administer = (...words: readonly string[]) => administerIn('trial', ...words);

interface Reply {
  readonly status: number;
  readonly info: string;
}

async function submit(bytes: Buffer, itsPort = port): Promise<Reply> {
  const client = new orderer.AtomicBroadcastClient(
    `localhost:${itsPort}`,
    ChannelCredentials.createSsl(tlsRoot.pem),
  );
  const stream = client.broadcast();
  stream.write(common.Envelope.deserializeBinary(bytes));
  const [response]: orderer.BroadcastResponse[] = await once(stream, 'data');
  stream.end();
  await once(stream.resume(), 'end');
  client.close();
  return { status: response!.getStatus(), info: response!.getInfo() };
}
const pay = (): Promise<Reply> => submit(makeTransaction(organization.members.client, 'trial'));
const accepted = { status: 200 };

test.skipIf(!canTrace)(
  'blocks that cannot be rebuilt from the Cairn channel are synced to disk before the adapter serves',
  async () => {
    const [root, trace] = [realpathSync(cluster.directory), inside('trace.log')];
    const parameters = [...words(), '--blocks-dir', join(root, 'new/blocks')];
    const { serving } = await serve(parameters, ['strace', ...traceOptions(trace)]);
    // Once its marker file exists, the channel appends derived blocks, which need no sync.
    const lines = readFileSync(trace, 'utf8').split('\n');
    const joinedAt = lines.findIndex((line) => / rename.*\/cairn-channel"/.test(line));
    expect(joinedAt).toBeGreaterThan(0);
    const isDerived = (line: string, at: number) =>
      at > joinedAt && /\/trial\/(blocks|index)>/.test(line);
    const base = lines.filter((line, at) => !isDerived(line, at)).join('\n');
    const { written, problems } = checkSyncs(base, root, false);
    serving.signal('SIGTERM');
    await serving.ended;
    expect(problems).toEqual([]);
    const files = ['base-height', 'blocks', 'cairn-channel', 'index'];
    expect(written.toSorted()).toEqual(files.map((name) => `new/blocks/trial/${name}`));
  },
);

test.skipIf(!canTrace)('copy syncs the blocks before it reports success', async () => {
  const [root, trace] = [realpathSync(cluster.directory), inside('copy.log')];
  writeFileSync(inside('ca.crt'), tlsRoot.pem);
  await promisify(execFile)('strace', [
    ...[...traceOptions(trace), process.execPath, cairnProgram, 'fabric', 'copy', '-c', 'trial'],
    ...['--from', `localhost:${port}`, '--from-ca', inside('ca.crt'), '--dir', cluster.directory],
    ...['--msp-dir', inside('msp'), '--tls-dir', inside('tls'), '--blocks-dir', join(root, 'copy')],
  ]);
  const { written, problems } = checkSyncs(readFileSync(trace, 'utf8'), root);
  expect(problems).toEqual([]);
  expect(written).toEqual(expect.arrayContaining(['copy/trial/blocks', 'copy/trial/index']));
});

test('a Fabric transaction is stored in the Cairn channel under its own id', async () => {
  const bytes = makeTransaction(organization.members.client, 'trial');
  expect(await submit(bytes)).toMatchObject(accepted);
  const reader = (await cluster.sdk()).channel('trial');
  const { state } = await reader.transaction(readEnvelope(bytes).transactionId);
  expect(state).toBe('committed');
});

test('only adapters can write to the Cairn channel', async () => {
  const stranger = (await cluster.sdk()).channel('trial');
  const bytes = makeTransaction(organization.members.client, 'trial');
  const id = readEnvelope(bytes).transactionId;
  await expect(stranger.submit('anything', { id })).rejects.toMatchObject({ code: 'NOT_SIGNED' });
  expect(await submit(bytes)).toMatchObject(accepted);
});

test('an adapter without an author tells the client that --author is required', async () => {
  const unsigned = words().filter((word) => word !== '--author' && word !== 'front1');
  const { serving, itsPort } = await serve([...unsigned, '--blocks-dir', inside('unsigned')]);
  const bytes = makeTransaction(organization.members.client, 'trial');
  const info = expect.stringContaining('Start this adapter with --author');
  await expect.poll(() => submit(bytes, itsPort)).toMatchObject({ status: 503, info });
  serving.signal('SIGKILL');
});

test('an unsupported orderer key is a usage error that lists the supported keys', async () => {
  const { privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'secp521r1' });
  write(inside('p521'), 'signcerts/cert.pem', 'keystore/key.pem', certify({ name: 'p521', key }));
  const own = words().map((word) => (word === inside('msp') ? inside('p521') : word));
  const stderr = expect.stringContaining('P-256, P-384 or Ed25519');
  expect(await cairn(own)).toMatchObject({ exitCode: 2, stderr });
});

test('a second adapter cannot use the same blocks directory', async () => {
  const { exitCode, stderr } = await cairn(words());
  expect({ exitCode, stderr }).toMatchObject({
    exitCode: 4,
    stderr: expect.stringContaining('is using the blocks in'),
  });
});

test('adapters that start concurrently create one Cairn channel', async () => {
  const root = channelGroup({ orderers: [orderers], applications: [organization] });
  writeFileSync(inside('new.block'), genesisBlock('new', root));
  const started = [1, 2, 3].map((number) => {
    const own = words().map((word) =>
      word === inside('trial.block') ? inside('new.block') : word,
    );
    return serve([...own, '--blocks-dir', inside(`blocks${number}`)]);
  });
  for (const { serving } of await Promise.all(started)) serving.signal('SIGKILL');
});

test('a key that does not match the certificate is rejected', async () => {
  const other = certify({ name: 'other' });
  write(inside('mixed'), 'other.crt', 'server.key', other);
  copyFileSync(inside('tls/server.crt'), inside('mixed/server.crt'));
  const mixed = words().map((word) => (word === inside('tls') ? inside('mixed') : word));
  const { exitCode, stderr } = await cairn(mixed);
  expect({ exitCode, stderr }).toMatchObject({
    exitCode: 2,
    stderr: expect.stringContaining('a certificate and its private key'),
  });
});

test('the channel keeps working during a rolling upgrade of the Cairn orderers', async () => {
  for (const name of cluster.names) {
    await cluster.stop(name);
    expect(await pay()).toMatchObject(accepted);
    await cluster.start(name);
    await cluster.settled({ channel: 'trial' });
  }
});

test('a frozen Cairn channel orders nothing until it is unfrozen', async () => {
  await administer('channel', 'freeze');
  await expect.poll(pay).toMatchObject({ status: 503, info: 'The Cairn channel is frozen.' });
  await administer('channel', 'unfreeze');
  await expect.poll(pay).toMatchObject(accepted);
});

test('a channel without a Fabric chain is not upgraded', async () => {
  const words = ['fabric', 'upgrade', '-c', 'mychannel', '--yes', '--dir', cluster.directory];
  const stderr = expect.stringContaining('No Fabric adapter has joined mychannel');
  expect(await cairn(words)).toMatchObject({ exitCode: 2, stderr });
  const { config } = await (await cluster.sdk()).channel('mychannel').configuration();
  expect(config.policies.fabricAdapters).toBeUndefined();
});

test('V3_0 can be enabled after "cairn fabric upgrade", which stops release 0.5 clients from reading further', async ({
  skip,
}) => {
  const library = pathToFileURL(await releasedCode('0.5.0', 'library', skip));
  const root = channelGroup({ orderers: [orderers], applications: [organization] });
  const sets = setsBetween(root, withV3(root));
  const admins = [orderers.members.admin, organization.members.admin];
  const enable = () => submit(makeUpdate({ channelId: 'trial', ...sets }, admins));
  const info = expect.stringContaining('cairn fabric upgrade -c trial');
  expect(await enable()).toMatchObject({ status: 400, info });
  const unconfirmed = await cairn(['fabric', 'upgrade', '-c', 'trial', '--dir', cluster.directory]);
  expect(unconfirmed).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('--yes') });
  const channel = (await cluster.sdk()).channel('trial');
  const before = await channel.block('newest');
  await administer('fabric', 'upgrade', '--yes');
  const { configNumber } = await channel.info();
  const again = await cairn(['fabric', 'upgrade', '-c', 'trial', '--dir', cluster.directory]);
  expect(again).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('already uses') });
  await expect.poll(enable).toMatchObject(accepted);
  expect(await pay()).toMatchObject(accepted);

  // A release 0.5 adapter derives its chain only from the blocks that this library yields.
  const { connect }: typeof import('@cairn/client') = await import(library.href);
  const old = await connect({
    servers: cluster.natsUrl,
    credentials: { nkeySeed: cluster.seed('client') },
    user: 'client',
  });
  const follow = async (from: number): Promise<void> => {
    for await (const { number } of old.channel('trial').follow({ from })) {
      expect(number).toBeLessThan(configNumber);
    }
  };
  for (const from of [before.number, configNumber + 1]) {
    await expect(follow(from)).rejects.toMatchObject({
      code: 'VERIFICATION_FAILED',
      retryable: false,
    });
  }
  await old.close();
});

test('a recreated Cairn channel is not mistaken for the original', async () => {
  const root = channelGroup({ orderers: [orderers], applications: [organization] });
  writeFileSync(inside('again.block'), genesisBlock('again', root));
  const own = words()
    .map((word) => (word === inside('trial.block') ? inside('again.block') : word))
    .concat('--blocks-dir', inside('again'));
  const payThrough = (itsPort: string) =>
    submit(makeTransaction(organization.members.client, 'again'), itsPort);
  const first = await serve(own);
  await administerIn('again', 'writer', 'add', 'front1');
  await expect.poll(() => payThrough(first.itsPort)).toMatchObject(accepted);
  await first.serving.kill();
  await administerIn('again', 'channel', 'remove', '--yes');
  await administerIn('again', 'channel', 'create', '-f', inside('channels/again.yaml'));
  const second = await serve(own);
  onTestFinished(() => second.serving.kill());
  const info = expect.stringContaining('the old channel was removed');
  await expect.poll(() => payThrough(second.itsPort)).toMatchObject({ status: 503, info });
});
