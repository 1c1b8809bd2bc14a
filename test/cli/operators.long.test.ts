/**
 * Orderers with the `operators` setting obey the commands of their own cluster directory, and reject
 * another party that has only an administrator's NATS login.
 */
import { appendFileSync, copyFileSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeSeed, encodeKey, nobleCrypto, orThrow } from '@cairn/ledger';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cairn } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { anyFreePorts, type ClusterJson, commandsIn } from './support.ts';

const directory = makeGuardedDirectory('cairn-operators-', { hasDetached: true });
const [dir, elsewhere] = [join(directory.path, 'owner'), join(directory.path, 'elsewhere')];
const { here, done } = commandsIn(dir);
const channel = ['-c', 'mychannel'];
const operatorSeed = join(dir, 'keys', 'admin.signing.nk');

function publicKeyOf(seedFile: string): string {
  const seed = orThrow(decodeSeed(readFileSync(seedFile, 'utf8').trim()));
  return encodeKey(nobleCrypto.createSigner(seed).publicKey);
}

function asOtherParty(...words: readonly string[]) {
  const { nats } = JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8')) as ClusterJson;
  const login = ['--server', nats, '--nkey', join(elsewhere, 'admin.nk')];
  return commandsIn(elsewhere).here(...words, ...login);
}

async function expectRejected(reason: string, ...words: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await asOtherParty(...words);
  expect(stderr.replaceAll(/\s+/g, ' ')).toContain(reason);
  expect(exitCode).toBe(1);
}

beforeAll(async () => {
  await done('init', '--orderers', '2', ...anyFreePorts);
  for (const name of ['orderer1', 'orderer2']) {
    const setting = `operators: [${publicKeyOf(operatorSeed)}]\n`;
    appendFileSync(join(dir, 'orderers', `${name}.yaml`), setting);
  }
  const up = await cairn(['up', '--detach', '--dir', dir]);
  expect(up.exitCode, up.stderr).toBe(0);
  mkdirSync(join(elsewhere, 'keys'), { recursive: true });
  copyFileSync(join(dir, 'keys', 'admin.nk'), join(elsewhere, 'admin.nk'));
}, 90_000);

afterAll(async () => {
  await here('down');
  await directory.remove();
});

test('only the owner drains and backs up an orderer', async () => {
  for (const command of ['drain', 'undrain', 'backup']) {
    await expectRejected('The request is not signed.', command, 'orderer2');
    await done(command, 'orderer2');
  }
}, 90_000);

test('a former member keeps its blocks until its own operator deletes them', async () => {
  const leave = ['member', 'leave', 'orderer2', ...channel];
  const fetch = ['fetch', '1', ...channel, '--orderer', 'orderer2'];
  await done('member', 'remove', 'orderer2', ...channel);
  await expectRejected('The request is not signed.', ...leave);
  const otherSeed = join(elsewhere, 'keys', 'admin.signing.nk');
  copyFileSync(join(dir, 'keys', 'admin.spare.signing.nk'), otherSeed);
  await expectRejected(`The key ${publicKeyOf(otherSeed)} is not one of them.`, ...leave);
  await done(...fetch);
  const signed = await asOtherParty(...leave, '--sign-with', operatorSeed);
  expect(signed.exitCode, signed.stderr).toBe(0);
  expect(await done('member', 'add', 'orderer2', ...channel)).toContain('orderer2');
  await done(...fetch);
}, 90_000);
