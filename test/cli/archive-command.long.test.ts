/**
 * Tests the archive of a channel whose voters change. The archive is written, resumed, damaged and
 * repaired, and then read over HTTP by the CLI and by a generic tile client.
 */

import { spawnSync } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { dirname, join } from 'node:path';
import { auditArchive, locateArchive } from '@cairn/archiver';
import { encodeBodyTransaction, parseTxId, utf8, utf8Decode } from '@cairn/ledger';
import {
  type Bus,
  type BusMessage,
  connectNatsBus,
  type ErrorCode,
  headerNames,
  rejection,
  subjectsOf,
} from '@cairn/transport';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { cairnHere, shortTimeout } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { listenDuringTest } from '../support/listen.ts';
import { fileOfBlocks } from '../support/memory-archive.ts';
import { firstVoters, ModelChannel, repliesOf } from '../support/model-channel.ts';
import { startNatsServer, type TestNatsServer } from '../support/nats-server.ts';
import { hasProgram } from '../support/programs.ts';
import { serveScriptedChannel } from '../support/scripted-channel.ts';
import { recordingTerminal, run as runCommand } from '../support/session.ts';
import { until } from '../support/until.ts';

let nats: TestNatsServer;
let bus: Bus;
let folder: GuardedDirectory;
let channel: ModelChannel;
/** The numbers of the blocks that can no longer be read from any orderer. */
let lost: ReadonlySet<number> = new Set();
/** The error with which the orderer rejects a request for one of those blocks. */
let lostCode: ErrorCode = 'ARCHIVE_DAMAGED';
/** The number of recent blocks that the checkpoint does not cover yet. */
let unsigned = 0;

function history(note = ''): ModelChannel {
  const made = new ModelChannel(firstVoters, 'mychannel');
  made.grow(199);
  made.grow(80, note);
  made.timeS = Math.floor(Date.now() / 1000);
  return made;
}

/** Adds a real orderer's flow control, which allows at most 32 unacknowledged blocks. */
function pacedDeliveries(of: Bus): Bus {
  const deliver = ({ payload, reply: to }: BusMessage): void => {
    const { start = 0, stop = channel.size - 1 } = JSON.parse(utf8Decode(payload)!);
    const inbox = of.createInbox();
    let next = start;
    const send = (taken: number): void => {
      for (; next <= stop && next < taken + 32; next++) {
        if (lost.has(next)) {
          of.publish(to!, new Uint8Array(0), { headers: { [headerNames.status]: '503' } });
          break;
        }
        const headers = { [headerNames.block]: `${next}` };
        of.publish(to!, channel.blocks[next]!.bytes, { reply: `${inbox}.${next}`, headers });
      }
      of.flush();
    };
    of.subscribe(`${inbox}.*`, ({ subject }) => send(Number(subject.split('.').at(-1)) + 1));
    send(start);
  };
  const subscribe: Bus['subscribe'] = (subject, handle, ...rest) => {
    const fetch = (message: BusMessage): void => {
      if (!lost.has(Number(utf8Decode(message.payload)))) return handle(message);
      const rejected = rejection(lostCode, { channel: 'mychannel' });
      of.publish(message.reply!, utf8(JSON.stringify(rejected)), {
        headers: { [headerNames.errorCode]: `${rejected.status}` },
      });
    };
    const subjects = subjectsOf();
    if (subject === subjects.deliver('mychannel')) return of.subscribe(subject, deliver, ...rest);
    if (subject === subjects.fetch('mychannel')) return of.subscribe(subject, fetch, ...rest);
    return of.subscribe(subject, handle, ...rest);
  };
  return new Proxy(of, {
    get: (_of, name) => {
      if (name === 'subscribe') return subscribe;
      const member = Reflect.get(of, name, of);
      return typeof member === 'function' ? member.bind(of) : member;
    },
  });
}

beforeAll(async () => {
  nats = await startNatsServer();
  bus = await connectNatsBus({ servers: [nats.url], credentials: { kind: 'none' }, name: 'test' });
  serveScriptedChannel(pacedDeliveries(bus), 'mychannel', 'orderer1', () => ({
    blocks: channel,
    height: channel.size,
    tree: repliesOf(channel, channel.size - unsigned),
  }));
});
afterAll(async () => {
  await bus?.close();
  await nats?.stop();
});
beforeEach(() => {
  folder = makeGuardedDirectory('cairn-archive-');
  onTestFinished(() => folder.remove());
  channel = history();
  writeFileSync(join(folder.path, 'block0'), channel.genesis);
});

const at = (...names: string[]) => join(folder.path, 'archive', channel.channelId, ...names);

async function archive(...words: string[]) {
  const to = ['archive', '-c', 'mychannel', '--to', join(folder.path, 'archive'), '--once'];
  const { exitCode, stdout, stderr } = await cairnHere([...to, ...words, '--server', nats.url]);
  return { exitCode, text: stdout + stderr };
}

async function verify(address = join(folder.path, 'archive'), ...more: string[]) {
  const words = ['verify', '--archive', address, '--genesis', join(folder.path, 'block0')];
  const { exitCode, stdout, stderr } = await cairnHere([...words, ...more]);
  return { exitCode, text: stdout + stderr };
}

