import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { genesisBlock, initialConfig, parseChannelName, parseOrdererName } from '@cairn/ledger';
import { writeFile } from '@cairn/platform/files';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { describe, expect, test } from 'vitest';
import { publicKeyOf, signingKeyOf } from '../../src/directory/keys.ts';
import { type ClusterDirectory, clusterDirectoryAt } from '../../src/directory/paths.ts';
import { type InitOptions, initialise } from '../../src/lifecycle/init.ts';
import { findNatsServer } from '../../src/lifecycle/nats-server.ts';

function portsFrom(base: number, count: number): InitOptions['ports'] {
  const orderers = Array.from({ length: count }, (_, i) => ({
    http: base + 10 + i,
    operations: base + 20 + i,
  }));
  return { nats: base, console: base + 1, orderers };
}

function setUp(ordererCount = 3) {
  const folder = temporaryFolder();
  const channelsDirectory = join(folder, 'channels');
  mkdirSync(channelsDirectory);
  writeFileSync(join(channelsDirectory, 'mychannel.yaml'), 'channel: mychannel\n');
  const clusterDir = clusterDirectoryAt(join(folder, '.cairn'));
  const ports = portsFrom(30_000, ordererCount);
  const options = { channelsDirectory, ports };
  return { clusterDir, options, channelsDirectory };
}

/** Block 0 of `mychannel` as channel creation stores it. */
function foundHere(clusterDir: ClusterDirectory): Buffer {
  const members = ['orderer1', 'orderer2', 'orderer3'].map((name) => ({
    name: parseOrdererName(name),
    key: publicKeyOf(clusterDir.signingSeed(name)),
    role: 'voter' as const,
  }));
  const channel = parseChannelName('mychannel');
  const definition = { channel, createdMs: 1_795_000_000_000, members };
  const { bytes } = genesisBlock(initialConfig(definition, (name) => Number(name.at(-1))));
  writeFile(clusterDir.genesis('mychannel'), bytes);
  return Buffer.from(bytes);
}

/** Returns the content of every file in a cluster directory, to compare it after a second run. */
function snapshot(clusterDir: ClusterDirectory): Record<string, string> {
  const files = readdirSync(clusterDir.directory, { recursive: true, withFileTypes: true });
  const contents = files
    .filter((file) => file.isFile())
    .map((file) => join(file.parentPath, file.name))
    .map((path) => [path, readFileSync(path, 'hex')]);
  return Object.fromEntries(contents);
}

