/**
 * Prints the CPU time of one scrub in microseconds, without the orderer's pacing. Takes a built
 * checkout, a data directory and a window in seconds. The id index is scrubbed completely. The log
 * and the blocks are each scrubbed from their middle, for at most half of the window.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const [checkout, directory, windowSeconds] = process.argv.slice(2) as [string, string, string];
const { openLmdbDisk, SCRUB_PARTS, Store }: typeof import('@cairn/store') = await import(
  pathToFileURL(join(checkout, 'packages/store/dist/index.js')).href
);
const fatal = () => process.exit(1);
const disk = await openLmdbDisk({ directory, fatal, readOnly: true, fullCheck: false });
const store = Store.open(disk, { directory: null });
const channel = store.channel(store.channels()[0]!.channelId);

const STEPS_PER_CLOCK_READ = 256;

function cpuUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

function measureIndexUs(): number {
  const startUs = cpuUs();
  for (const { position, damage } of channel.scrub()) {
    if (damage !== null) throw damage;
    if (position.part >= SCRUB_PARTS.entries) break;
  }
  return cpuUs() - startUs;
}

function extrapolateUs(part: number, count: number): number {
  const first = Math.floor(count / 2);
  const startUs = cpuUs();
  let [end, steps] = [count, 0];
  for (const { position, damage } of channel.scrub({ part, number: first })) {
    if (damage !== null) throw damage;
    if (position.part !== part) break;
    if (++steps % STEPS_PER_CLOCK_READ !== 0) continue;
    if (cpuUs() - startUs < (Number(windowSeconds) * 1e6) / 2) continue;
    end = position.number;
    break;
  }
  return ((cpuUs() - startUs) * count) / (end - first);
}

const totalUs =
  measureIndexUs() +
  extrapolateUs(SCRUB_PARTS.entries, channel.load().last) +
  extrapolateUs(SCRUB_PARTS.blocks, channel.committed + 1);
await disk.close();
process.stdout.write(`${totalUs}\n`);
