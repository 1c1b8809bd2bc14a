/** Checks the details on which the recipes for nginx, nsc and curl depend. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { listFiles } from './checkout.ts';
import { manualPages } from './manual-pages.ts';

test('an nginx recipe forwards the port, which the gateway compares with Origin', () => {
  const recipes = manualPages()
    .flatMap((page) => page.match(/```nginx\n[^`]*/g) ?? [])
    .filter((recipe) => recipe.includes('proxy_pass'));
  expect(recipes.filter((recipe) => !/proxy_set_header Host \$http_host;/.test(recipe))).toEqual(
    [],
  );
});

test('advice on renewal sets an expiry first, because an export keeps the old expiry', () => {
  const texts = [...manualPages(), readFileSync('packages/cli/src/doctor/nats.ts', 'utf8')];
  for (const text of texts.filter((each) => each.includes('nsc generate creds'))) {
    expect(text).toMatch(/nsc (add user |edit user [^\n]*--expiry).*nsc generate creds/s);
  }
});

test('no example submits with curl --data or -d, which remove the line breaks of a file', () => {
  const shown = listFiles().filter((path) => /\.md$|^packages\/.*\/src\/.*\.tsx?$/.test(path));
  const submissions = shown
    .flatMap((path) => readFileSync(path, 'utf8').match(/\bcurl (.*\\\n)*.*/g) ?? [])
    .filter((command) => command.includes('/v1/channels'));
  expect(submissions.join('\n')).toContain('--data-binary');
  expect(submissions.filter((command) => / (-[a-zA-Z]*d|--data)[ =]/.test(command))).toEqual([]);
});
