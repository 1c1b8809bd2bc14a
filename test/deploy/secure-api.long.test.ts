/**
 * Secures the REST API of the container deployments as the manual says. A real orderer gets the
 * container's variables, and local directories stand in for its mounts.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { makeAuthority } from '../support/authority.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { hasProgram } from '../support/programs.ts';
import { composeServices } from './support/compose.ts';
import { faultsOf, podOf } from './support/manifests.ts';
import { yamlIn } from './support/manual.ts';
import { enableComponents, kustomize, prepareOverlay } from './support/overlays.ts';

const folder = temporaryFolder(afterAll);
const authority = makeAuthority(folder);
let cluster: TestCluster;
const here = (path: string): string => path.replace(/^\/etc\/cairn/, cluster.directory);

beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
  const words = ['user', 'add', 'shop', '--http', '--expires', '90d', '--dir', cluster.directory];
  expect((await cairnHere(words)).exitCode).toBe(0);
  const { certFile, keyFile } = authority.certify('api', 'DNS:ledger.example.com,DNS:cairn');
  writeFileSync(here('/etc/cairn/https.pem'), `${readFileSync(certFile)}${readFileSync(keyFile)}`);
});
afterAll(() => cluster?.close());

async function expectSecured(variables: Record<string, string>, ...hosts: string[]): Promise<void> {
  // The addresses, keys and data directory remain those of the test cluster.
  const relevant = Object.entries(variables)
    .filter(([name]) => /^CAIRN_(HOSTS|LOG_FILE|HTTP_\w+_FILE)$/.test(name))
    .map(([name, value]) => [name, here(value).replaceAll('$(POD_NAMESPACE)', 'cairn')]);
  await cluster.stop('orderer1');
  await cluster.start('orderer1', Object.fromEntries(relevant));
  await cluster.settled();
  for (const host of hosts) await expectTokenRequired(host);
}

async function expectTokenRequired(host: string): Promise<void> {
  const id = randomUUID();
  const submit = async (token: string): Promise<number> => {
    const base = cluster.place('orderer1').http.replace('http:', 'https:');
    const headers = { Host: host, Authorization: `Bearer ${token}`, 'Idempotency-Key': id };
    const options = { method: 'POST', headers, ca: readFileSync(authority.caFile), agent: false };
    const sent = request(`${base}/v1/channels/mychannel/transactions`, options).end('hello');
    const [response] = await once(sent, 'response');
    return response.resume().statusCode;
  };
  expect(await submit('wrong')).toBe(401);
  expect(await submit(readFileSync(here('/etc/cairn/keys/shop.token'), 'utf8').trim())).toBe(200);
  await expect
    .poll(() => cluster.process('orderer1').output())
    .toMatch(new RegExp(`"user":"shop".*"id":"${id}","outcome":"committed"`));
}

test('Docker Compose serves HTTPS, requires tokens and logs access', async () => {
  const services = composeServices();
  const overrides = parse(yamlIn('deploy.md#with-docker-compose')).services;
  const orderers = Object.keys(services).filter((name) => name.startsWith('orderer'));
  expect(Object.keys(overrides)).toEqual(orderers);
  const variables = { ...services.orderer1!.environment, ...overrides.orderer1.environment };
  await expectSecured(variables, 'ledger.example.com');
});

test('Kubernetes serves HTTPS, requires tokens and logs access', async ({ skip }) => {
  skip(!hasProgram('kubectl'));
  const overlay = await prepareOverlay(folder, 'development', 3);
  enableComponents(overlay, 'https');
  const manifests = kustomize(overlay);
  expect(manifests.flatMap(faultsOf)).toEqual([]);

  const pod = manifests.map(podOf).find((each) => each?.containers[0].name === 'orderer');
  const { env, volumeMounts } = pod.containers[0];
  const { name, mountPath } = volumeMounts.at(-1);
  expect(pod.volumes.at(-1)).toMatchObject({ name, secret: { secretName: 'rest-api' } });
  mkdirSync(here(mountPath));
  for (const file of ['https.pem', 'http-users.json', 'http-access.json']) {
    cpSync(join(cluster.directory, file), join(here(mountPath), file));
  }
  const pairs = env.map((each: { name: string; value?: string }) => [each.name, each.value]);
  await expectSecured(Object.fromEntries(pairs), 'cairn', 'ledger.example.com');
});