/** Returns the content of each file, by path. */
function contents(): Record<string, string> {
  const files = readdirSync(at(), { recursive: true, withFileTypes: true });
  return Object.fromEntries(
    files
      .filter((each) => each.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .toSorted()
      .map((path) => [path.slice(at().length), readFileSync(path).toString('base64')]),
  );
}

test('an archive resumes across a replacement of all voters, and verifies from block 0', async () => {
  // The note about a new archive warns an operator who meant to continue an existing archive, but
  // forgot to mount its file system.
  const note = `${join(folder.path, 'archive')} is a new archive.`;
  expect(await archive()).toMatchObject({ exitCode: 0, text: expect.stringContaining(note) });
  expect(Object.keys(contents())).toContain('/blocks/001.p/24');
  expect(await verify()).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining('280 blocks verified'),
  });
  channel.exchange([
    [4, 0],
    [5, 0],
    [6, 0],
  ]);
  channel.grow(300);
  const [left, fresh] = [randomUUID(), randomUUID()].map((id) => at('blocks', `000.${id}.part`));
  for (const part of [left!, fresh!]) writeFileSync(part, 'of an archiver that was killed');
  utimesSync(left!, 0, 0);
  expect(await archive()).toMatchObject({ exitCode: 0, text: expect.not.stringContaining(note) });
  expect([left!, fresh!].map((part) => existsSync(part))).toEqual([false, true]);
  rmSync(fresh!);
  const { size } = channel;
  const names = Object.keys(contents());
  expect(names).toContain(`/blocks/002.p/${size - 512}`);
  expect(names).toContain('/handover/1');
  expect(names.filter((name) => /001\.p|\.part/.test(name))).toEqual([]);
  expect(await verify()).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining(`${size} blocks verified`),
  });
  // None of block 0's voters has signed this checkpoint.
  rmSync(at('handover'), { recursive: true });
  expect(await verify()).toMatchObject({
    exitCode: 5,
    text: expect.stringContaining('handover/1'),
  });
});

test('lost and damaged files are reported and restored', async () => {
  channel.grow(300);
  expect(await archive()).toMatchObject({ exitCode: 0 });
  const before = contents();
  const blocks = readFileSync(at('blocks', '000'));
  // Corrupt block 1's signature, which no hash covers.
  blocks[1024 + blocks.readUInt32BE(0) + 150]! ^= 1;
  writeFileSync(at('blocks', '000'), blocks);
  truncateSync(at('blocks', '001'), 5_000);
  rmSync(at('tile', '0', '001'));
  const bad = await verify();
  expect(bad.exitCode).toBe(5);
  for (const name of ['blocks/000: ', 'blocks/001: ', 'tile/0/001: it is missing']) {
    expect(bad.text).toContain(at(name));
  }
  expect(bad.text).not.toContain('blocks/002');
  const repaired = [at('blocks', '000'), at('blocks', '001'), at('tile', '0', '001')];
  expect(await archive('--check')).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining(`Repaired missing or damaged files: ${repaired.join(', ')}\n`),
  });
  const note = readFileSync(at('checkpoint'), 'utf8').split('\n');
  writeFileSync(at('checkpoint'), [...note.slice(0, 5), 'damaged', ...note.slice(6)].join('\n'));
  expect(await verify()).toMatchObject({
    exitCode: 5,
    text: expect.stringContaining('checkpoint'),
  });
  expect((await archive('--check')).text).not.toContain('Repaired missing or damaged files');
  expect(contents()).toEqual(before);
  expect(await verify()).toMatchObject({ exitCode: 0 });
});

test('partial files that cannot be listed are not removed', async () => {
  await archive();
  rmSync(at('blocks', '001.p'), { recursive: true });
  // A link to itself makes the listing fail, even for root.
  symlinkSync('001.p', at('blocks', '001.p'));
  channel.grow(256);
  expect(await archive()).toMatchObject({ exitCode: 0 });
  expect(readdirSync(at('blocks'))).toContain('001.p');
});

test.each([
  ['ARCHIVE_DAMAGED', 5, ': no orderer or other archive has all of the blocks. Restore'],
  ['ARCHIVE_UNREACHABLE', 4, ' now: an orderer or archive that may have the blocks'],
] as const)(
  'a repair that fails with %s exits with %i, and restores later files',
  async (code, exitCode, reason) => {
    lostCode = code;
    channel.grow(500);
    expect(await archive()).toMatchObject({ exitCode: 0 });
    const before = contents();
    lost = new Set([300]);
    onTestFinished(() => {
      lost = new Set();
    });
    rmSync(at('blocks', '001'));
    const blocks = readFileSync(at('blocks', '002'));
    // Corrupt a signature, which no hash covers.
    blocks[1024 + 150]! ^= 1;
    writeFileSync(at('blocks', '002'), blocks);
    expect(await archive('--check')).toMatchObject({
      exitCode,
      text: expect.stringContaining(`${at('blocks', '001')}${reason}`),
    });
    const { '/blocks/001': _lost, ...others } = before;
    expect(contents()).toEqual(others);
  },
);

