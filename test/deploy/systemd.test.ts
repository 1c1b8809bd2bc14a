import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { manualPages } from '../docs/manual-pages.ts';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { findNatsServer } from '../support/nats-server.ts';

const folder = join(checkout, 'deploy', 'systemd');
const unitFile = join(folder, 'cairn@.service');
const units = [unitFile, join(folder, 'nats-server.service')];
const unit = readFileSync(unitFile, 'utf8');

let directory: GuardedDirectory;
beforeAll(() => {
  directory = makeGuardedDirectory('cairn-systemd-');
});
afterAll(() => directory?.remove());

/** Returns every value of a key, in order. */
const valuesOf = (key: string): string[] =>
  [...unit.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map(([, value = '']) => value);

test.each(units)(
  '%s requires systemd 251, which introduced the specifier for the credentials directory',
  (file) => {
    expect(readFileSync(file, 'utf8').match(/systemd \d+/g)).toEqual(['systemd 251']);
  },
);

test('the manual requires the same version of systemd as the units', () => {
  const versions = manualPages().flatMap((page) => page.match(/systemd \d+/g) ?? []);
  expect(new Set(versions)).toEqual(new Set(['systemd 251']));
});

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

test('the NATS unit reloads its server on a system without the kill program', () => {
  const [, reload] = /^ExecReload=(.*)$/m.exec(readFileSync(units[1]!, 'utf8'))!;
  const script = `trap 'echo reloaded' HUP; export MAINPID=$$; ${reload}; :`;
  const options = { encoding: 'utf8', env: { PATH: directory.path } } as const;
  expect(spawnSync('/bin/sh', ['-c', script], options).stdout).toBe('reloaded\n');
});
