/**
 * Writes blocks to a data directory, opened as by an orderer, and prints each block and each start
 * count that becomes durable. Arguments: directory, number of blocks, `stop` or `crash`, and
 * optionally the size of the log and the write timeout.
 */
import { writeSync } from 'node:fs';
import { LOG_BYTES } from '../../src/wal/log-file.ts';
import { nextWrite, openAsOrderer, openStore } from '../support/fixture.ts';

const DIRECT_COMMIT_INTERVAL = 97;

const [directory, blocks, ending, logBytes = LOG_BYTES, stallMs = '30000'] = process.argv.slice(2);
const say = (line: string) => writeSync(1, `${line}\n`);

const disk = await openAsOrderer({
  directory: directory!,
  logBytes: Number(logBytes),
  stallMs: Number(stallMs),
  fatal: (error) => {
    say(`fatal ${error.code} ${error.message}`);
    // Long enough to show that nothing is acknowledged afterwards.
    setTimeout(() => process.exit(3), 300);
  },
});
const channel = await openStore(disk);
const first = channel.load().newestNumber + 1;
for (let number = first; number < first + Number(blocks); number += 1) {
  if (number % DIRECT_COMMIT_INTERVAL === 0)
    channel.store.countStarts(1, (starts) => say(`starts ${starts}`));
  await new Promise<void>((done) => channel.store.commit([nextWrite(channel, number)], done));
  say(`done ${number}`);
}
if (ending === 'crash') process.kill(process.pid, 'SIGKILL');
await disk.close();
