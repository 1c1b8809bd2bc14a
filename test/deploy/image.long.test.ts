/**
 * Builds the image, and follows the manual on clusters that run from it. The clusters share this file
 * so that the image is built only once.
 *
 * To keep the images between runs, set TEST_IMAGE to a directory. Empty it to build them again.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { hasProgram } from '../support/programs.ts';
import { testCompose } from './image/compose.ts';
import { testKubernetes } from './image/kubernetes.ts';
import { STEP_TIMEOUT_MS } from './image/procedures.ts';
import { canStartEngine } from './support/engine.ts';
import { whyNoMachines } from './support/machines.ts';

const BUILD_TIMEOUT_MS = 1_800_000;

function findBuilder(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return null;
  if (spawnSync('unshare', ['--mount', 'true']).status !== 0) return null;
  const hasMicromamba = spawnSync('micromamba', ['--version']).status === 0;
  if (hasProgram('buildah') && hasProgram('debootstrap') && hasMicromamba) return 'buildah';
  return spawnSync('docker', ['info']).status === 0 ? 'docker' : null;
}

const builder = findBuilder();

describe.runIf(builder !== null)('the image', { timeout: STEP_TIMEOUT_MS }, () => {
  let directory = process.env.TEST_IMAGE ?? '';

  /** Returns the archive of the image `cairn:TAG`. The tag is "checkout" or a commit. */
  async function build(tag: string): Promise<string> {
    const archive = join(directory, `${tag}.tar`);
    if (existsSync(archive)) return archive;
    const script = join(checkout, 'test', 'deploy', 'support', 'build-image.sh');
    // The namespace keeps an interrupted build from leaving mounts behind.
    await promisify(execFile)('unshare', ['--mount', script, builder!, directory, tag]);
    return archive;
  }

  let removeImages = async (): Promise<void> => {};
  beforeAll(async () => {
    if (directory === '') {
      ({ path: directory, remove: removeImages } = makeGuardedDirectory('cairn-image-'));
    }
    await build('checkout');
  }, BUILD_TIMEOUT_MS);
  afterAll(() => removeImages(), STEP_TIMEOUT_MS);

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

  describe.runIf(canStartEngine())('on Compose', () => testCompose(build));

  describe.runIf(whyNoMachines() === null && hasProgram('kubectl'))('on Kubernetes', () =>
    testKubernetes(() => directory),
  );
});
