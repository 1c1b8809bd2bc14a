/** Checks the text of the Dockerfile. image.long.test.ts builds it. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout, packageFolders } from '../docs/checkout.ts';

const dockerfile = readFileSync(join(checkout, 'Dockerfile'), 'utf8');

test('pins one base image to an exact version', () => {
  expect(dockerfile).toMatch(/^ARG NODE_IMAGE=node:\d+\.\d+\.\d+-\w+-slim$/m);
  expect(dockerfile).not.toMatch(/^FROM (?!\$\{NODE_IMAGE\}|manifests )/m);
});

test('copies the manifest of every package', () => {
  const copied = dockerfile.match(/(?<=^COPY )packages\/[\w/]+(?=\/package\.json )/gm);
  expect(copied?.toSorted()).toEqual([...packageFolders.values()].sort());
});

test("disables Turborepo's telemetry", () => {
  expect(dockerfile.match(/\S+(?= \S*turbo run)/g)).toEqual(['TURBO_TELEMETRY_DISABLED=1']);
});
