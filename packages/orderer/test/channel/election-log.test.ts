import { type MemberId, toIndex } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import type { Logger } from '../../src/telemetry.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

interface Line {
  readonly node: string;
  readonly level: string;
  readonly term: unknown;
  readonly repeatKey: unknown;
  readonly text: string;
}

function recordingCluster(orderers = 3) {
  const cluster = new MemoryCluster({ seed: 11, orderers });
  const lines: Line[] = [];
  const logOf = (node: string): Logger => {
    const record = (level: string) => (fields: Readonly<Record<string, unknown>>, text: string) => {
      lines.push({ node, level, term: fields.term, repeatKey: fields.repeatKey, text });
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

describe('the election log', () => {
  test("uses the wording of etcd's Raft, at level info and with the term", () => {
    const { cluster, said } = recordingCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    expect(cluster.call(subjects.submit('mychannel'), 'x').status).toBe(200);
    const id = Number(leader.slice(-1));
    // Another node may campaign at the same time, so the log can contain rejections.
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

  test("shows that a returning follower's pre-vote is ignored because of the lease", () => {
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

  test("shows that a returning leader's pre-vote is rejected without a term change", () => {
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
    const rejected = new RegExp(`(rejected|ignored) MsgPreVote from ${id} `);
    expect(said(second, rejected)).toHaveLength(1);
    expect(said(first, new RegExp(`^${id} became follower at term ${term}$`))).not.toEqual([]);
    expect(said(first, new RegExp(`^Raft leader changed: 0 -> ${leaderId}$`))).toHaveLength(1);
    expect(cluster.channelOf(second).term).toBe(term);
  });

  test("shows a returning member's pre-vote even if a heartbeat arrives during its start", () => {
    const { cluster, lines, said } = recordingCluster();
    cluster.start();
    const first = cluster.awaitLeader();
    cluster.kill(first);
    const leader = cluster.channelOf(cluster.awaitLeader());
    lines.length = 0;
    cluster.start(first);
    const returning = cluster.channelOf(first);
    const from = cluster.nodeId(leader.leaderName!) as MemberId;
    const to = cluster.nodeId(first) as MemberId;
    const { term } = leader.status;
    returning.receive({ type: 'heartbeat', from, to, term, commit: toIndex(0), probe: 0 });
    cluster.world.runFor(50);
    expect(said(first, /became pre-candidate at term/)).toHaveLength(1);
    expect(returning.leaderName).toBe(leader.leaderName);
  });
});

/** Orderers are numbered from the leader, which is 0. */
type Partition = (from: number, to: number) => boolean;

const outages: readonly (readonly [name: string, orderers: number, isCut: Partition])[] = [
  ['no orderer reaches another', 3, () => true],
  ['two of five orderers reach only each other', 5, (from, to) => from < 3 || to < 3],
  ['a follower receives nothing', 3, (_, to) => to === 1],
  ['the leader receives nothing', 3, (_, to) => to === 0],
  ['the leader sends nothing', 3, (from) => from === 0],
  ['a follower does not hear the leader', 3, (from, to) => from === 0 && to === 1],
  ['the leader and a follower are apart', 3, (from, to) => from + to === 1],
  ['messages pass only around a ring', 3, (from, to) => to !== (from + 1) % 3],
];

test.each(outages)('if %s, the log soon has only known repetitions', (_, orderers, isCut) => {
  const { cluster, lines } = recordingCluster(orderers);
  cluster.start();
  const leader = cluster.awaitLeader();
  const names = [
    leader,
    ...cluster.nodes.map(({ name }) => name).filter((name) => name !== leader),
  ];
  cluster.isCut = (from, to) =>
    from !== to &&
    [from, to].every((name) => names.includes(name)) &&
    isCut(names.indexOf(from), names.indexOf(to));
  const runWithWrites = (seconds: number): Line[] => {
    lines.length = 0;
    for (let second = 0; second < seconds; second++) {
      const options = { reply: cluster.clientBus.createInbox() };
      cluster.clientBus.publish(subjects.submit('mychannel'), Uint8Array.of(1), options);
      cluster.world.runFor(1_000);
    }
    return lines.filter(({ level, text }) => level !== 'debug' && !/^\w+ block \[/.test(text));
  };
  const keyOf = ({ node, repeatKey }: Line) => `${node} ${repeatKey}`;
  const known = new Set(
    runWithWrites(15)
      .filter(({ repeatKey }) => repeatKey !== undefined)
      .map(keyOf),
  );
  expect(runWithWrites(15).filter((line) => !known.has(keyOf(line)))).toEqual([]);
});
