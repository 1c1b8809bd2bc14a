/** The text of the manual, for checks that must not depend on which page holds a fact. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout, listFiles } from './checkout.ts';

export const manualPages = (): string[] =>
  listFiles()
    .filter((path) => /^docs\/.*\.md$/.test(path))
    .map((path) => readFileSync(join(checkout, path), 'utf8'));
