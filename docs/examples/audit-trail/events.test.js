import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestLedger } from '@cairn/testing';
import { record } from './events.js';

const event = { id: 'event-1', time: '2026-12-01T09:00Z', actor: 'user-7', action: 'login' };

test('an event is recorded once, even if its receipt is lost', async (t) => {
  const ledger = await startTestLedger();
  t.after(() => ledger.close());
  ledger.injectUnknownOutcome({ committed: true });
  await assert.rejects(record(ledger.channel, event), { code: 'OUTCOME_UNKNOWN' });
  assert.equal((await record(ledger.channel, event)).duplicate, true);
  const changed = { ...event, action: 'logout' };
  await assert.rejects(record(ledger.channel, changed), { code: 'ID_CONFLICT' });
});

test('an error reports the cause of an outage, and the event can be recorded afterwards', async (t) => {
  const ledger = await startTestLedger();
  t.after(() => ledger.close());
  ledger.startOutage({ cause: 'DISCONNECTED' });
  const error = await record(ledger.channel, event, { timeoutMs: 200 }).catch((error) => error);
  assert.deepEqual([error.code, error.cause.code], ['OUTCOME_UNKNOWN', 'DISCONNECTED']);
  ledger.endOutage();
  assert.equal((await record(ledger.channel, event)).id, 'event-1');
});
