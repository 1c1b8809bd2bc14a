/** `npm run bench` lists the benchmarks, and `npm run bench -- <name> [flags]` runs one. */
import { makeLoopbackReachable } from '@cairn/platform';
import { ageBench } from './age/age.ts';
import { type Bench, say } from './bench.ts';
import { blockBench } from './block/block.ts';
import { callsBench } from './calls/calls.ts';
import { churnBench } from './churn/churn.ts';
import { cloudBench } from './cloud/cloud.ts';
import { consumersBench } from './consumers/consumers.ts';
import { fabricPeerBench } from './fabric/commits.ts';
import { fabricBench } from './fabric/fabric.ts';
import { historyBench } from './history/history.ts';
import { keysBench } from './keys/keys.ts';
import { mixedBench } from './mixed/mixed.ts';
import { monitoringBench } from './monitoring/monitoring.ts';
import { describeFlags, UsageError } from './options.ts';
import { outagesBench } from './outages/outages.ts';
import { overloadBench } from './overload.ts';
import { peersBench } from './peers.ts';
import { postgresBench } from './postgres.ts';
import { profileBench } from './profile/profile.ts';
import { readsBench } from './reads/reads.ts';
import { restartBench } from './restart.ts';
import { roundTripsBench } from './round-trips.ts';
import { scaleBench } from './scale/scale.ts';

const benches: readonly Bench[] = [
  callsBench,
  blockBench,
  readsBench,
  consumersBench,
  overloadBench,
  outagesBench,
  peersBench,
  roundTripsBench,
  restartBench,
  scaleBench,
  churnBench,
  ageBench,
  historyBench,
  cloudBench,
  mixedBench,
  fabricBench,
  fabricPeerBench,
  postgresBench,
  monitoringBench,
  profileBench,
  keysBench,
];

function list(shown: readonly Bench[]): void {
  say('npm run bench -- <name> [flags]');
  for (const { name, summary, flags } of shown) {
    say(`\n${name}: ${summary}`);
    for (const line of describeFlags(flags)) say(line);
  }
}

async function main([name, ...words]: readonly string[]): Promise<number> {
  if (name === undefined || name === '--help') {
    list(benches);
    return 0;
  }
  const bench = benches.find((each) => each.name === name);
  if (bench === undefined) throw new UsageError(`There is no benchmark "${name}".`);
  if (words.includes('--help')) {
    list([bench]);
    return 0;
  }
  makeLoopbackReachable();
  await bench.run(words);
  return 0;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  // The guards of all processes and directories clean up when this process exits.
  process.on(signal, () => process.exit(130));
}

main(process.argv.slice(2)).then(
  (exitCode) => process.exit(exitCode),
  (error: unknown) => {
    say(error instanceof Error ? error.message : String(error));
    process.exit(error instanceof UsageError ? 2 : 1);
  },
);
