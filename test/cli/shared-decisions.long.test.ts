/**
 * Decisions between two organizations. Each has its own cluster directory, administrator key and
 * orderer. They share one NATS login, and their orderers have no `operators`, so only the CLI keeps
 * one organization from deleting the other's blocks.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeSeed, encodeKey, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';

function createOrganization(cluster: TestCluster, name: string, orderer: string, seed: string) {
  const directory = temporaryFolder();
  const from = (...parts: string[]) => join(cluster.directory, ...parts);
  const own = (...parts: string[]) => join(directory, ...parts);
  mkdirSync(own('keys'));
  copyFileSync(from('keys', `${seed}.signing.nk`), own('keys', 'admin.signing.nk'));
  copyFileSync(from('keys', `${orderer}.signing.nk`), own('keys', `${orderer}.signing.nk`));
  const secret = orThrow(decodeSeed(readFileSync(own('keys', 'admin.signing.nk'), 'utf8').trim()));
  const key = encodeKey(nodeCrypto.createSigner(secret).publicKey);
  writeFileSync(own('keys', 'administrators.pub'), `${key}\n`);
  writeFileSync(own('organization.json'), JSON.stringify({ name }));
  const file = JSON.parse(readFileSync(from('cluster.json'), 'utf8'));
  file.orderers = file.orderers.filter((each: { name: string }) => each.name === orderer);
  writeFileSync(own('cluster.json'), JSON.stringify(file));
  const login = ['--server', cluster.natsUrl, '--nkey', from('keys', 'admin.nk')];
  const run = (...words: string[]) => cairnHere([...words, ...login, '--dir', directory]);
  return { key, run, directory };
}

test('organizations confirm their signatures, and each deletes only its own copy of a channel', async () => {
  const cluster = await startCluster({ orderers: 2 });
  onTestFinished(() => cluster.close());
  const acme = createOrganization(cluster, 'acme', 'orderer1', 'admin');
  const globex = createOrganization(cluster, 'globex', 'orderer2', 'admin.spare');
  const file = join(temporaryFolder(), 'change.yaml');
  const channel = ['-c', 'mychannel'];
  const apply = ['channel', 'config', 'apply', '-f', file];
  const failure = (text: string) => ({ stdout: '', stderr: expect.stringContaining(text) });

  const proposed = await acme.run(
    'admin',
    'add',
    'acme',
    '--required',
    '2',
    ...channel,
    '--out',
    file,
  );
  expect(proposed.stderr).toContain(`signed      ${acme.key} (acme)`);
  expect(proposed.stderr).toContain(`not signed  ${globex.key} (unknown)`);
  expect(await acme.run(...apply, '--yes')).toMatchObject(failure('needs 1 more signature'));
  expect(await globex.run(...apply)).toMatchObject(failure('adds your signature to it. Add --yes'));
  expect((await globex.run(...apply, '--dry-run')).stdout).toContain('is valid');
  expect((await globex.run(...apply, '--yes')).stdout).toContain('took effect');

  expect(
    await cairnHere(['orderer', 'rotate-key', 'orderer1', '--dir', acme.directory]),
  ).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('cairn member replace orderer1 acme-NEW'),
  });

  const remove = ['channel', 'remove', ...channel];
  expect(await acme.run(...remove, '--out', file)).toMatchObject({ exitCode: 0 });
  const signed = await globex.run('channel', 'config', 'sign', '-f', file);
  expect(signed.stderr).toMatch(/no more needed.*permanently removes mychannel/s);
  expect((await acme.run(...apply)).stderr).toContain('To delete your copies');
  for (const [party, orderer] of [
    [acme, 'orderer1'],
    [globex, 'orderer2'],
  ] as const) {
    expect(await party.run(...remove)).toMatchObject(
      failure(`blocks on ${orderer} will be deleted`),
    );
    const { stdout, stderr } = await party.run(...remove, '--yes');
    expect(stdout, stderr).toContain(`is removed; ${orderer} deleted its blocks`);
  }
}, 120_000);
