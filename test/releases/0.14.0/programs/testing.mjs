// A unit test of how an application reports each kind of outage, and resumes after it.
import assert from 'node:assert/strict';
import { startTestLedger } from '@cairn/testing';

const ledger = await startTestLedger();
const { channel } = ledger;
await channel.submit('login');

for (const cause of ['DISCONNECTED', 'NO_ANSWER', 'NOT_AUTHENTICATED']) {
  const id = `event-${cause}`;
  ledger.startOutage({ cause });
  const error = await channel.submit('export', { id, timeoutMs: 200 }).catch((e) => e);
  assert.deepEqual([error.code, error.refusal.error.cause], ['OUTCOME_UNKNOWN', cause]);
  const receipt = channel.submit('export', { id, untilCommitted: true });
  ledger.endOutage();
  assert.equal((await receipt).id, id);
}
await ledger.close();
