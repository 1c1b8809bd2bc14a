/**
 * Checks that acknowledgements follow disk syncs, and that invalid ways to start an orderer are
 * rejected.
 */
import {
  mkdirSync,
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
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { makeCluster, startCluster, type TestCluster } from '../support/cluster.ts';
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

async function startChannel() {
  const cluster = await startCluster({ orderers: 3 });
  onTestFinished(() => cluster.close());
  const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
  for (let i = 0; i < 10; i++) await channel.submit(`transaction ${i}`);
  const { leader } = await cluster.settled();
  const [follower, other] = cluster.names.filter((name) => name !== leader) as [string, string];
  return { cluster, channel, leader, follower, other };
}

describe.skipIf(!hasStrace)('Durability', () => {
  test('a follower acknowledges a block only after it is synced', async () => {
    const { cluster, channel, leader, follower } = await startChannel();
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
  const NAME = 'orderer1';
  let cluster: TestCluster;
  let data: string;

  beforeEach(async () => {
    cluster = await makeCluster({ orderers: 2 });
    await cluster.startNats();
    data = cluster.place(NAME).data;
  });

  afterEach(() => cluster?.close());

  /** Runs the orderer, and returns its exit code and any output other than log lines. */
  async function attempt(environment: NodeJS.ProcessEnv = {}) {
    const parameters = ['orderer', '--config', cluster.place(NAME).config];
    const { exitCode, stdout, stderr } = await cairn(parameters, { environment });
    const plain = stdout.split('\n').filter((line) => line !== '' && !line.startsWith('{'));
    expect(plain).toEqual([]);
    expect(stderr.trim().split('\n')).toHaveLength(1);
    expect(stderr).not.toMatch(/ {4}at |node:internal|Error:/);
    return { exitCode, sentence: stderr.trim() };
  }

  test('a second orderer on the same directory exits with code 4', async () => {
    await cluster.start(NAME);
    const isOpen = async () => (await cluster.metrics(NAME))?.has('cairn_transport_connected');
    await until('the first orderer has opened its data', isOpen, 60_000);
    const { exitCode, sentence } = await attempt();
    expect(exitCode).toBe(4);
    expect(sentence).toContain(data);
    expect(sentence).toContain(`${cluster.process(NAME).pid}`);
    expect(cluster.isRunning(NAME)).toBe(true);
  });

  test('a port in use causes exit code 4, and is reported', async () => {
    const port = Number(new URL(cluster.place(NAME).http).port);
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
    const { config } = cluster.place(NAME);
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
  });

  test('a foreign data file causes exit code 5, and is not modified', async () => {
    const file = join(data, 'data.mdb');
    const foreign = Buffer.from('not a data file of ours '.repeat(10_000));
    mkdirSync(data, { recursive: true });
    writeFileSync(file, foreign);
    const { exitCode, sentence } = await attempt();
    expect(exitCode).toBe(5);
    expect(sentence).toContain(file);
    expect(readFileSync(file).equals(foreign)).toBe(true);
  });

  test("another orderer's directory causes exit code 2, and both orderers are named", async () => {
    await Promise.all(cluster.names.map((name) => cluster.start(name)));
    await cluster.found();
    await Promise.all(cluster.names.map((name) => cluster.kill(name)));
    rmSync(data, { recursive: true });
    copyData(cluster.place('orderer2').data, data);
    const { exitCode, sentence } = await attempt();
    expect(exitCode).toBe(2);
    expect(sentence).toMatch(/directory belongs to orderer2.*orderer1/);
  });
});

test('a follower rejoins with a truncated file, with an empty directory, and with its original one', async () => {
  const { cluster, channel, follower, other } = await startChannel();
  const { data } = cluster.place(follower);
  const kept = `${data}.kept`;
  // A settled follower may still be a learner, but a ready one has its vote.
  const startUntilReady = async (): Promise<void> => {
    await cluster.start(follower);
    const isReady = async () => (await cluster.readiness(follower))?.ready;
    await until(`${follower} is ready`, isReady);
  };

  expect(await cluster.stop(follower)).toBe(0);
  copyData(data, kept);
  const file = join(data, 'data.mdb');
  truncateSync(file, 20_000);
  const truncated = readFileSync(file);
  await startUntilReady();
  await cluster.stop(follower);
  const aside = readdirSync(data).find((name) => name.startsWith('damaged-'))!;
  expect(readFileSync(join(data, aside)).equals(truncated)).toBe(true);

  rmSync(data, { recursive: true });
  await startUntilReady();
  // With the other follower stopped, a commit needs this follower's acknowledgement.
  await cluster.stop(other);
  await channel.submit('acknowledged by the follower');
  await cluster.start(other);
  await cluster.kill(follower);

  rmSync(data, { recursive: true });
  renameSync(kept, data);
  await cluster.start(follower);
  const { block } = await channel.submit('complete again');
  await cluster.waitForHeight(block + 1);
}, 180_000);
