/** Membership does not keep a channel confidential, but a second cluster among its members does. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { commandsIn } from '../cli/support.ts';
import { makeAuthority } from '../support/authority.ts';
import { shortTimeout } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { freePorts } from '../support/ports.ts';

test('a third organization reads every channel of its cluster, but none of a second cluster', {
  timeout: 180_000,
}, async () => {
  const root = makeGuardedDirectory('cairn-second-cluster-', { hasDetached: true });
  onTestFinished(() => root.remove());
  const path = (name: string) => join(root.path, name);
  const ports = await freePorts(32);

  async function setUp(directory: string, organization: string) {
    const [dir, file] = [path(directory), path(`${directory}.yaml`)];
    // Orderers add their number to the HTTP and operations ports.
    const [route, nats, http, , , operations] = ports.splice(0, 8);
    const { here, done } = commandsIn(dir);
    const listeners = `--nats-port ${nats} --http-port ${http} --operations-port ${operations}`;
    await done('init', '--organization', organization, ...listeners.split(' '));
    mkdirSync(join(dir, 'tls'), { recursive: true });
    makeAuthority(join(dir, 'tls')).certify('nats', 'DNS:localhost');
    await done('organization', 'export', '--route', `localhost:${route}`, '--out', file);
    return { dir, file, here, done };
  }
  type Party = Awaited<ReturnType<typeof setUp>>;
  const add = (party: Party, other: Party) =>
    party.done('organization', 'add', other.file, '--yes');
  const fetchPrice = (party: Party, channel: string) =>
    party.here('fetch', 'price', '-c', channel, ...shortTimeout);

  const [acme, initech] = [await setUp('acme', 'acme'), await setUp('initech', 'initech')];
  const [acme2, globex2] = [await setUp('acme2', 'acme'), await setUp('globex2', 'globex')];
  await add(acme, initech);
  await add(initech, acme);
  await add(acme2, globex2);
  await add(globex2, acme2);
  // The files are public, so initech may have one. Only its own side then trusts the other.
  await add(initech, globex2);
  await Promise.all([acme, initech, acme2, globex2].map(({ done }) => done('up', '--detach')));

  writeFileSync(path('books.yaml'), 'channel: books\nmembers: [acme-1]\n');
  await acme.done('channel', 'create', '-f', path('books.yaml'));
  await acme.done('submit', '-c', 'books', '--id', 'price', 'list price');
  await expect
    .poll(async () => (await fetchPrice(initech, 'books')).stdout)
    .toContain('list price');

  writeFileSync(path('deals.yaml'), 'channel: deals\n');
  const propose = ['channel', 'create', '-f', path('deals.yaml'), '--out', path('deals.genesis')];
  await expect.poll(async () => (await acme2.here(...propose)).stderr).toBe('');
  for (const { done } of [acme2, globex2])
    await done('channel', 'join', '-f', path('deals.genesis'), '--yes');
  await acme2.done('submit', '-c', 'deals', '--id', 'price', 'discount');
  expect((await fetchPrice(globex2, 'deals')).stdout).toContain('discount');

  const natsLog = () => readFileSync(join(globex2.dir, 'logs', 'nats-server.log'), 'utf8');
  await expect.poll(natsLog).toMatch(/TLS route handshake error.*certificate/);
  const { exitCode, stdout, stderr } = await fetchPrice(initech, 'deals');
  expect([exitCode === 0, stdout]).toEqual([false, '']);
  expect(stderr).toMatch(/no orderer|no channel/i);
});
