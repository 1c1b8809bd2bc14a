/**
 * Builds the images for the tests, once per run.
 *
 * To keep the images between runs, set TEST_IMAGE to a directory. Empty it to build them again.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { checkout } from '../../docs/checkout.ts';
import { hasProgram } from '../../support/programs.ts';
import { buildOnce } from '../support/build-once.ts';

function findBuilder(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return null;
  if (spawnSync('unshare', ['--mount', 'true']).status !== 0) return null;
  const hasMicromamba = spawnSync('micromamba', ['--version']).status === 0;
  if (hasProgram('buildah') && hasProgram('debootstrap') && hasMicromamba) return 'buildah';
  return spawnSync('docker', ['info']).status === 0 ? 'docker' : null;
}

const builder = findBuilder();

export const canBuildImage = builder !== null;

async function build(directory: string, tag: string): Promise<void> {
  if (existsSync(join(directory, `${tag}.tar`))) return;
  const script = join(checkout, 'test', 'deploy', 'support', 'build-image.sh');
  // The namespace keeps an interrupted build from leaving mounts behind.
  await promisify(execFile)('unshare', ['--mount', script, builder!, directory, tag]);
}

/** Builds this checkout's image, and returns the directory that build-image.sh has filled. */
export async function imageDirectory(): Promise<string> {
  const { TEST_IMAGE: kept } = process.env;
  const shared = await buildOnce('image', (directory) => build(kept ?? directory, 'checkout'));
  return kept ?? shared;
}

/** Returns the archive of the image `cairn:TAG`. The tag is "checkout" or a commit. */
export async function imageArchive(tag: string): Promise<string> {
  // All images use the base image in this directory.
  const directory = await imageDirectory();
  await buildOnce(`image-${tag}`, () => build(directory, tag));
  return join(directory, `${tag}.tar`);
}