describe('init', () => {
  test('creates two keys each for the orderers, the client and the administrator, readable only by their owner', () => {
    const { clusterDir, options } = setUp();
    expect(initialise(clusterDir, options).keysMade).toBe(10);
    const names = ['admin', 'client', 'orderer1', 'orderer2', 'orderer3'];
    const keys = names.flatMap((name) => [
      clusterDir.loginSeed(name),
      clusterDir.signingSeed(name),
    ]);
    for (const path of keys) expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(statSync(clusterDir.keysDirectory).mode & 0o077).toBe(0);
    expect(new Set(keys.map(publicKeyOf)).size).toBe(10);
  });

  test('writes valid orderer files, and creates no channel', () => {
    const { clusterDir, options } = setUp();
    const { cluster } = initialise(clusterDir, options);
    expect(cluster.channels).toEqual(['mychannel']);
    expect(existsSync(clusterDir.genesis('mychannel'))).toBe(false);
    expect(loadOrdererConfig(clusterDir.ordererFile('orderer2'), {})).toMatchObject({
      name: 'orderer2',
      directory: clusterDir.data('orderer2'),
      nats: { servers: ['nats://127.0.0.1:30000'] },
      http: { host: '127.0.0.1', port: 30_011 },
      operations: { port: 30_021 },
      channels: [],
    });
  });

  test('changes nothing when it is run again', () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    const before = snapshot(clusterDir);
    const report = initialise(clusterDir, options);
    expect(report).toMatchObject({ keysMade: 0, channelsEdited: [] });
    expect(snapshot(clusterDir)).toEqual(before);
  });

  test('keeps the existing block 0 if the channel definition was edited, and reports the edit', () => {
    const { clusterDir, options, channelsDirectory } = setUp();
    initialise(clusterDir, options);
    const before = foundHere(clusterDir);
    const path = join(channelsDirectory, 'mychannel.yaml');
    appendFileSync(path, 'description: only for people\n');
    expect(initialise(clusterDir, options).channelsEdited).toEqual([]);
    appendFileSync(path, 'batch: { timeoutMs: 5 }\n');
    expect(initialise(clusterDir, options).channelsEdited).toEqual(['mychannel']);
    expect(readFileSync(clusterDir.genesis('mychannel')).equals(before)).toBe(true);
  });

  test('lists both defined and created channels', () => {
    const { clusterDir, options, channelsDirectory } = setUp();
    initialise(clusterDir, options);
    foundHere(clusterDir);
    const two = 'channel: two\nmembers: [orderer1, { name: orderer3, role: learner }]\n';
    writeFileSync(join(channelsDirectory, 'two.yaml'), two);
    rmSync(join(channelsDirectory, 'mychannel.yaml'));
    expect(initialise(clusterDir, options).cluster.channels).toEqual(['mychannel', 'two']);
  });

  test("keeps the user's edits and comments in an orderer file when the ports change", () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    const path = clusterDir.ordererFile('orderer1');
    appendFileSync(path, '# mine\nlimits:\n  deliverStreamsMax: 7 # a few\n');
    foundHere(clusterDir);
    const pin = 'channels:\n  - name: mychannel\n    genesis: ../channels/mychannel.genesis\n';
    appendFileSync(path, pin);
    initialise(clusterDir, { ...options, ports: portsFrom(40_000, 3) });
    const text = readFileSync(path, 'utf8');
    expect(text).toContain('# mine');
    expect(text).toContain(pin);
    expect(text).toContain('deliverStreamsMax: 7 # a few');
    expect(loadOrdererConfig(path, {}).http.port).toBe(40_010);
  });

  test('reports which orderer file is no longer valid YAML, and where', () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    const path = clusterDir.ordererFile('orderer1');
    appendFileSync(path, 'name: twice\n');
    expect(() => initialise(clusterDir, options)).toThrow(
      /orderer1\.yaml is not YAML: line \d+, column \d+: .*unique/,
    );
  });

  test('rejects a different number of orderers', () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    const five = { ...options, ports: portsFrom(30_000, 5) };
    expect(() => initialise(clusterDir, five)).toThrow(/was created with 3 orderers, not 5/);
  });

  test("refuses to replace an orderer's lost signing key while that orderer's data exists", () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    rmSync(clusterDir.signingSeed('orderer2'));
    mkdirSync(clusterDir.data('orderer2'), { recursive: true });
    writeFileSync(join(clusterDir.data('orderer2'), 'data.mdb'), '');
    expect(() => initialise(clusterDir, options)).toThrow(/belongs to that key/);
    expect(existsSync(clusterDir.signingSeed('orderer2'))).toBe(false);
  });

  test('does not generate a new private key for a member that keeps its key on its own machine', () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    foundHere(clusterDir);
    const key = publicKeyOf(clusterDir.signingSeed('orderer2'));
    rmSync(clusterDir.signingSeed('orderer2'));
    expect(initialise(clusterDir, options)).toMatchObject({ keysMade: 0, channelsEdited: [] });
    expect(existsSync(clusterDir.signingSeed('orderer2'))).toBe(false);
    expect(signingKeyOf(clusterDir, 'orderer2')).toBe(key);
  });

  test('does not generate a signing key for a configured orderer that no genesis block lists', () => {
    const { clusterDir, options } = setUp();
    writeFileSync(
      join(options.channelsDirectory, 'mychannel.yaml'),
      'channel: mychannel\nmembers: [orderer1]\n',
    );
    initialise(clusterDir, options);
    rmSync(clusterDir.signingSeed('orderer2'));
    expect(initialise(clusterDir, options)).toMatchObject({ keysMade: 0 });
    expect(existsSync(clusterDir.signingSeed('orderer2'))).toBe(false);
  });

  test('keeps a key that an orderer has rotated on its own machine', () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    foundHere(clusterDir);
    const key = publicKeyOf(clusterDir.signingSeed('orderer3'));
    rmSync(clusterDir.signingSeed('orderer2'));
    writeFile(clusterDir.signingKey('orderer2'), `${key}\n`);
    expect(initialise(clusterDir, options)).toMatchObject({ keysMade: 0, channelsEdited: [] });
    expect(signingKeyOf(clusterDir, 'orderer2')).toBe(key);
  });

  test.each([
    ['members: [nobody]', /"nobody" is not an orderer of this cluster/],
    ['batch: { preferredBytes: 655360 }', /largest block/],
    [
      'policies:\n  writers:\n    keys:\n      - client\n      - nobody',
      /mychannel\.yaml: line 6: "nobody" is neither a public key/,
    ],
    ['raft: { electionTicks: 1, heartbeatTicks: 2 }', /definition of channel mychannel is invalid/],
  ])('rejects an invalid definition: %s', (line, sentence) => {
    const { clusterDir, options, channelsDirectory } = setUp();
    appendFileSync(join(channelsDirectory, 'mychannel.yaml'), `${line}\n`);
    expect(() => initialise(clusterDir, options)).toThrow(sentence);
    expect(existsSync(clusterDir.genesis('mychannel'))).toBe(false);
  });

  test('rejects an invalid genesis file, and reports its name', () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    foundHere(clusterDir);
    writeFileSync(clusterDir.genesis('mychannel'), 'nonsense');
    expect(() => initialise(clusterDir, options)).toThrow(
      /mychannel\.genesis is not a valid genesis block/,
    );
  });

  test('writes a NATS configuration that the server accepts', () => {
    const { clusterDir, options } = setUp();
    initialise(clusterDir, options);
    const server = findNatsServer(process.env);
    if (server === null) throw new Error('nats-server is needed: npm test installs it');
    execFileSync(server, ['-t', '-c', clusterDir.natsConfiguration], {
      stdio: 'ignore',
      timeout: 30_000,
    });
  });
});