const hasBuckets = existsSync('/dev/fuse') && hasProgram('rclone') && hasProgram('fusermount3');

test.skipIf(!hasBuckets)(
  'a mounted bucket that allows only sequential writes gets a complete archive',
  async () => {
    const [bucket, mount] = [join(folder.path, 'bucket'), join(folder.path, 'archive')];
    for (const each of [bucket, mount]) mkdirSync(each);
    const rclone = await startGuarded({
      command: 'rclone',
      parameters: ['mount', '--config', '/dev/null', bucket, mount],
      outputFile: join(folder.path, 'mount.log'),
    });
    onTestFinished(async () => {
      spawnSync('fusermount3', ['-u', '-z', mount]);
      rclone.signal('SIGTERM');
      await rclone.ended;
    });
    await until('the bucket is mounted', () => spawnSync('mountpoint', ['-q', mount]).status === 0);
    expect(await archive()).toMatchObject({ exitCode: 0 });
    channel.grow(300);
    expect(await archive()).toMatchObject({ exitCode: 0 });
    expect(await verify(bucket)).toMatchObject({
      exitCode: 0,
      text: expect.stringContaining(`${channel.size} blocks verified`),
    });
  },
);

test('verifying an archive with a damaged state names the state file', async () => {
  const state = join(folder.path, 'damaged.state');
  writeFileSync(state, '{"version":1');
  const words = ['verify', '--archive', at(), '--genesis', join(folder.path, 'block0')];
  expect(await archive()).toMatchObject({ exitCode: 0 });
  const { exitCode, stderr } = await cairnHere([...words, '--state', state]);
  expect(stderr).toContain(`${state} cannot be used`);
  expect(exitCode).toBe(5);
});

test('the files are served while NATS is unavailable', async () => {
  const closing = createTcpServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void closing.close());
  await once(closing, 'listening');
  const { port } = closing.address() as AddressInfo;
  const to = ['archive', '-c', 'mychannel', '--to', folder.path, '--serve', '127.0.0.1:0'];
  const { exitCode, stderr } = await cairnHere([...to, '--server', `nats://127.0.0.1:${port}`], {
    interruptAfter: 'Retrying.',
  });
  expect(exitCode).toBe(130);
  expect(stderr).toContain('Retrying.');
});

test('an archiver waits while the file system of its directory is not mounted', async () => {
  const [mounted, away] = [join(folder.path, 'archive'), join(folder.path, 'away')];
  const stop = new AbortController();
  const words = ['archive', '-c', 'mychannel', '--to', mounted, '--server', nats.url];
  const { terminal, out, notes } = recordingTerminal();
  const ended = runCommand(words, { terminal, signal: stop.signal });
  // The checkpoint appears earlier, while the archiver still has to sync its directory.
  await until('the first round has ended', () => out.join('').includes('archiving new blocks'));
  renameSync(mounted, away);
  mkdirSync(mounted);
  channel.grow(300);
  await until('the archiver reports the missing directory', () =>
    notes.join('').includes('Check that the file system is mounted.'),
  );
  expect(readdirSync(mounted)).toEqual([]);
  rmdirSync(mounted);
  renameSync(away, mounted);
  channel.grow(300);
  await until('the new blocks are there', () => existsSync(at('tile', '0', '002')) || null);
  stop.abort();
  await ended;
  expect(await archive()).toMatchObject({ exitCode: 0 });
  expect(await verify()).toMatchObject({ exitCode: 0 });
});

test('the archiver stops at valid blocks from a different history, and does not overwrite them', async () => {
  channel = history(' to mallory');
  channel.grow(10);
  expect(await archive()).toMatchObject({ exitCode: 0 });
  const before = contents();
  channel = history();
  channel.grow(20);
  const rejected = await archive();
  expect(rejected.exitCode).not.toBe(0);
  expect(rejected.text).toContain(at('blocks', '000'));
  expect(rejected.text).toContain('Move this file');
  expect(contents()).toEqual(before);
  // The archive is still served, because orderers read pruned blocks from it.
  const to = ['--to', join(folder.path, 'archive'), '--serve', '127.0.0.1:0', '--server', nats.url];
  const { exitCode, stderr } = await cairnHere(['archive', '-c', 'mychannel', ...to], {
    interruptAfter: 'the files are still being served',
  });
  expect(exitCode).toBe(130);
  expect(stderr).toContain('Archiving has stopped, but the files are still being served.');
});

test('a block file whose status cannot be read is not overwritten', async () => {
  channel.grow(10);
  expect(await archive()).toMatchObject({ exitCode: 0 });
  // A link to itself makes `stat` fail with an error other than ENOENT.
  const path = at('blocks', '001');
  symlinkSync(path, path);
  channel.grow(256);
  expect((await archive()).exitCode).not.toBe(0);
  expect(readlinkSync(path)).toBe(path);
});

