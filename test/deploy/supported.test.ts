/**
 * Checks the versions that deployments pin against the table of support dates that a release uses.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';

const folder = join(checkout, 'tools', 'release');
const table = JSON.parse(readFileSync(join(folder, 'supported.json'), 'utf8')) as {
  readonly checked: string;
  readonly programs: readonly {
    readonly name: string;
    readonly pins: readonly { file: string }[];
  }[];
};

function lookOn(today: string) {
  const words = [join(folder, 'supported.js'), '--today', today];
  const { status, stdout } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  return { status, stdout };
}

test('all pinned versions match the table, and were supported on the day the table was checked', () => {
  expect(lookOn(table.checked)).toEqual({ status: 0, stdout: '' });
});

test('an unsupported program blocks a release, and is reported with its source and pinned versions', () => {
  const { status, stdout } = lookOn('2099-01-01');
  expect(status).toBe(1);
  const lines = stdout.trim().split('\n');
  expect(lines).toHaveLength(table.programs.length);
  for (const [at, { name, pins }] of table.programs.entries()) {
    expect(lines[at]).toMatch(new RegExp(`^${name} .* has had no security fixes since .*https://`));
    for (const { file } of pins) expect(lines[at]).toContain(file);
  }
  const release = readFileSync(join(folder, 'release.js'), 'utf8');
  expect(release).toContain('unsupported(today)');
});

test('every image of a deployment has a row', () => {
  const files = ['deploy/compose/compose.yaml', 'deploy/kubernetes/base/nats.yaml'];
  const images = files.flatMap((file) => {
    const text = readFileSync(join(checkout, file), 'utf8');
    return [...text.matchAll(/^\s*(?:- )?(image: (?!cairn:)\S+?:v?)\d/gm)].map(
      ([, image]) => image,
    );
  });
  expect(images.length).toBeGreaterThan(3);
  const text = readFileSync(join(folder, 'supported.json'), 'utf8');
  expect(images.filter((image) => !text.includes(`"before": "${image}"`))).toEqual([]);
});
