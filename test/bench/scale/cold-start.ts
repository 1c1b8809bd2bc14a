/**
 * Measures how long an orderer takes to answer /livez and /readyz after SIGKILL with a cold page
 * cache. An orderer with a large data directory takes turns with one whose channel is empty.
 */
import { join } from 'node:path';
import { say } from '../bench.ts';
import { thisCheckout } from '../peers/cairn-cluster.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
import { ScaleCluster } from './cluster.ts';
import type { ScaleOptions } from './flags.ts';
import { addChannel, alternate, format, submitAll } from './load.ts';
import { diskBytes, evictFromCache, waitUntilQuiet } from './resources.ts';

const FILLER_PAYLOAD_BYTES = 16_000;

interface Candidate {
  readonly name: string;
  readonly cluster: ScaleCluster;
  readonly liveSeconds: number[];
  readonly readySeconds: number[];
}

export async function measureColdStart(large: ScaleCluster, options: ScaleOptions): Promise<void> {
  say('\nstart: orderer1 after SIGKILL, with its data evicted from the page cache');
  await addChannel(large, 'start');
  await fill(large, options.megabytes * 1e6);
  await ScaleCluster.run({ folder: join(large.folder, 'empty') }, async (empty) => {
    await addChannel(empty, 'start');
    const size = `${format(diskBytes(large.orderers[0]!.directory) / 1e9, 2)} GB`;
    const candidates: Candidate[] = [
      { name: 'empty', cluster: empty, liveSeconds: [], readySeconds: [] },
      { name: size, cluster: large, liveSeconds: [], readySeconds: [] },
    ];
    for (let round = 1; round <= options.starts; round++) {
      for (const candidate of alternate(candidates, round)) await restart(candidate, options.size);
    }
    for (const { name, liveSeconds, readySeconds } of candidates) {
      const [live, ready] = [liveSeconds, readySeconds].map((s) => formatSpread(spreadOf(s), 2));
      say(`${name}, median (min..max): /livez ${live} s, /readyz ${ready} s`);
    }
    const [base, own] = candidates.map(({ liveSeconds }) => spreadOf(liveSeconds).median);
    say(`/livez, ${size} / empty: ${format(own! / base!, 2)}`);
  });
}

/**
 * Grows orderer1's data directory to `targetBytes`. The filler goes into a channel that only
 * orderer1 stores, so that the other two orderers need not write copies.
 */
async function fill(cluster: ScaleCluster, targetBytes: number): Promise<void> {
  const { name, directory } = cluster.orderers[0]!;
  const missingBytes = targetBytes - diskBytes(directory);
  if (missingBytes <= 0) return;
  say(`Adding ${format(missingBytes / 1e6)} MB in ${format(FILLER_PAYLOAD_BYTES)}-byte payloads.`);
  await addChannel(cluster, 'filler', { voters: [name] });
  const client = await cluster.connect();
  const count = Math.ceil(missingBytes / FILLER_PAYLOAD_BYTES);
  await submitAll(client.channel('filler'), count, FILLER_PAYLOAD_BYTES);
  await client.close();
}

async function restart(candidate: Candidate, sizeBytes: number): Promise<void> {
  const { name, cluster } = candidate;
  const orderer = cluster.orderers[0]!;
  // A write before each kill ensures that the orderer cannot treat its data file as closed cleanly.
  const client = await cluster.connect();
  await submitAll(client.channel('start'), 1, sizeBytes);
  await client.close();
  await waitUntilQuiet(cluster.orderers);
  await orderer.kill();
  evictFromCache(orderer.directory);
  const startMs = performance.now();
  await orderer.start(thisCheckout);
  await orderer.waitForProbe('/livez');
  const live = (performance.now() - startMs) / 1_000;
  await orderer.waitForProbe('/readyz');
  const ready = (performance.now() - startMs) / 1_000;
  candidate.liveSeconds.push(live);
  candidate.readySeconds.push(ready);
  say(`${name}: /livez after ${format(live, 2)} s, /readyz after ${format(ready, 2)} s`);
}