test('a partial file with blocks that a recovery abandoned is never deleted', async () => {
  channel.grow(5, ' to mallory');
  expect(await archive()).toMatchObject({ exitCode: 0 });
  const abandoned = readFileSync(at('blocks', '001.p', '29'));
  channel = history();
  for (const blocks of [10, 300]) {
    channel.grow(blocks);
    expect(await archive()).toMatchObject({ exitCode: 0 });
    expect(readFileSync(at('blocks', '001.p', '29'))).toEqual(abandoned);
  }
  expect(readdirSync(at('blocks', '001.p'))).toEqual(['29']);
});

test('an archive that is older than the trusted state is reported as such', async () => {
  expect(await archive()).toMatchObject({ exitCode: 0 });
  channel.grow(7);
  expect(await verify(undefined, ...(await stateOptions()))).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining('ends 7 blocks before the trusted state'),
  });
});

/** Saves a proof of the first transaction in a block, and returns the options that require it. */
function proofOptions(of = channel, block = of.size - 1): string[] {
  const path = join(folder.path, randomUUID());
  writeFileSync(path, repliesOf(of)(`proof ${block} 0`)!);
  return ['--proof', path];
}

async function stateOptions(): Promise<string[]> {
  const path = join(folder.path, randomUUID());
  const words = ['channel', 'info', '-c', 'mychannel', '--state', '--server', nats.url];
  writeFileSync(path, (await cairnHere([...words, '--dir', folder.path])).stdout);
  return ['--state', path];
}

function follow(...more: string[]) {
  const files = ['--archive', dirname(at()), '--genesis', join(folder.path, 'block0')];
  return cairnHere(['follow', ...files, '--dir', folder.path, ...more]);
}

const outcome = (exitCode: number, text: string) => ({
  exitCode,
  text: expect.stringContaining(text),
});

test('--complete reports where the trail ends, and fails without the newest blocks', async () => {
  await archive();
  const time = new Date(channel.blocks[279]!.header.timestampMs).toISOString();
  expect(await verify(undefined, '--complete')).toEqual(
    outcome(0, `complete up to block 279, dated ${time}. Nothing later is covered.`),
  );
  rmSync(at('blocks/001.p/24'));
  expect(await verify()).toEqual(outcome(0, 'Not archived yet'));
  expect(await verify(undefined, '--complete')).toEqual(outcome(5, '001.p/24: it is missing'));
  expect((await verify(undefined, '--complete', '--json')).text).not.toContain('completeTo');
  expect(await verify(undefined, ...proofOptions())).toEqual(outcome(5, 'it is missing'));
  expect((await follow('--json')).stderr).toContain('Not archived yet: the latest 24 blocks');
});

test('a proof or a state exposes an older copy, and a proof exposes another history', async () => {
  await archive();
  const earlier = proofOptions();
  channel.grow(7);
  for (const newer of [proofOptions(), proofOptions(channel, 5), await stateOptions()]) {
    expect(await verify(undefined, '--complete', ...newer)).toEqual(
      outcome(5, 'reached block 286'),
    );
  }
  await archive();
  expect(await verify(undefined, ...earlier)).toEqual(outcome(0, 'contains tx-279-a in block 279'));
  // Both histories have block 5.
  expect(await verify(undefined, ...proofOptions(history('fork'), 5))).toEqual(
    outcome(5, 'covers different blocks than the proof'),
  );
});

test('the trail of a recovered channel is complete, with a proof from before or after', async () => {
  const before = proofOptions();
  channel.recover(1);
  channel.grow(3);
  const state = await stateOptions();
  expect(await archive(...state)).toMatchObject({ exitCode: 0 });
  for (const proof of [before, proofOptions()]) {
    expect(await verify(undefined, '--complete', ...state, ...proof)).toEqual(
      outcome(0, `complete up to block ${channel.size - 1}`),
    );
  }
  expect((await follow(...state)).stdout.trimEnd().split('\n')).toHaveLength(channel.size);
});

function onChannel(...words: string[]) {
  return cairnHere([...words, '-c', 'mychannel', '--server', nats.url, '--dir', folder.path]);
}

const timeOf = (block: number) => new Date(channel.blocks[block]!.header.timestampMs).toISOString();
const linesOf = (text: string) => text.trimEnd().split('\n');

test('verify and follow report each recovery, whatever the format and the filter', async () => {
  const blocks = [1, 2].map(() => {
    const block = channel.size;
    channel.recover(1);
    channel.grow(3);
    return block;
  });
  const warnings = new RegExp(
    blocks.map((block) => `recovered at block ${block},.*may have been lost`).join('.*'),
    's',
  );
  const recoveries = blocks.map((block) => ({ block, timestamp: timeOf(block) }));
  const state = await stateOptions();
  await archive(...state);
  const { text } = await verify(undefined, '--complete', ...state);
  expect(text).toMatch(warnings);
  expect(text).not.toContain('The trail is complete');
  expect(JSON.parse((await verify(undefined, '--json', ...state)).text)).toMatchObject({
    recoveries,
  });
  for (const format of [[], ['--transactions']]) {
    const { stdout, stderr } = await follow('--json', ...format, ...state);
    expect(stderr).toMatch(warnings);
    expect(linesOf(stdout).flatMap((line) => JSON.parse(line).recovery ?? [])).toMatchObject(
      recoveries,
    );
  }
  expect((await follow('--csv', '--until', timeOf(5), ...state)).stderr).toMatch(warnings);
});

