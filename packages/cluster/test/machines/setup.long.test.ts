import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, expect, test } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { setSharedVariables, sharedVariables } from '../../src/machines/environment.ts';
import { addNatsAddress, moveNatsAddress } from '../../src/machines/nats-addresses.ts';
import { prepareMachines } from '../../src/machines/setup.ts';

const root = temporaryFolder(afterAll);
const KEY = 'UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF4\n';

async function createDirectory(name: string, hosts: string) {
  const clusterDir = clusterDirectoryAt(join(root, name));
  const init = (list: string) =>
    prepareMachines(clusterDir, { machines: list.split(',').map((host) => ({ host })) });
  await init(hosts);
  return { clusterDir, init };
}

test('a host can be corrected until its own machine has been deployed', async () => {
  const { clusterDir, init } = await createDirectory('mistyped', 'a,b,typo');
  writeFileSync(clusterDir.package, '');
  for (const name of ['orderer1', 'orderer2']) writeFileSync(clusterDir.signingKey(name), KEY);
  await expect(init('a,other,typo')).rejects.toThrow('orderer2 is deployed on b');
  await init('a,b,c');
  expect(sharedVariables(clusterDir)).toMatchObject({
    NATS_ROUTES: '[nats://a:6222,nats://b:6222,nats://c:6222]',
    CAIRN_NATS_SERVERS: 'tls://a:4222,tls://b:4222,tls://c:4222',
  });
  const targets = join(clusterDir.prometheusDirectory, 'targets', 'cairn.json');
  expect(readFileSync(targets, 'utf8')).toContain('"c:9100"');
});

test('a corrected host that the routes already list runs NATS', async () => {
  const { clusterDir, init } = await createDirectory('adopted', 'a,b,c,typo');
  setSharedVariables(clusterDir, { NATS_ROUTES: '[nats://a:6222,nats://d:6222]' });
  expect((await init('a,b,c,d')).machines[3]).toMatchObject({ host: 'd', runsNats: true });
});

test('every list gains a new NATS server once, and then loses the old one', async () => {
  const { clusterDir } = await createDirectory('moved', 'a,aa,c,d');
  const own = clusterDir.ordererEnvironment('orderer2');
  writeFileSync(own, 'CAIRN_SITE=north\nCAIRN_NATS_SERVERS="tls://aa:4222, tls://a:4222"\n');
  for (let run = 0; run < 2; run++) addNatsAddress(clusterDir, 'a', 'd');
  expect(sharedVariables(clusterDir).NATS_ROUTES).toBe(
    '[nats://a:6222,nats://d:6222,nats://aa:6222,nats://c:6222]',
  );
  moveNatsAddress(clusterDir, 'a', 'd');
  expect(sharedVariables(clusterDir)).toMatchObject({
    NATS_ROUTES: '[nats://d:6222,nats://aa:6222,nats://c:6222]',
    CAIRN_NATS_SERVERS: 'tls://d:4222,tls://aa:4222,tls://c:4222',
  });
  expect(readFileSync(own, 'utf8')).toBe(
    'CAIRN_SITE=north\nCAIRN_NATS_SERVERS=tls://aa:4222,tls://d:4222\n',
  );
});
