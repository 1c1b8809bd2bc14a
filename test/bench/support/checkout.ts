/** Locates the programs of a built checkout, so that a benchmark can measure any release. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Client } from '@cairn/client';
import { type TextFlag, UsageError } from '../options.ts';

const LIBRARY = 'packages/client/dist/index.js';

export const thisCheckout = fileURLToPath(new URL('../../../..', import.meta.url));

export const otherCheckout = {
  value: '',
  meaning: 'another built checkout of Cairn, measured in the same rounds',
} as const satisfies TextFlag;

export interface Checkout {
  readonly path: string;
  readonly isOther: boolean;
}

/** Returns this checkout, and then the one that `--against` specifies, if any. */
export function checkoutsOf(against: string): Checkout[] {
  const own = { path: thisCheckout, isOther: false };
  if (against === '') return [own];
  if (existsSync(join(against, LIBRARY))) return [own, { path: resolve(against), isOther: true }];
  throw new UsageError(`${against} is not a built checkout. Run "npm ci" there first.`);
}

export const cliOf = (checkout: string): string => join(checkout, 'packages/cli/bin/cairn.js');

/** Connects with the client library of a checkout. */
export async function connectWith(checkout: string, url: string, user?: string): Promise<Client> {
  const entry = pathToFileURL(join(checkout, LIBRARY));
  const library: typeof import('@cairn/client') = await import(entry.href);
  return library.connect({ servers: url, ...(user && { user }) });
}
