/**
 * Replaces Biome's check for undeclared imports in the packages' tests. That check cannot exempt
 * the harness, and declaring the harness would make the build cyclic.
 */
import { expect, test } from 'vitest';
import { packageFolders } from '../docs/checkout.ts';
import { specifiersIn } from './imports.ts';
import { packageNames } from './layers.ts';
import { sources, textOf } from './sources.ts';

test.each(packageNames)('%s declares what its tests import, except the harness', (name) => {
  const folder = packageFolders.get(name);
  const { dependencies, devDependencies } = JSON.parse(textOf(`${folder}/package.json`));
  const declared = Object.keys({ ...dependencies, ...devDependencies });
  const known = [...declared, '.', '..', `@cairn/${name}`, '@cairn/test'];
  // The ledger's forgery test needs fast signatures, and the platform depends on the ledger.
  if (name === 'ledger') known.push('@cairn/platform');
  const undeclared = sources
    .filter(({ path }) => path.startsWith(`${folder}/test/`))
    .flatMap(specifiersIn)
    .filter((each) => !/^node:/.test(each) && !known.some((it) => `${each}/`.startsWith(`${it}/`)));
  expect(undeclared).toEqual([]);
});
