/** Checks the details on which the recipes for nginx and nsc depend. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

test('the nginx recipe forwards the port, which the gateway compares with Origin', () => {
  const page = readFileSync('docs/operations/operate.md', 'utf8');
  expect(page).toContain('proxy_set_header Host $http_host;');
});

test('the advice on renewal sets an expiry first, because an export keeps the old expiry', () => {
  for (const path of ['docs/operations/alerts.md', 'packages/cli/src/doctor/nats.ts']) {
    expect(readFileSync(path, 'utf8')).toMatch(/nsc edit user .*--expiry.*\n?.*nsc generate creds/);
  }
});