describe('the init command', () => {
  test('prints what it did and the next step, or JSON', async () => {
    const { clusterDir, channelsDirectory } = setUp();
    const words = ['init', '--dir', clusterDir.directory, '--channels-dir', channelsDirectory];
    const first = await cairn([...words, '--orderers', '3']);
    expect(first).toMatchObject({ exitCode: 0, notes: '' });
    expect(first.out).toMatch(/3 orderers, 10 keys created\.\nNext, on this machine: cairn up/);
    const second = await cairn([...words, '--json']);
    expect(JSON.parse(second.out)).toMatchObject({
      keysMade: 0,
      cluster: {
        nats: 'nats://127.0.0.1:4222',
        creds: clusterDir.loginSeed('client'),
        channels: ['mychannel'],
      },
    });
  });

  test('keeps the original channels if rerun next to another "channels" directory', async () => {
    const { clusterDir, channelsDirectory } = setUp();
    const words = ['init', '--dir', clusterDir.directory, '--json'];
    await cairn([...words, '--channels-dir', channelsDirectory]);
    expect(existsSync('channels/audit.yaml')).toBe(true);
    expect(JSON.parse((await cairn(words)).out).cluster.channels).toEqual(['mychannel']);
  });

  test('fails with a short message if the directory is a file', async () => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, 'file'), '');
    const { exitCode, notes } = await cairn(['init', '--dir', join(folder, 'file')]);
    expect(exitCode).toBe(1);
    expect(notes).toMatch(/^cairn: Cannot create [^\n]*: a part of the path is not a directory\.$/);
  });
});
