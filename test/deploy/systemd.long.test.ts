/** Validates the units with systemd's own tools. */

import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { hasProgram } from '../support/programs.ts';

const folder = join(checkout, 'deploy', 'systemd');
const unitFile = join(folder, 'cairn@.service');
const units = [unitFile, join(folder, 'nats-server.service')];
const unit = readFileSync(unitFile, 'utf8');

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

describe.skipIf(!hasProgram('systemd'))('a unit', () => {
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
    expect(readFileSync(users, 'utf8')).toMatch(
      new RegExp(`^u ${/^User=(.*)$/m.exec(unit)![1]} `, 'm'),
    );
  });
});
