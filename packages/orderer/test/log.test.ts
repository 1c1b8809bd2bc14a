import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createLog } from '../src/process/log.ts';
import type { Logger } from '../src/telemetry.ts';
import { MemoryCluster, subjects } from './support/memory-cluster.ts';
import { until } from './support/running-cluster.ts';

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'cairn-log-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

describe('a log', () => {
  const file = () => join(folder, 'deep', 'orderer1.log');
  const create = () => createLog({ name: 'orderer1', log: { level: 'info', file: file() } });
  const linesIn = (path: string) =>
    (existsSync(path) ? readFileSync(path, 'utf8') : '')
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line));
  const lines = () => linesIn(file());

  test('includes the node and channel, and has written every line after a flush', async () => {
    const log = create();
    log.channelLog(null).info({}, 'of the process');
    for (let line = 0; line < 1000; line++)
      log.channelLog('mychannel').info({ term: 7 }, `${line}`);
    log.flush();
    await until(async () => lines().length === 1001);
    // A write in progress may finish after the flush, so its lines may come last.
    expect(lines()).toContainEqual(
      expect.objectContaining({ node: 'orderer1', msg: 'of the process' }),
    );
    const ofChannel = { node: 'orderer1', channel: 'mychannel', term: 7 };
    const texts = new Set(lines().map(({ msg }) => msg));
    expect(texts.size).toBe(1001);
    expect(lines().filter(({ channel }) => channel !== undefined)).toEqual(
      Array.from({ length: 1000 }, () => expect.objectContaining(ofChannel)),
    );
  });

  test('can be flushed right after it is created, before anything is written', () => {
    create().flush();
    expect(lines()).toEqual([]);
  });

  test('never buffers a warning or the lines before it, because the process may be killed', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    try {
      const log = create();
      log.channelLog(null).info({}, 'before');
      log.channelLog(null).warn({}, 'a warning');
      for (let turns = 0; turns < 1_000 && lines().length < 2; turns++) {
        await new Promise((resolve) => setImmediate(resolve));
      }
      expect(lines().map(({ msg }) => msg)).toEqual(['before', 'a warning']);
    } finally {
      vi.useRealTimers();
    }
  });

  test('changes its level at run time, including for channels that already log', async () => {
    const log = create();
    const channel = log.channelLog('mychannel');
    channel.debug({}, 'too quiet');
    log.level = 'debug';
    channel.debug({}, 'heard');
    log.level = 'error';
    channel.info({}, 'too quiet again');
    log.flush();
    await until(async () => lines().length === 1);
    expect(lines()[0]).toMatchObject({ msg: 'heard' });
  });

  test('continues in a new file after its file was moved, and loses nothing', async () => {
    const log = create();
    const write = (from: number) => {
      for (let line = from; line < from + 1000; line++) log.channelLog(null).info({}, `${line}`);
    };
    write(0);
    renameSync(file(), `${file()}.old`);
    log.reopen();
    write(1000);
    const old = () => linesIn(`${file()}.old`);
    await until(async () => old().length + lines().length === 2001);
    expect(old().map(({ msg }) => Number(msg))).toEqual(Array.from({ length: 1000 }, (_, i) => i));
    expect(lines()[0]).toMatchObject({ msg: 'Log file reopened' });
  });

  test('does not throw if a new file cannot be opened', async () => {
    const log = create();
    rmSync(join(folder, 'deep'), { recursive: true });
    writeFileSync(join(folder, 'deep'), 'in the way');
    expect(() => {
      log.reopen();
      log.channelLog(null).info({}, 'still no exception');
      log.flush();
    }).not.toThrow();
  });

  test('is rotated at its size limit, so that two files hold the latest lines', async () => {
    const limits = { level: 'info', file: file(), fileBytesMax: 65_536 } as const;
    const log = createLog({ name: 'orderer1', log: limits });
    for (let line = 0; line < 3000; line++) {
      log.channelLog(null).info({}, `${line}`);
      if (line % 100 === 0) await new Promise((resolve) => setTimeout(resolve, 1));
    }
    const kept = () => [...linesIn(`${file()}.1`), ...lines()].map(({ msg }) => Number(msg));
    await until(async () => kept().at(-1) === 2999);
    const numbers = kept();
    expect(numbers).toEqual(numbers.map((_, i) => numbers[0]! + i));
    expect(numbers.length).toBeGreaterThan(500);
    expect(readdirSync(join(folder, 'deep'))).toEqual(['orderer1.log', 'orderer1.log.1']);
    expect(statSync(`${file()}.1`).size).toBeLessThan(2 * 65_536);
  });

  test('that cannot be opened causes a short error with advice', () => {
    const log = { level: 'info', file: '/dev/null/orderer.log' } as const;
    expect(() => createLog({ name: 'orderer1', log })).toThrow(/log.file/);
  });
});

