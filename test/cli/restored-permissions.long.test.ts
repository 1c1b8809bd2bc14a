/** An orderer loses its NATS permissions in one configuration reload, and regains them in the next. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { readCompleteLines } from '../support/complete-lines.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { until } from '../support/until.ts';
import { anyFreePorts, commandsIn } from './support.ts';

const place = makeGuardedDirectory('cairn-permissions-', { hasDetached: true });
const dir = join(place.path, '.cairn');
const natsFile = join(dir, 'nats', 'nats-server.conf');
const { here, done } = commandsIn(dir);

afterAll(async () => {
  await here('down');
  await place.remove();
}, 60_000);

const readJson = (...path: string[]) => JSON.parse(readFileSync(join(dir, ...path), 'utf8'));

function reloadNats(configuration: string): void {
  writeFileSync(natsFile, configuration);
  process.kill(readJson('run', 'nats-server.json').pid, 'SIGHUP');
}

test('the orderer logs only its first pre-votes, and rejoins without a restart', async () => {
  await done('up', '--orderers', '3', '--detach', ...anyFreePorts);
  const { log, operations } = readJson('cluster.json').orderers[2];
  await fetch(`${operations}/loglevel`, { method: 'PUT', body: '{"level":"debug"}' });
  const allowed = readFileSync(natsFile, 'utf8');
  const linesBefore = readCompleteLines(log).length;
  reloadNats(allowed.replaceAll('.orderer3', '.nobody'));
  await done('submit', '-c', 'mychannel', 'during the outage');

  const preVotes = () =>
    readCompleteLines(log)
      .slice(linesBefore)
      .filter((line) => line.includes('is starting a new election'))
      .map((line) => JSON.parse(line))
      .filter(({ channel }) => channel === 'mychannel');
  const isDebug = ({ level }: { level: number }) => level === 20;
  await until('a pre-vote is logged at the debug level', () => preVotes().some(isDebug), 30_000);
  expect(preVotes()[0]).toMatchObject({ level: 30 });

  reloadNats(allowed);
  await until('orderer3 is ready', async () => (await fetch(`${operations}/readyz`)).ok, 20_000);
  // The next block needs the acknowledgement of orderer3.
  await done('orderer', 'kill', 'orderer1');
  await done('submit', '-c', 'mychannel', 'after the outage');
}, 120_000);
