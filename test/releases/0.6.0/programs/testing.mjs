// An application's unit test with the in-process ledger.
import assert from 'node:assert/strict';
import { startTestLedger } from '@cairn/testing';

const ledger = await startTestLedger({ channels: ['payments'] });
const pay = (channel) => channel.submit('pay 5', { id: 'payment-17' });
ledger.injectUnknownOutcome({ committed: true });
await assert.rejects(pay(ledger.channel), { code: 'OUTCOME_UNKNOWN' });
const other = await ledger.connect();
assert.equal((await pay(other.channel('payments', { genesis: ledger.genesis }))).duplicate, true);
await ledger.close();
