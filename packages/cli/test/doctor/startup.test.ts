import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type ClusterDirectory,
  clusterDirectoryAt,
  readClusterFile,
  setupOfFile,
} from '@cairn/cluster';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { beforeEach, describe, expect, test } from 'vitest';
import type { Finding } from '../../src/doctor/finding.ts';
import { examineStartup } from '../../src/doctor/startup.ts';

let folder: string;
let clusterDir: ClusterDirectory;

beforeEach(async () => {
  folder = temporaryFolder();
  clusterDir = clusterDirectoryAt(join(folder, 'cluster'));
  writeFileSync(join(folder, 'mychannel.yaml'), 'channel: mychannel\n');
  const { exitCode } = await cairn([
    ...['init', '--dir', clusterDir.directory, '--orderers', '1', '--channels-dir', folder],
    ...['--nats-port', '0', '--http-port', '0', '--operations-port', '0'],
  ]);
  expect(exitCode).toBe(0);
});

test('doctor reads the access file and the channel definitions of a local cluster', async () => {
  writeFileSync(join(clusterDir.directory, 'http-access.json'), '{"isuers":[]}');
  writeFileSync(join(folder, 'audit.yaml'), 'channel: audit\nmembers: [orderer7]\n');
  const { out } = await cairn(['doctor', '--json', '--dir', clusterDir.directory]);
  const findings: Finding[] = JSON.parse(out).findings;
  const problems = findings.filter(({ state }) => state === 'problem').map((it) => it.message);
  expect(problems).toContainEqual(expect.stringContaining('http-access.json'));
  expect(problems).toContainEqual(expect.stringContaining('"orderer7" is not an orderer'));
});

test('doctor checks the local files if --server spells the local address differently', async () => {
  writeFileSync(join(clusterDir.directory, 'http-access.json'), '{"isuers":[]}');
  const { host } = new URL(readClusterFile(clusterDir)!.nats);
  const { out } = await cairn(['doctor', '--dir', clusterDir.directory, '--server', host]);
  expect(out).toContain('http-access.json');
});

function obstaclesWith(shell: NodeJS.ProcessEnv): string {
  const { configFile, environment, unit } = setupOfFile(clusterDir.ordererFile('orderer1'), shell);
  return examineStartup(loadOrdererConfig(configFile, environment), unit)
    .map(({ message }) => message)
    .join('\n');
}

test.each([
  [{}, /^$/],
  [{ CAIRN_HTTP_ACCESS_LOG_FILE: 'new/access.log' }, /^$/],
  [{ CAIRN_HTTP_ACCESS_LOG_FILE: '/dev/stderr' }, /^$/],
  [{ CAIRN_HTTP_ACCESS_LOG_FILE: '../keys' }, /"http.accessLog.file"\): it is a directory/],
  [{ CAIRN_LOG_FILE: '../cluster.json/log' }, /cluster.json is not a directory/],
  [{ CAIRN_HTTP_PORT: '8080', CAIRN_OPERATIONS_PORT: '8080' }, /are both 8080/],
])('the settings %j are rated %s', (variables, expected) => {
  expect(obstaclesWith(variables)).toMatch(expected);
});

describe('under the supplied systemd unit', () => {
  const unitFile = new URL('../../../../deploy/systemd/cairn@.service', import.meta.url);
  const accessLog = 'Environment=CAIRN_HTTP_ACCESS_LOG_FILE';

  function obstaclesUnder(override: string): string {
    const unit = `${readFileSync(unitFile, 'utf8')}\n[Service]\n${override}\n`;
    writeFileSync(join(folder, 'unit'), unit.replaceAll('/etc/cairn', clusterDir.directory));
    writeFileSync(join(folder, 'systemctl'), `#!/bin/sh\ncat '${folder}/unit'\n`, { mode: 0o755 });
    return obstaclesWith({ PATH: `${folder}:${process.env.PATH}` });
  }

  test.each([
    ['', /^$/],
    [`${accessLog}=/var/log/cairn/access.log`, /^$/],
    [`${accessLog}=/var/log/cairn2/access.log`, /makes its directory read-only/],
    [`${accessLog}=/etc/cairn/access.log\nPrivateTmp=no`, /makes its directory read-only/],
    [`${accessLog}=/etc/cairn/access.log\nPrivateTmp=no\nReadWritePaths=-/etc/cairn`, /^$/],
    [`${accessLog}=/home/access.log`, /hides its directory/],
    ['Environment=CAIRN_HTTP_USERS_FILE=/etc/cairn/keys/client.nk', /hides its directory/],
  ])('the override %j is rated %s', (override, expected) => {
    expect(obstaclesUnder(`User=\n${override}`)).toMatch(expected);
  });
});