interface Line {
  readonly node: string;
  readonly level: string;
  readonly term: unknown;
  readonly text: string;
}

function recordingCluster() {
  const cluster = new MemoryCluster({ seed: 11, orderers: 3 });
  const lines: Line[] = [];
  const logOf = (node: string): Logger => {
    const record = (level: string) => (fields: Readonly<Record<string, unknown>>, text: string) => {
      lines.push({ node, level, term: fields.term, text });
    };
    return {
      debug: record('debug'),
      info: record('info'),
      warn: record('warn'),
      error: record('error'),
    };
  };
  cluster.observe = (name) => ({ logOf: () => logOf(name) });
  const said = (node: string, text: RegExp) =>
    lines.filter((line) => line.node === node && text.test(line.text));
  return { cluster, lines, said };
}

describe('an election in the log', () => {
  test("uses the wording of etcd's Raft, at level info and with the term", () => {
    const { cluster, said } = recordingCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    expect(cluster.ask(subjects.submit('mychannel'), 'x').status).toBe(200);
    const id = Number(leader.slice(-1));
    // Another node may campaign at the same time, so there may be rejections.
    const expected = [
      new RegExp(`^${id} is starting a new election at term 1$`),
      new RegExp(`^${id} became pre-candidate at term 1$`),
      new RegExp(
        `^${id} \\[quorum:2\\] has received 2 MsgPreVoteResp votes and \\d vote rejections$`,
      ),
      new RegExp(`^${id} became candidate at term \\d+$`),
      new RegExp(`^${id} \\[quorum:2\\] has received 2 MsgVoteResp votes and \\d vote rejections$`),
      new RegExp(`^${id} became leader at term \\d+$`),
      new RegExp(`^raft\\.node: ${id} elected leader ${id} at term \\d+$`),
      new RegExp(`^Raft leader changed: 0 -> ${id}$`),
      /^Start accepting requests as Raft leader at block \[0\]$/,
      /^Created block \[1\], there are 0 blocks in flight$/,
      /^Writing block \[1\] \(Raft index: \d+\) to ledger$/,
    ];
    for (const text of expected) {
      const [line] = said(leader, text);
      expect(line, String(text)).toMatchObject({ level: 'info', term: expect.any(Number) });
    }
    for (const { name } of cluster.nodes) {
      expect(said(name, /^Raft leader changed: 0 -> \d$/)).not.toEqual([]);
    }
  });

  test('of a returning follower is rejected because of the lease, and logged', () => {
    const { cluster, said } = recordingCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    const { term } = cluster.channelOf(leader);
    const follower = cluster.nodes.find(({ name }) => name !== leader)!.name;
    cluster.kill(follower);
    cluster.world.runFor(2_000);
    cluster.start(follower);
    cluster.world.runFor(3_000);
    const [id, leaderId] = [follower, leader].map((name) => Number(name.slice(-1)));
    const ignored = new RegExp(
      `ignored MsgPreVote from ${id} .*: lease is not expired \\(remaining ticks: \\d+\\)$`,
    );
    expect(said(leader, ignored)).toHaveLength(1);
    expect(said(follower, new RegExp(`^Raft leader changed: 0 -> ${leaderId}$`))).not.toEqual([]);
    expect(cluster.channelOf(leader).term).toBe(term);
  });

  test('by a returning leader is rejected, and the term does not change', () => {
    const { cluster, lines, said } = recordingCluster();
    cluster.start();
    const first = cluster.awaitLeader();
    cluster.kill(first);
    const second = cluster.awaitLeader();
    const { term } = cluster.channelOf(second);
    lines.length = 0;
    cluster.start(first);
    cluster.world.runFor(3_000);
    const [id, leaderId] = [first, second].map((name) => Number(name.slice(-1)));
    expect(said(first, new RegExp(`^${id} became pre-candidate at term`))).toHaveLength(1);
    const refused = new RegExp(`(rejected|ignored) MsgPreVote from ${id} `);
    expect(said(second, refused)).toHaveLength(1);
    expect(said(first, new RegExp(`^${id} became follower at term ${term}$`))).not.toEqual([]);
    expect(said(first, new RegExp(`^Raft leader changed: 0 -> ${leaderId}$`))).toHaveLength(1);
    expect(cluster.channelOf(second).term).toBe(term);
  });
});
