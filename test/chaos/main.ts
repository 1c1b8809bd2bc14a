/**
 * `npm run chaos`: a real cluster under disturbance, and the reckoning.
 *
 *   npm run chaos -- --transactions 200000 --seconds 120 --kill-every 10 --orderers 5
 *                                       transactions while the leader is killed again and again
 *   npm run chaos -- --faults mixed     kills and pauses of the leader, followers, a majority, all, or the broker
 *   npm run chaos -- --faults wipes     one orderer after the other loses its data directory and has to vote again; with
 *                                      "--blocks 100000" of a chain that has so many blocks already
 *   npm run chaos -- --faults hangs     the same, and every second one hangs for 13 s while it receives the chain: no client
 *                                      waits longer than a second for a receipt
 *   npm run chaos -- --faults copies    an older copy of each data directory is put back, and its orderer has to vote again
 *   npm run chaos -- --faults restarts  the leader is stopped and started again and again, as in an upgrade: no client sees an error
 *   npm run chaos -- --faults upgrade --from CLONE --kill-every 5 --seconds 120
 *                                      orderers of another release, built in CLONE, are upgraded one by one: no client sees an
 *                                      error or waits longer than a second
 *   npm run chaos -- --faults members   three of the members are replaced in one change, also while the leader is killed
 *   npm run chaos -- --failover 20      20 times: how long no transaction is ordered after a leader has gone
 *   npm run chaos -- --apart 160        with so many ms between two orderers and back; also with the others
 *   npm run chaos -- --newcomer 1000000 an orderer joins a channel of so many transactions, and is killed five times on the way
 *   npm run chaos -- --exchanges 20 --rate 500
 *                                       members leave and come back, keys are replaced and orderers restart while so many
 *                                       transactions a second never pause: every exchange of voters has its handover, and
 *                                       no block waits two seconds for its certificate
 *   npm run chaos -- --wallet --seconds 300 --from CLONE
 *                                       eight processes withdraw from three accounts while leaders are killed and paused; with
 *                                       --from, every other orderer runs the release that is built in CLONE
 *   npm run chaos -- --hostile --seconds 300
 *                                       an honest client beside one that sends every kind of hostile message
 *
 * Ends with 1 if anything that was promised did not hold.
 */
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runCatchUp } from './catch-up.ts';
import { runFailover } from './failover.ts';
import { type Plan, plans } from './fault-injector.ts';
import { runHostile } from './hostile.ts';
import { runKills } from './kills.ts';
import { runMembershipChanges } from './membership-changes.ts';
import { catchUpTable, failoverTable, hostileTable, killTable } from './report.ts';
import { runWallets } from './wallets.ts';

const { values } = parseArgs({
  options: {
    transactions: { type: 'string', default: '200000' },
    seconds: { type: 'string', default: '120' },
    'kill-every': { type: 'string', default: '10' },
    orderers: { type: 'string', default: '5' },
    blocks: { type: 'string', default: '0' },
    faults: { type: 'string', default: 'leader' },
    from: { type: 'string' },
    failover: { type: 'string' },
    apart: { type: 'string', default: '0' },
    newcomer: { type: 'string' },
    exchanges: { type: 'string' },
    rate: { type: 'string', default: '500' },
    wallet: { type: 'boolean', default: false },
    hostile: { type: 'boolean', default: false },
    'hostile-rate': { type: 'string', default: '200' },
  },
});

const plan = plans.find((each) => each === values.faults);
if (plan === undefined) {
  const known = plans.join(', ');
  process.stderr.write(`--faults is one of ${known}, not ${JSON.stringify(values.faults)}.\n`);
  process.exit(2);
}

if (!values.wallet && (plan === 'upgrade') !== (values.from !== undefined)) {
  process.stderr.write('--faults upgrade and --from CLONE belong together.\n');
  process.exit(2);
}

const startMs = performance.now();
const say = (line: string): void => {
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
  process.stderr.write(`${seconds.padStart(4)} s  ${line}\n`);
};
const print = (text: string): void => {
  process.stdout.write(`${text}\n`);
};

const sayLoad = (): void => {
  say(
    `load average ${loadavg()
      .map((load) => load.toFixed(1))
      .join(' ')}`,
  );
};

/** The number of broken promises. */
async function runKilling(plan: Plan): Promise<number> {
  const result = await runKills(
    {
      transactions: Number(values.transactions),
      seconds: Number(values.seconds),
      everySeconds: Number(values['kill-every']),
      plan,
      orderers: Number(values.orderers),
      blocksBefore: Number(values.blocks),
      apartMs: Number(values.apart),
      ...(values.from !== undefined && {
        program: join(values.from, 'packages', 'cli', 'bin', 'cairn.js'),
      }),
    },
    say,
  );
  print(killTable(result));
  return result.faults.length;
}

async function runFailovers(rounds: number): Promise<number> {
  const result = await runFailover(
    { rounds, orderers: Number(values.orderers), apartMs: Number(values.apart) },
    say,
  );
  print(failoverTable(result));
  return result.pause.faults.length;
}

const NEWCOMER_KILLS = 5;

async function runJoining(transactions: number): Promise<number> {
  const result = await runCatchUp({ transactions, kills: NEWCOMER_KILLS }, say);
  print(catchUpTable(result));
  return result.refusedMeanwhile;
}

const CERTIFIED_WITHIN_MS = 2_000;

async function runExchanging(exchanges: number): Promise<number> {
  const result = await runMembershipChanges({ exchanges, perSecond: Number(values.rate) }, say);
  print(JSON.stringify(result, null, 2));
  const isLate = result.lateMs > CERTIFIED_WITHIN_MS;
  return result.withoutHandover.length + Number(isLate) + Number(!result.isProved);
}

/** What an honest client may expect beside a hostile one. */
const PROMPT_SHARE_MIN = 0.8;
const GROWTH_MB_MAX = 100;
const MESSAGE_CPU_MS_MAX = 20;
const HONEST_PER_SECOND = 200;

async function runHostility(): Promise<number> {
  const result = await runHostile(
    {
      seconds: Number(values.seconds),
      orderers: Number(values.orderers),
      honestPerSecond: HONEST_PER_SECOND,
      hostilePerSecond: Number(values['hostile-rate']),
    },
    say,
  );
  print(hostileTable(result));
  const missed = [
    result.withinASecond < PROMPT_SHARE_MIN,
    result.growth.allocatedMb > GROWTH_MB_MAX,
    result.costs.some(({ cpuMs }) => cpuMs > MESSAGE_CPU_MS_MAX),
  ];
  return result.faults.length + result.ended.length + missed.filter(Boolean).length;
}

async function runWithdrawals(): Promise<number> {
  const { from, seconds, orderers, 'kill-every': everySeconds } = values;
  const result = await runWallets(
    {
      ...{
        seconds: Number(seconds),
        orderers: Number(orderers),
        everySeconds: Number(everySeconds),
      },
      ...(from !== undefined && { program: join(from, 'packages', 'cli', 'bin', 'cairn.js') }),
    },
    say,
  );
  print(JSON.stringify(result, null, 2));
  return result.violations.length;
}

function run(): Promise<number> {
  if (values.wallet) return runWithdrawals();
  if (values.hostile) return runHostility();
  if (values.exchanges !== undefined) return runExchanging(Number(values.exchanges));
  if (values.newcomer !== undefined) return runJoining(Number(values.newcomer));
  return values.failover === undefined ? runKilling(plan!) : runFailovers(Number(values.failover));
}

sayLoad();
const broken = await run();
sayLoad();
process.exit(broken === 0 ? 0 : 1);