test.each([3, 20])(
  'the checkpoint of an abandoned history is kept after %i new blocks',
  async (count) => {
    channel.grow(10, ' lost');
    const proof = proofOptions();
    await archive();
    const before = contents();
    channel = history();
    channel.recover(1);
    channel.grow(count);
    const state = await stateOptions();
    expect(await archive('--check', ...state)).toEqual(outcome(1, 'abandoned'));
    expect(contents()).toEqual(before);
    // The rest follows the advice in the error message.
    const copy = join(folder.path, 'abandoned');
    cpSync(at(), copy, { recursive: true });
    rmSync(at('checkpoint'));
    expect(await archive(...state)).toMatchObject({ exitCode: 0 });
    expect(await verify(copy, ...proof)).toEqual(outcome(0, 'complete up to block 289'));
    expect(await verify(undefined, ...state, '--complete')).toEqual(outcome(0, 'recovered'));
    expect(await verify(undefined, ...state, ...proof)).toEqual(outcome(5, 'recovery lost blocks'));
  },
);

test('the archiver continues after a recovery that lost no archived block', async () => {
  await archive();
  channel.recover(1);
  expect(await archive(...(await stateOptions()))).toMatchObject({ exitCode: 0 });
});

test.each([
  ['a full file', [256]],
  ['a wider partial file', [3, 3]],
])('a reader gets every block if %s replaces the last file meanwhile', async (_, updates) => {
  await archive();
  const { signal } = new AbortController();
  const genesis = { bytes: channel.genesis, channel: 'mychannel', channelId: channel.channelId };
  let count = 0;
  const read = async () => {
    if (count++ > 0) return;
    for (const blocks of updates) {
      channel.grow(blocks);
      await archive();
    }
  };
  const located = await locateArchive(at(), genesis, signal);
  const { faults } = await auditArchive({ ...located, genesis, state: undefined, signal, read });
  expect(existsSync(at('blocks/001.p/24'))).toBe(false);
  expect({ count, faults }).toEqual({ count: 280, faults: [] });
});

test('follow fails if the archive is shorter than its options require', async () => {
  const earlier = await stateOptions();
  await archive();
  channel.grow(256);
  const required = [await stateOptions(), proofOptions()];
  for (const words of required) expect((await follow(...words)).exitCode).toBe(5);
  await archive();
  required.push(['--complete']);
  for (const words of required) expect((await follow(...words)).exitCode).toBe(0);
  rmSync(at('blocks/002.p'), { recursive: true });
  for (const words of required) expect((await follow(...words)).exitCode).toBe(5);
  for (const words of [[], earlier]) expect((await follow(...words)).exitCode).toBe(0);
});

test('follow prints the archive of a recovered channel before it fails for a newer state', async () => {
  channel.recover(1);
  await archive(...(await stateOptions()));
  const { size } = channel;
  channel.grow(1);
  const { exitCode, stdout, stderr } = await follow('--complete', ...(await stateOptions()));
  expect([exitCode, linesOf(stdout).length]).toEqual([5, size]);
  expect(stderr).toContain(`ends at block ${size - 1}`);
  expect(stderr).not.toContain('is complete');
});

test("follow exports one tenant's keys, and reports the row count and the period in UTC", async () => {
  for (const id of ['acme-a@1', 'globex-a@1', 'acme-b@1']) {
    channel.append(encodeBodyTransaction({ id: parseTxId(id), payload: utf8('{}') }));
  }
  await archive();
  const period = ['--since', '2020-01-01T00:00+01:00', '--until', timeOf(282)];
  for (const read of [follow, (...words: string[]) => onChannel('follow', ...words)]) {
    const { stdout, stderr } = await read('--csv', '--key-prefix', 'acme-', ...period);
    expect(linesOf(stdout).map((row) => row.split(',')[3])).toEqual(['id', '"acme-a@1"']);
    expect(stderr.trim()).toBe(
      `Exported 1 transaction dated at or after 2019-12-31T23:00:00.000Z and before ${timeOf(282)}.`,
    );
  }
});

test('follow prints one period of an archive or a channel, and reports a trail that ends early', async () => {
  await archive();
  for (const read of [follow, (...words: string[]) => onChannel('follow', ...words)]) {
    const closed = await read('--transactions', '--since', timeOf(277), '--until', timeOf(279));
    expect(closed).toMatchObject({ exitCode: 0, stderr: '' });
    expect(closed.stdout.match(/^\S+/gm)).toEqual(['tx-277-a', 'tx-277-b', 'tx-278-a', 'tx-278-b']);
    const open = await read('--csv', '--since', '2998-01-01', '--until', '2999-01-01');
    expect(open).toEqual({
      exitCode: 0,
      stdout: '\xef\xbb\xbftime,block,index,id,key,author,payload\r\n',
      stderr: expect.stringContaining('incomplete'),
    });
    expect((await read('--since', '1h', '--until', '2h')).exitCode).toBe(2);
  }
  expect((await follow('--complete', '--until', timeOf(279))).exitCode).toBe(0);
  expect((await follow('--complete', '--until', '2999-01-01')).exitCode).toBe(5);
});

