/**
 * A script needs no pause between two commands: whatever works some time after a command has exited
 * with 0 also works immediately.
 */
import { mkdirSync } from 'node:fs';
import {
  clientName,
  ELECTION_MS,
  findQuorumRisk,
  surveyAllChannels,
  withClusterUser,
} from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { type Row, rows } from './commands.ts';
import { Deployment } from './deployment.ts';
import { enterState } from './states.ts';
import { COMMAND } from './virtual-host.ts';

/** Longer than any election. */
const PAUSE_MS = 10_000;

const linesFor = (channel: string) => [
  `status -c ${channel}`,
  `submit -c ${channel} --author {seed} payment`,
  `fetch -c ${channel} newest`,
  `channel config set batch.maxTransactions=99 -c ${channel} --dry-run`,
  `member remove {second} -c ${channel} --dry-run`,
  `member add {outsider} -c ${channel} --dry-run`,
];

/** Starts all commands at once, so that none gives the others time. Returns the failures. */
async function tryNextCommands(it: Deployment): Promise<Map<string, string>> {
  const failures = new Map<string, string>();
  const tryLine = async (line: string) => {
    const { exitCode, text } = await it.launch(line);
    if (exitCode !== 0) failures.set(line, text);
  };
  const tryStops = async () => {
    const surveys = await withClusterUser(it.directory(), clientName, surveyAllChannels);
    for (const { name } of it.host.orderers) {
      const risk = findQuorumRisk(surveys, name);
      if (risk !== null) failures.set(`orderer stop ${name}`, risk.reason);
    }
  };
  const open = it.host.orderers.flatMap(({ channels }) => channels.map(({ name }) => name));
  const lines = ['status', 'channel list', ...[...new Set(open)].flatMap(linesFor)];
  await it.host.drive(Promise.all([...lines.map(tryLine), tryStops()]));
  return failures;
}

type Case = Pick<Row, 'line' | 'layout' | 'environment' | 'prepare' | 'startsFirst'>;

const defineBooks = (it: Deployment) =>
  it.write('books.yaml', 'channel: books\nmembers: [{first}, {second}, {third}]');
const loseMajority = ({ host, names }: Deployment) => host.kill(names.second, names.third);

/** A kill simulates a crash, and its election is there to be watched. */
const { 'orderer kill': _, ...ordinaryRows } = rows;

const cases = Object.entries<Case>({
  ...ordinaryRows,
  'up, after down': { line: 'up --detach', prepare: (it) => it.must('down') },
  'channel create, with three voters': {
    line: 'channel create -f @books.yaml',
    prepare: defineBooks,
  },
  'channel join, as the last owner': {
    line: 'channel join -f @books.genesis --yes',
    layout: 'organizations',
    async prepare(it) {
      defineBooks(it);
      await it.must('channel create -f @books.yaml --out @books.genesis');
      await it.must('channel join -f @books.genesis --yes', 'globex');
    },
  },
  'channel join, after a withdrawal': {
    line: 'channel join -f @trade.genesis --yes',
    layout: 'organizations',
    prepare: (it) => it.must('channel withdraw -c trade --yes'),
  },
  'channel join, as a new voter': {
    line: 'channel join -f @trade.genesis --yes',
    layout: 'organizations',
    prepare: (it) => it.must('member add {spare} -c trade --sign-with {seed} --detach', 'globex'),
  },
  'member add, with one voter': {
    line: 'member add {spare} -c trade',
    prepare: (it) => it.must('member remove {second},{third} -c trade'),
  },
  'member add, to promote a learner': {
    line: 'member add {spare} -c trade',
    prepare: (it) => it.must('member add {spare} -c trade --learner'),
  },
  'member remove, of the leader': { line: 'member remove {first} -c trade' },
  'member replace, of the leader': { line: 'member replace {first} {spare} -c trade' },
  'member add --learner, to demote the leader': { line: 'member add {first} -c trade --learner' },
  'orderer start, to restore the quorum': { line: 'orderer start {second}', prepare: loseMajority },
  'orderer restart, of a follower': { line: 'orderer restart {second}' },
  'recover --channel': { ...rows['recover --channel']!, prepare: loseMajority },
  'recover --all': { ...rows['recover --all']!, prepare: loseMajority },
});

