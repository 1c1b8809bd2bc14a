import { expect, test } from 'vitest';
import { deniedRequest } from '../../src/protocol/permissions.ts';
import { subjectsOf } from '../../src/protocol/subjects.ts';

test("a NATS permission error is explained in Cairn's terms", () => {
  const own = subjectsOf('cairn', 'support');
  expect(deniedRequest(own.batch('payments'))).toMatch(
    /^The user support may not submit to payments \(/,
  );
  expect(deniedRequest(own.submitTo('payments', 'orderer1'))).toMatch(
    /^The user support may not submit/,
  );
  expect(deniedRequest(own.fetch('payments'))).toMatch(/^The user support may not read payments/);
  expect(deniedRequest(subjectsOf().submit('payments'))).toMatch(/^This login may not submit/);
  expect(deniedRequest(own.configure('payments'))).toContain('requires an administrator login');
  expect(deniedRequest(own.admin('orderer1', 'backup'))).toContain(
    'requires an administrator login',
  );
});