function appendEvents(...ids: string[]): void {
  channel.append(
    ...ids.map((id) => encodeBodyTransaction({ id: parseTxId(id), payload: utf8('{}') })),
  );
}

const idsIn = (csv: string) =>
  linesOf(csv)
    .slice(1)
    .map((row) => row.split('"')[3]);

test('consecutive quarters between closing events contain every event exactly once', async () => {
  appendEvents('q0-last', 'close-q0', 'q1-a');
  // Block 281 is the first after midnight. Both closing events share a block with both quarters.
  appendEvents('q1-delayed');
  appendEvents('q1-delayed-more', 'close-q1', 'q2-a');
  appendEvents('q2-delayed', 'close-q2', 'q3-a');
  await archive();
  const exportIds = async (...period: string[]) => {
    const { exitCode, stdout, stderr } = await follow('--csv', ...proofOptions(), ...period);
    expect([exitCode, stderr]).toEqual([0, expect.not.stringContaining('omits')]);
    return idsIn(stdout);
  };
  const first = await exportIds('--since', 'id:close-q0', '--until', 'id:close-q1');
  const second = await exportIds('--since', 'id:close-q1', '--until', 'id:close-q2');
  expect(first).toEqual(['close-q0', 'q1-a', 'q1-delayed', 'q1-delayed-more']);
  expect(second).toEqual(['close-q1', 'q2-a', 'q2-delayed']);
  const before = await exportIds('--until', 'id:close-q0');
  const after = await exportIds('--since', 'id:close-q2');
  expect([...before, ...first, ...second, ...after]).toEqual(await exportIds());
  const text = await follow('--since', 'id:q2-delayed', '--until', 'id:close-q2');
  expect(text.stdout.match(/^\S+/gm)).toEqual(['q2-delayed']);
});

test('follow fails for a closing event that is missing, invalid or out of order', async () => {
  await archive();
  for (const [words, exitCode, message] of [
    ['--since id:typo --until id:tx-5-a', 5, 'no transaction typo, which --since'],
    ['--since id:tx-5-a --until id:typo', 5, 'no transaction typo, which --until'],
    ['--since id:tx-5-b --until id:tx-5-a', 2, 'must not be earlier'],
    ['--since id:tx-6-a --until id:tx-5-b', 2, 'must not be earlier'],
    ['--until id:', 2, 'valid transaction id'],
  ] as const) {
    const result = await follow('--csv', ...words.split(' '));
    expect(result, words).toMatchObject({ exitCode, stderr: expect.stringContaining(message) });
    expect(result.stderr).not.toMatch(/Exported|✓/);
  }
  expect((await onChannel('follow', '--until', 'id:tx-5-a')).stderr).toContain(
    'requires --archive',
  );
});

test('follow reports the transactions that a time range omits from a complete trail', async () => {
  const proof = proofOptions();
  channel.grow(2);
  await archive();
  const period = ['--csv', '--since', timeOf(3), '--until', timeOf(277)];
  const proved = (await follow(...period, ...proof)).stderr;
  expect(proved).toMatch(/omits 4 transactions ordered before tx-279-., but dated before --since/);
  expect(proved).toMatch(/omits 4 transactions .* at or after --until.* --until id:tx-279-a,/);
  expect((await follow(...period, '--complete')).stderr).toContain(
    'omits 10 transactions dated at or after --until',
  );
  expect((await follow(...period, ...proof, '--key-prefix', 'a')).stderr).not.toContain('omits');
});

test('the advice to continue an incomplete range can be followed as printed', async () => {
  const exportFrom = (start: string) =>
    onChannel('follow', '--csv', '--until', '2999-01-01', ...start.split(' '));
  const adviceIn = ({ stderr }: { stderr: string }) =>
    /continue with (--\w+ \S+\w)/.exec(stderr)![1]!;
  const advice = adviceIn(await exportFrom('--from 278'));
  expect(adviceIn(await exportFrom(advice))).toBe(advice);
  appendEvents('next');
  expect(idsIn((await exportFrom(advice)).stdout)).toEqual(['next']);
  expect(adviceIn(await exportFrom('--since 2998-01-01T00:00Z'))).toBe(
    '--since 2998-01-01T00:00:00.000Z',
  );
});

