/** Builds the image, and follows the manual on a cluster that runs from it with Compose. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { canBuildImage, imageDirectory } from './image/build.ts';
import { testCompose } from './image/compose.ts';
import { STEP_TIMEOUT_MS } from './image/procedures.ts';
import { canStartEngine } from './support/engine.ts';

describe.runIf(canBuildImage)('the image', { timeout: STEP_TIMEOUT_MS }, () => {
  let directory: string;
  beforeAll(async () => {
    directory = await imageDirectory();
  }, STEP_TIMEOUT_MS);

  test('has an unprivileged user, its ports and a health check', () => {
    expect(JSON.parse(readFileSync(join(directory, 'config.json'), 'utf8'))).toMatchObject({
      User: '1000:1000',
      ExposedPorts: { '8080/tcp': {}, '9100/tcp': {} },
      Healthcheck: { Test: ['CMD', 'node', '/opt/cairn/health.js'] },
    });
  });

  test('contains no sources, tests or build tools', () => {
    const wanted = ['packages/orderer/dist/index.js', 'channels/mychannel.yaml', 'health.js'];
    const sources = ['packages/orderer/src', 'packages/orderer/test'];
    const all = [...wanted, ...sources, 'node_modules/typescript', 'node_modules/vitest'];
    const found = all.filter((path) => existsSync(join(directory, 'root/opt/cairn', path)));
    expect(found).toEqual(wanted);
  });

  describe.runIf(canStartEngine())('on Compose', testCompose);
});
