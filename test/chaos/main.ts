/**
 * `npm run chaos`: injects faults into a real cluster, and then checks all guarantees.
 *
 *   npm run chaos -- --transactions 200000 --seconds 120 --kill-every 10 --orderers 5
 *                                       submit transactions while the leader is killed repeatedly
 *   npm run chaos -- --faults mixed     kill or pause the leader, followers, a majority, all orderers
 *                                       or the broker
 *   npm run chaos -- --faults wipes     delete each data directory in turn (--blocks 100000 starts
 *                                       with a chain of that length)
 *   npm run chaos -- --faults hangs     also pause every other orderer for 13 s while it catches up
 *   npm run chaos -- --faults copies    restore an older copy of each data directory
 *   npm run chaos -- --faults restarts  restart the leader gracefully, which must cause no errors
 *   npm run chaos -- --faults upgrade --from CLONE --kill-every 5 --seconds 120
 *                                       perform a rolling upgrade from the release built in CLONE
 *   npm run chaos -- --faults members   replace three members at once, and kill the leader meanwhile
 *   npm run chaos -- --faults network --orderers 3 --seconds 300
 *                                       run each orderer in its own site, then cut links, isolate
 *                                       sites, and freeze or restart NATS servers
 *   npm run chaos -- --failover 20      measure the delay after a leader fails, 20 times
 *   npm run chaos -- --apart 160        add this round-trip time in ms between orderers
 *   npm run chaos -- --newcomer 1000000 add an orderer to a channel with this many transactions, and
 *                                       kill it five times while it catches up
 *   npm run chaos -- --exchanges 20 --rate 500
 *                                       change members, rotate keys and restart orderers under this
 *                                       load, and check handovers and the certification lag
 *   npm run chaos -- --wallet --seconds 300 --from CLONE
 *                                       run eight processes that withdraw from three accounts while
 *                                       leaders fail (--from runs every other orderer from CLONE)
 *   npm run chaos -- --transfers --seconds 300 --from CLONE
 *                                       run eight processes that transfer between ten accounts while
 *                                       leaders fail (--from adds a rolling upgrade from CLONE)
 *   npm run chaos -- --updates --seconds 300 --from CLONE
 *                                       likewise, but four processes call `update` on a busy account
 *   npm run chaos -- --hostile --seconds 300
 *                                       run a well-behaved client next to a hostile one
 *
 * Exits with 1 if any guarantee was violated.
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
import { runTransfers, runUpdates } from './transfers.ts';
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
    transfers: { type: 'boolean', default: false },
    updates: { type: 'boolean', default: false },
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

const hasPayments = values.wallet || values.transfers || values.updates;
if (!hasPayments && (plan === 'upgrade') !== (values.from !== undefined)) {
  process.stderr.write('--faults upgrade and --from CLONE belong together.\n');
  process.exit(2);
}

if (plan === 'network' && (Number(values.orderers) < 3 || Number(values.apart) > 0)) {
  process.stderr.write('--faults network needs three or more orderers, and rejects --apart.\n');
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

/** Returns the number of violations. */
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
  return result.rejectedMeanwhile;
}

const CERTIFIED_WITHIN_MS = 2_000;

async function runExchanging(exchanges: number): Promise<number> {
  const result = await runMembershipChanges({ exchanges, perSecond: Number(values.rate) }, say);
  print(JSON.stringify(result, null, 2));
  const isLate = result.lateMs > CERTIFIED_WITHIN_MS;
  return result.withoutHandover.length + Number(isLate) + Number(!result.isProved);
}

/** The service level that a well-behaved client must get during an attack. */
const PROMPT_SHARE_MIN = 0.8;
const GROWTH_MB_MAX = 100;
const MESSAGE_CPU_MS_MAX = 20;
const HONEST_PER_SECOND = 200;

async function runHostileClients(): Promise<number> {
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

async function runPayments(workload: typeof runWallets | typeof runTransfers): Promise<number> {
  const { from, seconds, orderers, 'kill-every': everySeconds } = values;
  const result = await workload(
    {
      seconds: Number(seconds),
      orderers: Number(orderers),
      everySeconds: Number(everySeconds),
      ...(from !== undefined && { program: join(from, 'packages', 'cli', 'bin', 'cairn.js') }),
    },
    say,
  );
  print(JSON.stringify(result, null, 2));
  return result.violations.length;
}

function run(): Promise<number> {
  if (values.wallet) return runPayments(runWallets);
  if (values.transfers) return runPayments(runTransfers);
  if (values.updates) return runPayments(runUpdates);
  if (values.hostile) return runHostileClients();
  if (values.exchanges !== undefined) return runExchanging(Number(values.exchanges));
  if (values.newcomer !== undefined) return runJoining(Number(values.newcomer));
  return values.failover === undefined ? runKilling(plan!) : runFailovers(Number(values.failover));
}

sayLoad();
const broken = await run();
sayLoad();
process.exit(broken === 0 ? 0 : 1);
