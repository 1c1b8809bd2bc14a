/** `npm run bench` lists the benchmarks, and `npm run bench -- <name> [flags]` runs one. */
import { accessBench } from './access.ts';
import { ageBench } from './age/age.ts';
import { type Bench, say } from './bench.ts';
import { callsBench } from './calls/calls.ts';
import { certifiedBench } from './certified.ts';
import { churnBench } from './churn/churn.ts';
import { consoleBench } from './console/console.ts';
import { consumersBench } from './consumers/consumers.ts';
import { distanceBench } from './distance.ts';
import { fabricPeerBench } from './fabric/commits.ts';
import { fabricBench } from './fabric/fabric.ts';
import { framesBench } from './frames.ts';
import { freeSpaceBench } from './free-space.ts';
import { keysBench } from './keys.ts';
import { lightBench } from './light/light.ts';
import { merchantBench } from './merchant/merchant.ts';
import { mixedBench } from './mixed.ts';
import { describeFlags, UsageError } from './options.ts';
import { peersBench } from './peers/peers.ts';
import { postgresBench } from './postgres.ts';
import { profileBench } from './profile/profile.ts';
import { restartBench } from './restart.ts';
import { roundTripsBench } from './round-trips.ts';
import { scaleBench } from './scale/scale.ts';
import { signedBench } from './signed.ts';
import { sizingBench } from './sizing/sizing.ts';
import { startBench } from './start.ts';
import { storeBench } from './store.ts';
import { transfersBench } from './transfers.ts';

const benches: readonly Bench[] = [
  callsBench,
  consumersBench,
  accessBench,
  peersBench,
  lightBench,
  distanceBench,
  roundTripsBench,
  startBench,
  restartBench,
  sizingBench,
  scaleBench,
  churnBench,
  ageBench,
  mixedBench,
  consoleBench,
  fabricBench,
  fabricPeerBench,
  postgresBench,
  profileBench,
  framesBench,
  storeBench,
  freeSpaceBench,
  signedBench,
  certifiedBench,
  keysBench,
  transfersBench,
  merchantBench,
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
