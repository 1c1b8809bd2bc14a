/**
 * The basic failover demonstration on five orderers: stop the leader, keep submitting under its
 * successor, and restart it without an election. Each step checks the status, logs and metrics.
 */
import type { ChannelClient } from '@cairn/client';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { type LogLine, startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { steadyChannel } from '../support/steady-channel.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let channel: ChannelClient;

const endings = ['SIGTERM', 'SIGKILL'] as const;

const idOf = (name: string) => cluster.names.indexOf(name) + 1;

beforeAll(async () => {
  const mychannel = steadyChannel('mychannel');
  cluster = await startCluster({ orderers: 5, channels: { mychannel } });
  channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
  await channel.submit('before the story');
});

afterAll(() => cluster?.close());

interface Status {
  readonly channels: readonly {
    readonly leader: string | null;
    readonly term: number;
    readonly height: number;
    readonly voters: number;
    readonly up: number;
    readonly quorum: number;
    readonly members: readonly { readonly name: string; readonly state: string }[];
    readonly problems: readonly { readonly code: string }[];
  }[];
  readonly orderers: readonly { readonly name: string; readonly up: boolean }[];
}

async function status() {
  const { stdout, stderr } = await cairnHere(['status', '--json', '--dir', cluster.directory]);
  expect(stderr).toBe('');
  const reply = JSON.parse(stdout) as Status;
  return { ...reply, ...reply.channels[0]! };
}

const gauge = (name: string) => cluster.metricOfAll(`${name}{channel="mychannel"}`);

/** Counts the leaders as a Prometheus sum would. */
async function leadersCounted(): Promise<number> {
  const values = [...(await gauge('cairn_raft_is_leader')).values()];
  return values.filter((value) => value === 1).length;
}

/** An orderer's log lines since a given point. */
class LogSince {
  readonly #name: string;
  readonly #from: number;

  constructor(name: string) {
    this.#name = name;
    this.#from = cluster.log(name).length;
  }

  get lines(): LogLine[] {
    return cluster
      .log(this.#name)
      .slice(this.#from)
      .filter((line) => line.channel === 'mychannel');
  }

  get texts(): string[] {
    return this.lines.map(({ msg }) => msg);
  }
}

/** Retries a check, because another process's logs and metrics can lag slightly. */
const eventually = (check: () => Promise<void> | void): Promise<void> =>
  vi.waitFor(check, { timeout: 15_000, interval: 50 });

/** Expects the patterns in this order, possibly with other lines between them. */
const expectInOrder = (log: LogSince, patterns: readonly RegExp[]) =>
  eventually(() => checkOrder(log.texts, patterns));

function checkOrder(texts: readonly string[], patterns: readonly RegExp[]): void {
  let at = 0;
  for (const pattern of patterns) {
    const found = texts.findIndex((text, i) => i >= at && pattern.test(text));
    expect(found, `${pattern} after line ${at} of:\n${texts.join('\n')}`).toBeGreaterThanOrEqual(0);
    at = found + 1;
  }
}

describe('Leader failover', () => {
  test('status reports the leader, and all orderers agree', async () => {
    const { leader } = await cluster.settled();
    const seen = await status();
    expect(seen).toMatchObject({ leader, voters: 5, up: 5, quorum: 3, problems: [] });
    expect(seen.orderers.every(({ up }) => up)).toBe(true);
    expect(seen.members.filter(({ state }) => state === 'leader').map(({ name }) => name)).toEqual([
      leader,
    ]);
    expect([...(await gauge('cairn_raft_leader_id')).values()]).toEqual(
      Array(5).fill(idOf(leader)),
    );
    expect([...(await gauge('cairn_raft_cluster_size')).values()]).toEqual(Array(5).fill(5));
    expect(await leadersCounted()).toBe(1);
    await eventually(async () => {
      const actives = [...(await gauge('cairn_raft_active_nodes')).values()];
      expect(Math.max(...actives.map((value) => value ?? 0))).toBe(5);
    });
  });

  test.each(endings)(
    'after the leader gets %s, another orderer leads, and the old leader rejoins without an election',
    async (signal) => {
      const { leader } = await cluster.settled();
      const before = await status();
      const others = cluster.names.filter((name) => name !== leader);
      const logs = new Map(others.map((name) => [name, new LogSince(name)]));
      const submitting = keepSubmitting();

      if (signal === 'SIGTERM') expect(await cluster.stop(leader)).toBe(0);
      else await cluster.kill(leader);

      // The metrics, status and log all show the new leader.
      const { leader: next } = await cluster.settled();
      expect(await leadersCounted()).toBe(1);
      const led = await until('status names the new leader', async () => {
        const seen = await status();
        return seen.leader === next && seen;
      });
      expect(led.up).toBe(4);
      expect(led.term).toBeGreaterThan(before.term);
      expect(led.members.find(({ name }) => name === leader)?.state).toBe('down');
      expect(led.problems.length).toBeGreaterThan(0);
      const sizes = await gauge('cairn_raft_cluster_size');
      expect([...sizes.values()]).toEqual(Array(4).fill(5));
      await expectElection(logs.get(next)!, { signal, id: idOf(next) });
      for (const name of others.filter((name) => name !== next)) {
        await expectInOrder(logs.get(name)!, [
          new RegExp(`^Raft leader changed: \\d -> ${idOf(next)}$`),
        ]);
      }
      await until('the dead one is no longer active', async () => {
        const actives = [...(await gauge('cairn_raft_active_nodes')).values()];
        return Math.max(...actives.map((value) => value ?? 0)) === 4;
      });

      // The old leader returns as a pre-candidate, and then follows and catches up in the same
      // term.
      const termBefore = (await gauge('cairn_raft_term')).get(next);
      const ownLog = new LogSince(leader);
      await cluster.start(leader);
      expect(await cluster.settled()).toMatchObject({ leader: next });
      const id = idOf(leader);
      await expectInOrder(ownLog, [
        new RegExp(`^${id} became follower at term \\d+$`),
        new RegExp(`^${id} is starting a new election at term \\d+$`),
        new RegExp(`^${id} became pre-candidate at term \\d+$`),
        new RegExp(`^Raft leader changed: 0 -> ${idOf(next)}$`),
      ]);
      expect(ownLog.texts.some((text) => text.includes('became candidate'))).toBe(false);
      const { count, failures } = await submitting.stop();
      expect(failures).toEqual([]);
      expect(count).toBeGreaterThan(3);
      expect((await gauge('cairn_raft_term')).get(next)).toBe(termBefore);
      expect(await cluster.leader()).toBe(next);
      const { block } = await channel.submit('everybody has this');
      await cluster.waitForHeight(block + 1);
      const after = await until('status is well', async () => {
        const seen = await status();
        return seen.problems.length === 0 && seen;
      });
      expect(after).toMatchObject({ leader: next, term: termBefore, up: 5 });
      expect([...(await gauge('cairn_raft_cluster_size')).values()]).toEqual(Array(5).fill(5));
      expect(await leadersCounted()).toBe(1);
    },
    90_000,
  );
});

/** A graceful stop transfers leadership without pre-votes. A kill is detected by a timeout. */
function expectElection(log: LogSince, election: { signal: string; id: number }): Promise<void> {
  const { signal, id } = election;
  const preVotes = [
    new RegExp(`^${id} became pre-candidate at term \\d+$`),
    new RegExp(
      `^${id} \\[quorum:3\\] has received 3 MsgPreVoteResp votes and \\d vote rejections$`,
    ),
  ];
  return expectInOrder(log, [
    new RegExp(`^${id} is starting a new election at term \\d+$`),
    ...(signal === 'SIGTERM' ? [] : preVotes),
    new RegExp(`^${id} became candidate at term \\d+$`),
    new RegExp(`^${id} \\[quorum:3\\] has received 3 MsgVoteResp votes and \\d vote rejections$`),
    new RegExp(`^${id} became leader at term \\d+$`),
    new RegExp(`^Raft leader changed: 0 -> ${id}$`),
    /^Start accepting requests as Raft leader at block \[\d+\]$/,
    /^Created block \[\d+\], there are \d+ blocks in flight$/,
  ]);
}

/** Submits sequentially until stopped. No submission may fail during leader changes. */
function keepSubmitting() {
  let isStopped = false;
  let count = 0;
  const failures: string[] = [];
  const submitted = (async () => {
    while (!isStopped) {
      try {
        await channel.submit(`goes on ${count}`, { timeoutMs: 20_000 });
        count += 1;
      } catch (error) {
        failures.push(`${error}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  })();
  return {
    stop: async () => {
      isStopped = true;
      await submitted;
      return { count, failures };
    },
  };
}
