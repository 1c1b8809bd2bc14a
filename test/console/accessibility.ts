/** Runs axe-core on a page, in the light and the dark color scheme. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Page } from 'playwright-core';

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

interface AxeResults {
  readonly violations: readonly { id: string; nodes: readonly { html: string }[] }[];
}

export async function violationsIn(page: Page): Promise<string[]> {
  // Unlike a script element, an evaluated script is not subject to the Content Security Policy.
  await page.evaluate(axe);
  const light = await page.evaluate<AxeResults>('axe.run({ preload: false })');
  await page.emulateMedia({ colorScheme: 'dark' });
  const dark = await page.evaluate<AxeResults>(
    "axe.run({ preload: false, runOnly: ['cat.color'] })",
  );
  await page.emulateMedia({ colorScheme: 'light' });
  return [...light.violations, ...dark.violations].map(
    ({ id, nodes }) => `${id}: ${nodes[0]?.html}`,
  );
}
