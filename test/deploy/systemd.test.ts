import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { findNatsServer } from '../support/nats-server.ts';

const folder = join(checkout, 'deploy', 'systemd');
const unitFile = join(folder, 'cairn@.service');
const units = [unitFile, join(folder, 'nats-server.service')];
const unit = readFileSync(unitFile, 'utf8');
const hasSystemd = spawnSync('systemd-analyze', ['--version'], { timeout: 30_000 }).status === 0;

let directory: GuardedDirectory;
beforeAll(() => {
  directory = makeGuardedDirectory('cairn-systemd-');
});
afterAll(() => directory?.remove());

function analyze(...parameters: string[]) {
  const settings = { encoding: 'utf8' as const };
  const { status, stdout, stderr } = spawnSync('systemd-analyze', parameters, settings);
  return { status, output: stdout + stderr };
}

/** Returns every value of a key, in order. */
const valuesOf = (key: string): string[] =>
  [...unit.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map(([, value = '']) => value);

describe.skipIf(!hasSystemd)('a unit', () => {
  test.each(units)('is accepted by systemd without warnings: %s', (file) => {
    expect(analyze('verify', file)).toEqual({ status: 0, output: '' });
  });

  test('with an unknown directive is reported by systemd, which shows that the check works', () => {
    const changed = join(directory.path, 'cairn@.service');
    writeFileSync(changed, unit.replace('NoNewPrivileges', 'NoMorePrivileges'));
    expect(analyze('verify', changed).output).toMatch(/Unknown key .*NoMorePrivileges/);
  });

  test.each(units)('is sandboxed: systemd rates the exposure of %s below 2 of 10', (file) => {
    const { status, output } = analyze('security', '--offline=true', '--threshold=20', file);
    expect(status, output).toBe(0);
  });

  test('runs as a user that sysusers.conf creates', () => {
    const users = join(folder, 'sysusers.conf');
    const made = spawnSync('systemd-sysusers', ['--dry-run', users], {
      encoding: 'utf8',
      timeout: 30_000,
    });
    expect(made.status, made.stderr).toBe(0);
    expect(readFileSync(users, 'utf8')).toMatch(new RegExp(`^u ${valuesOf('User')[0]} `, 'm'));
  });
});

test.each([...units, join(checkout, 'docs', 'operations', 'deploy.md')])(
  '%s requires systemd 251, which introduced the specifier for the credentials directory',
  (file) => {
    expect(readFileSync(file, 'utf8').match(/systemd \d+/g)).toEqual(['systemd 251']);
  },
);

test('the NATS server reads its certificates and key from one consistent snapshot', () => {
  const text = readFileSync(join(folder, 'nats-server.service'), 'utf8');
  const files = [...text.matchAll(/^Environment=NATS_(?:CA|CERT|KEY)_FILE=(.*)$/gm)];
  const paths = files.map(([, path]) => path);
  expect(paths).toEqual(['%d/ca.pem', '%d/nats.pem', '%d/nats.key']);
  for (const path of paths)
    expect(text).toMatch(`LoadCredential=${path?.slice(3)}:/etc/cairn/tls/`);
});

describe('a NATS server treats its host name as a string', () => {
  const text = readFileSync(join(folder, 'nats-server.service'), 'utf8');
  const settingOf = (variable: string, host: string): string =>
    new RegExp(`^Environment=${variable}=(.*)$`, 'm')
      .exec(text)![1]!
      .replaceAll('\\x27', "'")
      .replace('%H', host);

  test.each(['101', '1e3', '7k', '0x10', '1.5', 'true', 'null', 'Node-A.example', 'orderer1'])(
    '%s',
    (host) => {
      const file = join(directory.path, 'names.conf');
      writeFileSync(file, 'server_name: $NATS_NAME\nclient_advertise: $NATS_ADDRESS\n');
      const names = ['NATS_NAME', 'NATS_ADDRESS'].map((name) => [name, settingOf(name, host)]);
      const env = { ...process.env, ...Object.fromEntries(names) };
      const { stderr } = spawnSync(findNatsServer(), ['-t', '-c', file], { encoding: 'utf8', env });
      expect(stderr).toContain('is valid');
    },
  );
});

test('the unit starts an orderer with the files that init creates', async () => {
  const etc = join(directory.path, 'etc');
  const credentials = join(directory.path, 'credentials');
  mkdirSync(credentials);
  const made = await cairnHere(['init', '--dir', etc, '--orderers', '3']);
  expect(made.exitCode).toBe(0);
  const here = (text: string): string =>
    text.replaceAll('%i', 'orderer2').replaceAll('%d', credentials).replaceAll('/etc/cairn', etc);
  for (const [name = '', path = ''] of valuesOf('LoadCredential').map((each) =>
    here(each).split(':'),
  )) {
    copyFileSync(path, join(credentials, name));
  }
  const environment = Object.fromEntries(
    valuesOf('Environment').map((each) => here(each).split('=')),
  );
  const [start = ''] = valuesOf('ExecStart').map(here);
  expect(start).toContain('/opt/cairn/packages/cli/bin/cairn.js orderer --config ');
  const config = loadOrdererConfig(start.split(' ').at(-1)!, environment);
  expect(config).toMatchObject({
    name: 'orderer2',
    directory: '/var/lib/cairn/orderer2',
    http: { port: 8080 },
    operations: { port: 9100 },
  });
  expect(config.log.file).toBeUndefined();
  expect(config.keys.signingSeedFile).toBe(join(credentials, 'signing.nk'));
});
