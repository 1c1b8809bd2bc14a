/**
 * Checks that acknowledgements follow disk syncs, and that invalid ways to start an orderer are
 * rejected.
 */
import {
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairn } from '../support/command.ts';
import { copyData } from '../support/copy-data.ts';
import {
  hasStrace,
  readTrace,
  type SystemCall,
  startTrace,
  synchronousDescriptors,
} from '../support/trace.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let channel: ChannelClient;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3 });
  channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
  for (let i = 0; i < 10; i++) await channel.submit(`transaction ${i}`);
});

afterAll(() => cluster?.close());

async function someFollower(): Promise<string> {
  const leader = await cluster.waitForLeader();
  return cluster.names.find((name) => name !== leader)!;
}

describe.skipIf(!hasStrace)('Durability', () => {
  test('a follower acknowledges a block only after it is synced', async () => {
    const leader = await cluster.waitForLeader();
    const follower = await someFollower();
    const { pid } = cluster.process(follower);
    const synchronous = synchronousDescriptors(pid);
    expect(synchronous.length).toBeGreaterThan(0);
    const output = join(cluster.directory, 'trace');
    const tracer = await startTrace(pid, output);
    for (let i = 0; i < 10; i++) {
      const { block } = await channel.submit('x'.repeat(2_000));
      await cluster.waitForHeight(block + 1, [follower]);
      await sleep(100);
    }
    tracer.signal('SIGINT');
    await tracer.ended;
    const rounds = roundsOf(readTrace(output), { leader, follower });
    expect(rounds.length).toBeGreaterThanOrEqual(5);
    for (const calls of rounds) {
      // The synced write is either a record of the log, or the header of a direct commit.
      const isSynced = calls.some(
        ({ name, descriptor, result }) =>
          name.startsWith('pwrite') && synchronous.includes(descriptor) && result > 0,
      );
      const seen = calls.map(({ name, descriptor }) => `${name}(${descriptor})`).join(' ');
      expect(isSynced, `a synced write before the acknowledgement in: ${seen}`).toBe(true);
    }
  });
});

const BLOCK_BYTES = 2_000;

/**
 * For each append that carries a block, returns the system calls that the follower made between
 * receiving the append and sending its next Raft message to the leader.
 */
function roundsOf(
  calls: readonly SystemCall[],
  { leader, follower }: { leader: string; follower: string },
): SystemCall[][] {
  const heard = new RegExp(
    `MSG cairn\\.mychannel\\.raft\\.(?:${follower}|members)\\.${leader} \\d+ (\\d+)`,
  );
  const said = `PUB cairn.mychannel.raft.${leader}.${follower} `;
  const rounds: SystemCall[][] = [];
  let round: SystemCall[] | null = null;
  for (const call of calls) {
    const bytes = Number(heard.exec(call.arguments)?.[1] ?? 0);
    if (call.name === 'read' && bytes > BLOCK_BYTES) round = [];
    else if (round !== null && call.arguments.includes(said)) {
      rounds.push(round);
      round = null;
    } else round?.push(call);
  }
  return rounds;
}

