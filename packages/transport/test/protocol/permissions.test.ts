import { expect, test } from 'vitest';
import { explainDeniedRequest } from '../../src/protocol/permissions.ts';
import { subjectsOf } from '../../src/protocol/subjects.ts';

test("a NATS permission error is explained in Cairn's terms", () => {
  const own = subjectsOf('cairn', 'support');
  expect(explainDeniedRequest(own.batch('payments'))).toMatch(
    /^The user support may not submit to payments \(/,
  );
  expect(explainDeniedRequest(own.submitTo('payments', 'orderer1'))).toMatch(
    /^The user support may not submit/,
  );
  expect(explainDeniedRequest(own.fetch('payments'))).toMatch(
    /^The user support may not read payments/,
  );
  expect(explainDeniedRequest(subjectsOf().submit('payments'))).toMatch(
    /^This login may not submit/,
  );
  expect(explainDeniedRequest(own.configure('payments'))).toContain(
    'requires an administrator login',
  );
  expect(explainDeniedRequest(own.admin('orderer1', 'backup'))).toContain(
    'requires an administrator login',
  );
});
