/** Prepares and renders the Kubernetes overlays as the deployment guide describes. */
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import { cairnHere } from '../../support/command.ts';
import { kubectl } from '../../support/programs.ts';
import { type Manifest, manifestsIn } from './manifests.ts';

/** Each overlay, with its number of orderers. */
export const overlays = [
  ['development', 3],
  ['production', 5],
] as const;

/** Copies the deployment files to `root`, generates the keys, and returns the overlay's path. */
export async function prepareOverlay(
  root: string,
  overlay: string,
  count: number,
): Promise<string> {
  for (const folder of ['deploy', 'grafana']) {
    const filter = (path: string): boolean => !/node_modules|dist|[\\/]cluster$/.test(path);
    cpSync(join(checkout, folder), join(root, folder), { recursive: true, filter });
  }
  const place = join(root, 'deploy', 'kubernetes', 'overlays', overlay);
  const channels = join(checkout, 'channels');
  const words = ['init', '--dir', join(place, 'cluster'), '--orderers', `${count}`];
  expect((await cairnHere([...words, '--channels-dir', channels])).exitCode).toBe(0);
  return place;
}

/** Uncomments the lines of components in an overlay. */
export function enableComponents(overlay: string, ...names: string[]): void {
  const file = join(overlay, 'kustomization.yaml');
  const lines = new RegExp(`# (?=- \\S+/components/(${names.join('|')})$)`, 'gm');
  writeFileSync(file, readFileSync(file, 'utf8').replace(lines, ''));
}

/** Renders a directory that has a `kustomization.yaml`. This needs no Kubernetes cluster. */
export function kustomize(directory: string): Manifest[] {
  const options = { encoding: 'utf8', timeout: 60_000, maxBuffer: 2 ** 24 } as const;
  return manifestsIn(execFileSync(kubectl, ['kustomize', directory], options));
}