test.skipIf(!hasProgram('ssconvert'))(
  'a spreadsheet shows one row per event, and no formula',
  async () => {
    const formulas = ['=1+1', '+1+1', '-1+1', '@SUM(1,1)', "'=1", '",=1+1,"', 'a;=1+1'];
    const texts = [' =1+1', '\t=1+1', 'Zoë said "oui",\n=2+2', 'a\r\nb', '支付 שלום оплата 😀'];
    const events = [
      ...formulas.map((text) => [text, text]),
      ...texts.map((text, at) => [`text-${at}`, text]),
    ];
    const part = (id: string, payload: Uint8Array) =>
      encodeBodyTransaction({ id: parseTxId(id), payload });
    channel.append(
      ...events.map(([id, text]) => part(id!, utf8(text!))),
      part('binary', Uint8Array.of(255, 0)),
    );
    await archive();
    const [csv, shown] = [join(folder.path, 'period.csv'), join(folder.path, 'shown.txt')];
    writeFileSync(csv, (await follow('--csv', '--since', timeOf(280))).stdout, 'latin1');
    const options = ['-O', 'separator=| quoting-mode=never eol=unix charset=UTF-8'];
    expect(spawnSync('ssconvert', ['--recalc', ...options, csv, shown]).status).toBe(0);
    const rows = [...events, ['binary', '(hex) ff00']].map(([id, text], index) =>
      `|280|${index}|${id}|||${text}\n`.replaceAll(/[;\n](?==)/g, "$&'"),
    );
    expect(readFileSync(shown, 'utf8').split(/^2026[^|]+/m)).toEqual([
      'time|block|index|id|key|author|payload\n',
      ...rows,
    ]);
  },
);

test('the printed directory verifies under any name, and with converted line endings', async () => {
  channel.exchange([
    [4, 0],
    [5, 0],
    [6, 0],
  ]);
  const printed = /blocks in (.+)/.exec((await archive()).text)![1]!;
  expect(await verify(printed, '--complete')).toMatchObject({ exitCode: 0 });
  const copy = join(folder.path, 'evidence');
  renameSync(printed, copy);
  const convert = (name: string) => {
    const text = readFileSync(join(copy, name), 'latin1');
    expect(text).toContain('\n');
    writeFileSync(join(copy, name), text.replaceAll('\n', '\r\n'), 'latin1');
  };
  for (const name of ['checkpoint', 'handover/1', 'tile/0/000']) convert(name);
  expect(await verify(copy, '--complete')).toMatchObject({ exitCode: 0 });
  convert('blocks/000');
  expect(await verify(copy)).toEqual(outcome(5, 'converted line endings'));
});

test('a wrong path is reported with its cause', async () => {
  await archive();
  const expectCause = async (path: string, cause: string) =>
    expect(await verify(path)).toEqual(outcome(3, cause));
  await expectCause(at('typo'), 'does not exist');
  await expectCause(at('checkpoint'), 'is a file');
  for (const path of [folder.path, at('blocks')])
    await expectCause(path, `${at()} has a checkpoint`);
  writeFileSync(join(folder.path, 'block0'), new ModelChannel(firstVoters, 'other').genesis);
  await expectCause(at(), 'archive of another channel, mychannel');
  await expectCause(dirname(at()), 'only archives of other channels');
  rmSync(at('checkpoint'));
  await expectCause(at(), 'the copy is incomplete');
  rmSync(at(), { recursive: true });
  await expectCause(dirname(at()), 'has not been archived');
});

test('deleting, truncating or rolling back any file fails the audit or loses no event', async () => {
  const versions: Record<string, string>[] = [];
  for (const generation of [0, 1, 2]) {
    if (generation === 1)
      channel.exchange([
        [4, 0],
        [5, 0],
        [6, 0],
      ]);
    channel.grow(3);
    await archive();
    versions.push(contents());
  }
  const audit = ['--complete', ...proofOptions()];
  expect(await verify(undefined, ...audit)).toMatchObject({ exitCode: 0 });
  const events = (await follow('--transactions')).stdout;
  expect(events.trimEnd().split('\n')).toHaveLength(2 * 288);
  // The versions of a partial file differ in the width at the end of their paths.
  const stemOf = (path: string) => path.replace(/\.p\/\d+$/, '');
  const earlier = versions.slice(0, -1).flatMap((version) => Object.entries(version));
  for (const [path, content] of Object.entries(contents())) {
    const bytes = Buffer.from(content, 'base64');
    const others = earlier.filter(
      ([name, old]) => stemOf(name) === stemOf(path) && old !== content,
    );
    const older = [...new Set(others.map(([, old]) => old))].map((old) =>
      Buffer.from(old, 'base64'),
    );
    for (const damaged of [null, bytes.subarray(0, bytes.length >> 1), ...older]) {
      if (damaged === null) rmSync(at(path));
      else writeFileSync(at(path), damaged);
      const { exitCode, text } = await verify(undefined, ...audit);
      const read = await follow('--transactions');
      if (exitCode === 0) expect(read, path).toMatchObject({ exitCode: 0, stdout: events });
      else expect(text, path).toContain(at());
      expect(events.startsWith(read.stdout), path).toBe(true);
    }
    writeFileSync(at(path), bytes);
  }
}, 300_000);

test('follow prints no block that is validly signed but not certified', async () => {
  await archive();
  writeFileSync(
    at('blocks/000'),
    fileOfBlocks(
      history('fork')
        .blocks.slice(0, 256)
        .map(({ bytes }) => bytes),
    ),
  );
  const { exitCode, stdout } = await follow();
  expect([exitCode, stdout.trimEnd().split('\n').length]).toEqual([5, 200]);
  rmSync(at('tile/entries/000'));
  expect(await follow()).toMatchObject({ exitCode: 5, stdout: '' });
});

