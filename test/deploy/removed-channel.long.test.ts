/** Runs the deployments' `channel create --skip-removed` after a channel was removed. */
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { startCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { composeServices } from './support/compose.ts';
import { manifestsIn, podOf } from './support/manifests.ts';

const job = readFileSync(join(checkout, 'deploy/kubernetes/base/founding.yaml'), 'utf8');
const kubernetes: string[] = podOf(manifestsIn(job)[0]!).containers[0].args;
const compose = composeServices().founding!.command!;

test('a removed channel stays removed until it is created on purpose', async () => {
  const cluster = await startCluster({ orderers: 1 });
  onTestFinished(() => cluster.close());
  const [outdated, empty] = [temporaryFolder(), temporaryFolder()];
  for (const copy of [outdated, empty]) {
    cpSync(join(cluster.directory, 'keys'), join(copy, 'keys'), { recursive: true });
  }
  cpSync(join(cluster.directory, 'channels'), join(outdated, 'channels'), { recursive: true });
  const remove = ['channel', 'remove', '-c', 'mychannel', '--yes'];
  const removal = await cairnHere([...remove, '--dir', cluster.directory]);
  expect(removal.exitCode, removal.stderr).toBe(0);

  const outcomeOf = async (command: readonly string[], directory: string): Promise<string> => {
    const words = command.map((word) =>
      word
        .replace(/(\/etc\/cairn)?\/channels$/, cluster.definitions)
        .replace(/\/(etc|var\/lib)\/cairn$/, directory),
    );
    const { exitCode, stdout, stderr } = await cairnHere([
      ...[...words, '--json', '--members', 'orderer1', '--server', cluster.natsUrl],
      ...['--nkey', join(directory, 'keys', 'admin.nk'), '--inbox-prefix', '_INBOX.admin'],
    ]);
    expect(exitCode, stderr).toBe(0);
    return JSON.parse(stdout).outcome;
  };
  expect(await outcomeOf(compose, cluster.directory)).toBe('skipped');
  expect(await outcomeOf(compose, outdated)).toBe('skipped');
  expect(await outcomeOf(kubernetes, empty)).toBe('skipped');

  await cluster.found();
  expect(await outcomeOf(compose, cluster.directory)).toBe('existed');
  expect(await outcomeOf(kubernetes, empty)).toBe('existed');
});
