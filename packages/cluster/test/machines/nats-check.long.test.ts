import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { findNatsServer } from '@cairn/test/support/nats-server';
import { describe, expect, test } from 'vitest';
import type { ClusterDirectory } from '../../src/directory/paths.ts';
import { filesOf } from '../../src/machines/layout.ts';
import { parseNatsComplaint, testNatsCommands } from '../../src/machines/nats-check.ts';
import type { Package } from '../../src/machines/package.ts';
import { target, useDeploymentDirectory } from '../support/deployment-directory.ts';

const copyDirectory = useDeploymentDirectory();
const supplied = ['nats/nats-server.conf', 'nats/nats-tls.conf'].map((name) => [
  name,
  readFileSync(new URL(`../../../../deploy/${name}`, import.meta.url), 'utf8'),
]);
const release: Package = { path: '', version: '', prefix: '', files: Object.fromEntries(supplied) };

/** `dropInFile` is the environment file of a drop-in, which a stand-in for `systemctl` reports. */
function complaintAbout(clusterDir: ClusterDirectory, dropInFile = ''): string | null {
  const root = join(temporaryFolder(), 'copy');
  const commands = testNatsCommands(target, filesOf(clusterDir, target, release, 'other'), root);
  const output = execFileSync('sh', ['-eu'], {
    input: `systemctl() { case $* in *EnvironmentFiles*) echo '${dropInFile}' ;; esac; }\n${commands}`,
    env: { PATH: `${dirname(findNatsServer())}:${process.env.PATH}` },
    stdio: 'pipe',
  });
  expect(existsSync(root)).toBe(false);
  return parseNatsComplaint(`${output}`, root);
}

// The commands are for the machines, which run Linux.
describe.skipIf(process.platform !== 'linux')("the machine's NATS server", () => {
  test('accepts a new deployment, whose certificate does not exist yet', () => {
    expect(complaintAbout(copyDirectory())).toBeNull();
  });

  test('names the line of an included file', () => {
    const clusterDir = copyDirectory();
    writeFileSync(clusterDir.natsUsers, '\n<<<<<<< HEAD\n');
    expect(complaintAbout(clusterDir)).toMatch(/^\/etc\/cairn\/nats\/users\.conf:2:/);
  });

  test('reads the new variables', () => {
    const clusterDir = copyDirectory();
    appendFileSync(clusterDir.sharedEnvironment, 'NATS_ROUTES=[nats://a.invalid:62x2]\n');
    expect(complaintAbout(clusterDir)).toContain('62x2');
  });

  test.each(['100', '"100"', "'100'"])("reads %s in a drop-in's file as systemd does", (value) => {
    const clusterDir = copyDirectory();
    const dropInFile = join(clusterDir.directory, 'site');
    writeFileSync(dropInFile, `SUBSCRIPTIONS=${value}\n`);
    appendFileSync(clusterDir.natsUsers, '\nmax_subscriptions: $SUBSCRIPTIONS\n');
    expect(complaintAbout(clusterDir, dropInFile)).toBeNull();
  });

  test('finds a file by its absolute path before that file is deployed', () => {
    const clusterDir = copyDirectory();
    appendFileSync(clusterDir.sharedEnvironment, 'NATS_CA_FILE=/etc/cairn/tls/ca.pem\n');
    expect(complaintAbout(clusterDir)).toBeNull();
    writeFileSync(clusterDir.authority, 'damaged');
    expect(complaintAbout(clusterDir)).toContain('root ca');
  });
});
