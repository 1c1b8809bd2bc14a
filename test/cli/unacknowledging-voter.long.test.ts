/** Runs `cairn status` and `cairn orderer stop` while a voter stores blocks but acknowledges none. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ChannelStatus } from '@cairn/client/administration';
import { afterAll, expect, test } from 'vitest';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { until } from '../support/until.ts';
import { anyFreePorts, commandsIn } from './support.ts';

const place = makeGuardedDirectory('cairn-unacknowledging-', { hasDetached: true });
const dir = join(place.path, '.cairn');
const { here, done } = commandsIn(dir);

afterAll(async () => {
  await here('down');
  await place.remove();
}, 60_000);

/** Heartbeats use another subject, so the other members still hear the orderer. */
function denyRaftMessages(orderer: string): void {
  const file = join(dir, 'nats', 'nats-server.conf');
  const [before, permission] = [readFileSync(file, 'utf8'), `cairn.*.raft.*.${orderer}`];
  expect(before).toContain(permission);
  writeFileSync(file, before.replace(permission, `cairn.audit.raft.*.${orderer}`));
  const { pid } = JSON.parse(readFileSync(join(dir, 'run', 'nats-server.json'), 'utf8'));
  process.kill(pid, 'SIGHUP');
}

test('a voter that has every block but acknowledges none is no spare', async () => {
  await done('up', '--orderers', '3', '--detach', ...anyFreePorts);
  await done('orderer', 'drain', 'orderer3');
  denyRaftMessages('orderer3');
  const look = async (): Promise<ChannelStatus | null> => {
    const { stdout } = await here('status', '-c', 'mychannel', '--json');
    const status: ChannelStatus = JSON.parse(stdout).channels[0];
    // More blocks would fill the leader's window, and the heights would then reveal the fault.
    if (status.height < 4) await done('submit', '-c', 'mychannel', 'payment');
    const isLevel = status.members.every(({ lag }) => lag === 0);
    return isLevel && status.cause === 'MEMBER_APART' ? status : null;
  };
  const status = await until('status reports the voter', look, 60_000);
  expect(status).toMatchObject({ verdict: 'degraded', failuresTolerated: 0, up: 2 });
  const follower = status.leader === 'orderer1' ? 'orderer2' : 'orderer1';
  expect(await here('orderer', 'stop', follower)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining(`Stopping ${follower} would halt ordering in mychannel`),
  });
  await done('orderer', 'stop', 'orderer3');
  await done('submit', '-c', 'mychannel', 'payment');
}, 180_000);