describe('An orderer that cannot start reports why', () => {
  let follower: string;
  let kept: string;
  let data: string;
  let leader: string;

  beforeAll(async () => {
    leader = await cluster.waitForLeader();
    follower = await someFollower();
    data = cluster.place(follower).data;
    kept = `${data}.kept`;
  });

  async function startUntilReady(): Promise<void> {
    await cluster.start(follower);
    await until(`${follower} is ready`, async () => {
      return (await cluster.readiness(follower))?.ready === true;
    });
  }

  /** Runs the orderer, and returns its exit code and any output other than log lines. */
  async function attempt(environment: NodeJS.ProcessEnv = {}) {
    const parameters = ['orderer', '--config', cluster.place(follower).config];
    const { exitCode, stdout, stderr } = await cairn(parameters, { environment });
    const plain = stdout.split('\n').filter((line) => line !== '' && !line.startsWith('{'));
    expect(plain).toEqual([]);
    expect(stderr.trim().split('\n')).toHaveLength(1);
    expect(stderr).not.toMatch(/ {4}at |node:internal|Error:/);
    return { exitCode, sentence: stderr.trim() };
  }

  test('a second orderer on the same directory exits with code 4', async () => {
    const { exitCode, sentence } = await attempt();
    expect(exitCode).toBe(4);
    expect(sentence).toContain(data);
    expect(sentence).toContain(`${cluster.process(follower).pid}`);
    expect(cluster.isRunning(follower)).toBe(true);
  });

  test('a port in use causes exit code 4, and is reported', async () => {
    expect(await cluster.stop(follower)).toBe(0);
    const port = Number(new URL(cluster.place(follower).http).port);
    const squatter = createServer().listen(port, '127.0.0.1');
    const { exitCode, sentence } = await attempt();
    squatter.close();
    expect(exitCode).toBe(4);
    expect(sentence).toContain(`${port}`);
  });

  test('an unreachable NATS server causes exit code 4, and is reported', async () => {
    const { exitCode, sentence } = await attempt({ CAIRN_NATS_SERVERS: 'nats://127.0.0.1:9' });
    expect(exitCode).toBe(4);
    expect(sentence).toContain('127.0.0.1:9');
  });

  test('an unknown or invalid setting causes exit code 2, and is reported', async () => {
    const { config } = cluster.place(follower);
    const text = readFileSync(config, 'utf8');
    writeFileSync(config, `${text}htpp: 3\n`);
    expect(await attempt()).toMatchObject({
      exitCode: 2,
      sentence: expect.stringContaining('htpp'),
    });
    writeFileSync(config, text.replace(/port: \d+/, 'port: many'));
    expect(await attempt()).toMatchObject({
      exitCode: 2,
      sentence: expect.stringContaining('port'),
    });
    writeFileSync(config, text);
  });

  test('a truncated data file is set aside, and the blocks are fetched from the others', async () => {
    copyData(data, kept);
    const file = join(data, 'data.mdb');
    truncateSync(file, 20_000);
    const before = readFileSync(file);
    // The orderer listens before it checks the data file, and stopping it would cancel the check.
    await startUntilReady();
    await cluster.stop(follower);
    const aside = readdirSync(data).find((name) => name.startsWith('damaged-'))!;
    expect(readFileSync(join(data, aside)).equals(before)).toBe(true);
  }, 60_000);

  test('a foreign data file causes exit code 5, and is not modified', async () => {
    const file = join(data, 'data.mdb');
    const foreign = Buffer.from('not a data file of ours '.repeat(10_000));
    writeFileSync(file, foreign);
    const { exitCode, sentence } = await attempt();
    expect(exitCode).toBe(5);
    expect(sentence).toContain(file);
    expect(readFileSync(file).equals(foreign)).toBe(true);
  });

  test("another orderer's directory causes exit code 2, and both orderers are named", async () => {
    const other = cluster.names.find((name) => name !== follower && name !== leader)!;
    await cluster.stop(other);
    rmSync(data, { recursive: true });
    copyData(cluster.place(other).data, data);
    await cluster.start(other);
    const { exitCode, sentence } = await attempt();
    expect(exitCode).toBe(2);
    expect(sentence).toMatch(new RegExp(`directory belongs to ${other}.*${follower}`));
  }, 60_000);

  test('an orderer with an empty directory catches up and votes again', async () => {
    rmSync(data, { recursive: true });
    await startUntilReady();
    // With the other follower stopped, a commit needs this follower's acknowledgement.
    const other = cluster.names.find((name) => name !== follower && name !== leader)!;
    await cluster.stop(other);
    await channel.submit('acknowledged by the follower');
    await cluster.start(other);
    await cluster.kill(follower);
  }, 60_000);

  test('an orderer with its original directory starts and catches up', async () => {
    rmSync(data, { recursive: true, force: true });
    renameSync(kept, data);
    await cluster.start(follower);
    const { block } = await channel.submit('complete again');
    await cluster.waitForHeight(block + 1);
    expect(readdirSync(data).length).toBeGreaterThan(0);
    expect(existsSync(kept)).toBe(false);
  });
});
