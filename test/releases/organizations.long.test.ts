/** One organization stays on release 0.14, while its partners upgrade and name their writers. */
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, type TestContext, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeAuthority } from '../support/authority.ts';
import { cairn, cairnHere } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { freePorts } from '../support/ports.ts';
import { releasedCode } from './released-code.ts';

const parties = ['acme', 'globex', 'initech'];

/** Installs the CLI in the layout that it expects, so that it starts orderers of its own release. */
async function installRelease(directory: string, skip: TestContext['skip']): Promise<string> {
  const bundle = join(directory, 'cluster', 'dist', 'directory', 'cli.mjs');
  const program = join(directory, 'cli', 'bin', 'cairn.js');
  for (const path of [bundle, program]) mkdirSync(dirname(path), { recursive: true });
  copyFileSync(await releasedCode('0.14.0', 'cli', skip), bundle);
  symlinkSync(join(checkout, 'node_modules'), join(directory, 'node_modules'));
  writeFileSync(program, `import(${JSON.stringify(bundle)}).then(({ main }) => main());`);
  return program;
}

test('a partner on 0.14 keeps ordering, and accepts the files and changes of the others', {
  timeout: 600_000,
}, async ({ skip }) => {
  const root = makeGuardedDirectory('cairn-partners-', { hasDetached: true });
  onTestFinished(() => root.remove());
  const program = await installRelease(join(root.path, 'release'), skip);
  const upgraded = new Set<string>();
  const as = async (party: string, line: string): Promise<string> => {
    const words = [
      ...line.replaceAll('@', `${root.path}/`).split(' '),
      '--dir',
      join(root.path, party),
    ];
    const result = await (upgraded.has(party) ? cairnHere(words) : cairn(words, { program }));
    expect(result.exitCode, `${party}: ${line}: ${result.stderr}`).toBe(0);
    return result.stdout;
  };
  const everyone = (work: (party: string) => Promise<unknown>) => Promise.all(parties.map(work));
  const addFilesOf = async (party: string, others: readonly string[]) => {
    for (const other of others.filter((name) => name !== party))
      await as(party, `organization add @${other}.yaml`);
  };

  await everyone(async (party) => {
    const [route, nats, http, , , operations] = await freePorts(8);
    const ports = `--nats-port ${nats} --http-port ${http} --operations-port ${operations}`;
    await as(party, `init --organization ${party} ${ports}`);
    mkdirSync(join(root.path, party, 'tls'));
    makeAuthority(join(root.path, party, 'tls')).certify('nats', 'DNS:localhost');
    await as(party, `organization export --route localhost:${route} --out @${party}.yaml`);
  });
  await everyone((party) => addFilesOf(party, parties));
  for (const party of parties) await as(party, 'up --detach');
  writeFileSync(join(root.path, 'trade.yaml'), 'channel: trade\n');
  await as('acme', 'channel create -f @trade.yaml --out @trade.genesis');
  for (const party of parties) await as(party, 'channel join -f @trade.genesis --yes');

  for (const party of ['acme', 'globex']) {
    await as(party, 'down');
    upgraded.add(party);
    await as(party, 'up --detach');
    await as(party, `user add ${party}-shop`);
    await as(party, `organization export --out @${party}.yaml`);
  }
  await as('initech', 'organization export --out @initech.yaml');
  await everyone((party) => addFilesOf(party, parties));

  await as('acme', 'channel config set batch.timeoutMs=50 -c trade --out @change.yaml');
  await as('globex', 'channel config apply -f @change.yaml --yes');
  await as('acme', 'writer add globex-shop -c trade --out @change.yaml');
  await as('initech', 'channel config apply -f @change.yaml --yes');
  const { config } = JSON.parse(await as('initech', 'channel info -c trade --json'));
  expect([config.batch.timeoutMs, config.policies.writers.keys.length]).toEqual([50, 1]);

  // Without acme, nothing commits unless the orderer on 0.14 takes part.
  await as('acme', 'down');
  await as('globex', 'submit -c trade --id order --author globex-shop paid');
  await as('initech', 'prove order -c trade --out @proof');
  const verify = 'verify --proof @proof --genesis @trade.genesis';
  expect(await as('acme', verify)).toMatch(/globex-shop \(globex\).*endorsed by globex-1/s);
});
