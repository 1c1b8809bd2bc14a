/** Runs `cairn doctor` on a channel whose members and keys all differ from those in block 0. */
import { appendFileSync, copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { clusterDirectoryAt } from '@cairn/cluster';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { anyFreePorts, commandsIn } from './support.ts';

const place = makeGuardedDirectory('cairn-doctor-', { hasDetached: true });
const dir = join(place.path, '.cairn');
const files = clusterDirectoryAt(dir);
const { here, done } = commandsIn(dir);

/** Returns the findings of one check, as "state subject: message". */
async function diagnose(check: string): Promise<string[]> {
  const { stdout } = await here('doctor', '--json');
  const findings: Record<string, string>[] = JSON.parse(stdout).findings;
  return findings
    .filter((each) => each.check === check)
    .map(({ state, subject, message }) => `${state} ${subject}: ${message}`);
}

beforeAll(async () => {
  await done('up', '--orderers', '2', '--detach', ...anyFreePorts);
  for (const name of ['orderer3', 'orderer4']) await done('orderer', 'add', name);
  for (const name of ['audit', 'mychannel']) await done('member', 'add', 'orderer3', '-c', name);
  await done('member', 'replace', 'orderer1', 'orderer4', '-c', 'mychannel');
  await done('orderer', 'rotate-key', 'orderer2');
  const pin = `channels: [{ name: mychannel, genesis: ${files.genesis('mychannel')} }]\n`;
  for (const name of ['orderer2', 'orderer3']) appendFileSync(files.ordererFile(name), pin);
}, 240_000);

afterAll(async () => {
  await here('down');
  await place.remove();
}, 60_000);

test('a rotated key and a member that joined later are valid', async () => {
  const text = 'The current configuration of mychannel lists it as a voter with this key.';
  expect(await diagnose('genesis')).toEqual([
    `ok orderer2, mychannel: ${text}`,
    `ok orderer3, mychannel: ${text}`,
  ]);
}, 60_000);

test('the wrong key of a member that joined later is a problem', async () => {
  copyFileSync(files.signingSeed('orderer1'), files.signingSeed('orderer4'));
  expect(await diagnose('genesis')).toContainEqual(
    expect.stringMatching(/^problem orderer4, mychannel: orderer4 signs as U\w+, but the current/),
  );
}, 60_000);

test('the members of a stopped cluster are read from its data directories', async () => {
  await done('down');
  for (const name of ['orderer1', 'orderer4']) rmSync(join(dir, 'data', name), { recursive: true });
  const text = 'The last known configuration of mychannel lists it as a voter with this key.';
  expect(await diagnose('genesis')).toContain(`ok orderer2, mychannel: ${text}`);
  expect(await diagnose('genesis')).toContainEqual(
    expect.stringMatching(
      /^problem orderer4, mychannel: orderer4 signs as U\w+, but the last known/,
    ),
  );
  const lost = (await diagnose('data')).filter((line) => /does not hold .*mychannel/.test(line));
  expect(lost).toEqual([expect.stringMatching(/^problem orderer4: /)]);
}, 60_000);