/** Only these commands can change who leads or votes, so only they run at every distance. */
const AFFECTS_RAFT =
  /^(up|recover|member (?!leave)|orderer (rotate|start|stop|restart|drain)|channel (create|join|withdraw))/;

/** The command is near every orderer, so it sees a change before the distant orderers do. */
const networks = [
  {
    network: 'all orderers are far apart',
    delayMs: () => 250,
    selected: cases,
  },
  {
    network: 'a minority is far away',
    delayMs: ({ names }: Deployment, ends: readonly (string | null)[]) =>
      ends.includes(names.third) || ends.includes(names.spare) ? 150 : 1,
    selected: cases.filter(([mode]) => AFFECTS_RAFT.test(mode) && !mode.includes('--all')),
  },
];

test('all the next commands work in a healthy cluster', async () => {
  const it = await Deployment.start('oneOwner');
  await enterState(it, 'healthy');
  expect(await tryNextCommands(it)).toEqual(new Map());
});

describe.each(networks)('if $network, the next command works after', ({ delayMs, selected }) => {
  test.each(selected)('%s', async (_, { line, layout = 'oneOwner', ...row }) => {
    const it = await Deployment.start(layout);
    await enterState(it, 'healthy', row.prepare);
    it.host.delayMs = (...ends) => (ends.includes(COMMAND) ? 1 : delayMs(it, ends));
    if (row.startsFirst) it.host.kill(it.names.first);
    const { exitCode, text } = await it.run(line, 'acme', row.environment);
    expect(exitCode, text).toBe(0);

    const failures = await tryNextCommands(it);
    if (failures.size === 0) return;
    it.wait(PAUSE_MS);
    const lasting = await tryNextCommands(it);
    expect([...failures].filter(([next]) => !lasting.has(next))).toEqual([]);
  });
});

describe('a command that waits for an election', () => {
  /** Returns the result, and the virtual time that the command took. */
  async function runTimed(it: Deployment, line: string) {
    const startMs = it.host.world.nowMs;
    return { ...(await it.run(line)), elapsedMs: it.host.world.nowMs - startMs };
  }

  test('does not wait for a partner that has not joined', async () => {
    const it = await Deployment.start('organizations');
    defineBooks(it);
    await it.must('channel create -f @books.yaml --out @books.genesis');
    const { exitCode, elapsedMs } = await runTimed(it, 'channel join -f @books.genesis --yes');
    expect(exitCode).toBe(0);
    expect(elapsedMs).toBeLessThan(ELECTION_MS);
  });

  test('does not wait if too few voters remain', async () => {
    const it = await Deployment.start('organizations');
    it.host.kill(it.names.third);
    const { exitCode, elapsedMs } = await runTimed(it, 'channel withdraw -c trade --yes');
    expect(exitCode).toBe(0);
    expect(elapsedMs).toBeLessThan(ELECTION_MS);
  });

  test('waits only once for many new channels', async () => {
    const it = await Deployment.start('oneOwner');
    it.host.delayMs = (...ends) => (ends.includes(COMMAND) ? 1 : 100);
    mkdirSync(it.path('many'));
    for (let at = 0; at < 80; at++) it.write(`many/books-${at}.yaml`, `channel: books-${at}`);
    const line = 'channel create -f @many --members {first},{second},{third}';
    const { exitCode, elapsedMs } = await runTimed(it, line);
    expect(exitCode).toBe(0);
    const open = it.host.orderers.flatMap(({ channels }) => channels);
    expect(open.filter(({ isLeader }) => isLeader)).toHaveLength(81);
    expect(elapsedMs).toBeLessThan(5_000);
  });

  test('fails if the members of a new channel cannot reach each other', async () => {
    const it = await Deployment.start('oneOwner');
    it.host.delayMs = (...ends) => (ends.includes(COMMAND) ? 1 : null);
    defineBooks(it);
    const { exitCode, text } = await it.run('channel create -f @books.yaml');
    expect(exitCode).toBe(exitCodes.unavailable);
    expect(text).toMatch(/created books.*have not elected a leader/s);
  });
});
