import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { requireClusterFile } from '../../src/directory/cluster-file.ts';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { prepareCluster } from '../../src/lifecycle/init.ts';
import { addOrderer } from '../../src/lifecycle/orderers.ts';
import { addHttpUser } from '../../src/lifecycle/users.ts';

test('an added orderer gets the tokens, HTTPS and archive of the others', async () => {
  const clusterDir = clusterDirectoryAt(join(temporaryFolder(), 'cluster'));
  const spec = { orderers: 2, natsPort: 0, httpPort: 0, operationsPort: 0 };
  await prepareCluster(clusterDir, spec, { startsOrderers: false });
  const settingsOf = (name: string) => parse(readFileSync(clusterDir.ordererFile(name), 'utf8'));
  const edited = settingsOf('orderer2');
  const access = {
    usersFile: '../http-users.json',
    tls: { certFile: '../https.pem', keyFile: '../https.pem' },
  };
  const storage = { archive: ['../archive'], keep: { blocks: 1_000 } };
  const http = { ...edited.http, ...access };
  writeFileSync(clusterDir.ordererFile('orderer2'), stringify({ ...edited, ...storage, http }));

  await addOrderer(clusterDir, { name: 'orderer3' });

  const added = settingsOf('orderer3');
  expect(added).toMatchObject({ ...storage, http: access });
  expect(added.http.port).not.toBe(edited.http.port);
  expect(requireClusterFile(clusterDir).orderers.at(-1)?.http).toMatch(/^https:/);
});

test('the first token adds the users file to every configuration that has none', async () => {
  const clusterDir = clusterDirectoryAt(join(temporaryFolder(), 'cluster'));
  const spec = { orderers: 2, natsPort: 0, httpPort: 0, operationsPort: 0 };
  await prepareCluster(clusterDir, spec, { startsOrderers: false });
  const settingsOf = (name: string) => parse(readFileSync(clusterDir.ordererFile(name), 'utf8'));
  const edited = { ...settingsOf('orderer2'), http: { usersFile: 'own.json' } };
  writeFileSync(clusterDir.ordererFile('orderer2'), stringify(edited));
  const { http } = settingsOf('orderer1');
  expect(http).not.toHaveProperty('usersFile');

  await addHttpUser(clusterDir, { name: 'shop', access: { maySubmit: true, channels: null } });

  expect(settingsOf('orderer1').http).toEqual({ ...http, usersFile: '../http-users.json' });
  expect(settingsOf('orderer2')).toEqual(edited);
});
