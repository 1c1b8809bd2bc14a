/** Prepares the Kubernetes overlays as the deployment guide describes. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import { cairnHere } from '../../support/command.ts';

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
