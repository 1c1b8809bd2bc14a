/** Checks the details on which the recipes for nginx, nsc and curl depend. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { listFiles } from './checkout.ts';

test('the nginx recipe forwards the port, which the gateway compares with Origin', () => {
  const page = readFileSync('docs/operations/operate.md', 'utf8');
  expect(page).toContain('proxy_set_header Host $http_host;');
});

test('the advice on renewal sets an expiry first, because an export keeps the old expiry', () => {
  for (const path of ['docs/operations/alerts.md', 'packages/cli/src/doctor/nats.ts']) {
    expect(readFileSync(path, 'utf8')).toMatch(/nsc edit user .*--expiry.*\n?.*nsc generate creds/);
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