test('only the two newest partial block files are kept, and missing block files are detected', async () => {
  for (let round = 0; round < 4; round++) {
    expect(await archive()).toMatchObject({ exitCode: 0 });
    channel.grow(3);
  }
  const newest = channel.size - 3 - 256;
  expect(readdirSync(at('blocks', '001.p')).toSorted()).toEqual([`${newest - 3}`, `${newest}`]);
  rmSync(at('blocks'), { recursive: true });
  expect(await verify()).toMatchObject({ exitCode: 5 });
});

test('an archive is complete just below, at and just above a file boundary', async () => {
  for (const size of [511, 512, 513]) {
    channel.grow(size - channel.size);
    expect(await archive()).toMatchObject({ exitCode: 0 });
    expect(await verify()).toMatchObject({
      exitCode: 0,
      text: expect.stringContaining(`${size} blocks verified`),
    });
  }
});

test('an archiver keeps the partial files that a second archiver wrote for an upcoming checkpoint', async () => {
  const newer = at('blocks', '001.p', '99');
  mkdirSync(dirname(newer), { recursive: true });
  writeFileSync(newer, 'blocks');
  expect(await archive()).toMatchObject({ exitCode: 0 });
  channel.grow(3);
  expect(await archive()).toMatchObject({ exitCode: 0 });
  expect(readFileSync(newer, 'utf8')).toBe('blocks');
});

test('--once waits until the latest blocks are certified, and reports any that are missing', async () => {
  unsigned = 2;
  const signed = setTimeout(() => {
    unsigned = 0;
  }, 300);
  onTestFinished(() => {
    clearTimeout(signed);
    unsigned = 0;
  });
  expect(await archive()).toMatchObject({ exitCode: 0 });
  expect(Object.keys(contents())).toContain('/blocks/001.p/24');
  channel.grow(3);
  unsigned = 1;
  const { exitCode, text } = await archive(...shortTimeout);
  expect(exitCode).toBe(4);
  expect(text).toContain('A majority of the voters has not signed block 282 yet.');
  expect(Object.keys(contents())).toContain('/blocks/001.p/26');
  expect(await verify()).toMatchObject({ exitCode: 0 });
});

test.each([
  ['s3://bucket', '127.0.0.1:0', 'must be a directory'],
  ['archive', '127.0.0.1:99999', 'has an invalid port'],
])('--to %s --serve %s is rejected', async (to, serve, why) => {
  const { exitCode, stderr } = await cairnHere(['archive', '--to', to, '--serve', serve]);
  expect(exitCode).toBe(2);
  expect(stderr).toContain(why);
});

/** Uses only RFC 6962 and the C2SP tile paths, and no Cairn code. */
async function rootFromTiles(
  log: string,
): Promise<{ readonly root: string; readonly found: string }> {
  const get = async (path: string): Promise<Buffer> => {
    const response = await fetch(`${log}/${path}`);
    expect(response.status, path).toBe(200);
    return Buffer.from(await response.arrayBuffer());
  };
  const sha256 = (...parts: Uint8Array[]) =>
    createHash('sha256').update(Buffer.concat(parts)).digest();
  const rootOf = (leaves: readonly Buffer[]): Buffer => {
    if (leaves.length === 1) return leaves[0]!;
    const half = 2 ** Math.ceil(Math.log2(leaves.length) - 1);
    return sha256(Buffer.of(1), rootOf(leaves.slice(0, half)), rootOf(leaves.slice(half)));
  };
  const [, size, root = ''] = (await get('checkpoint')).toString().split('\n');
  const leaves: Buffer[] = [];
  for (let first = 0; first < Number(size); first += 256) {
    const width = Math.min(256, Number(size) - first);
    const name = `${first / 256}`.padStart(3, '0') + (width < 256 ? `.p/${width}` : '');
    const [hashes, entries] = [await get(`tile/0/${name}`), await get(`tile/entries/${name}`)];
    for (let each = 0; each < width; each++) {
      const leaf = hashes.subarray(each * 32, (each + 1) * 32);
      const entry = entries.subarray(each * 34 + 2, (each + 1) * 34);
      expect(sha256(Buffer.of(0), entry)).toEqual(leaf);
      leaves.push(leaf);
    }
  }
  return { root, found: rootOf(leaves).toString('base64') };
}

test('any web server can serve the archive, even to generic tile clients', async () => {
  channel.grow(300);
  expect(await archive()).toMatchObject({ exitCode: 0 });
  const server = createServer(({ url = '' }, response) => {
    try {
      response.end(readFileSync(join(folder.path, 'archive', url)));
    } catch {
      response.writeHead(404).end();
    }
  });
  const address = `http://127.0.0.1:${await listenDuringTest(server)}`;
  const { root, found } = await rootFromTiles(`${address}/${channel.channelId}`);
  expect(found).toBe(root);
  expect(await verify(address)).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining('580 blocks verified'),
  });
  rmSync(at('blocks', '001'));
  expect(await verify(address)).toMatchObject({
    exitCode: 5,
    text: expect.stringContaining(`${address}/${channel.channelId}/blocks/001: it is missing`),
  });
});
