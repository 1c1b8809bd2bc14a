// A unit test that creates a tenant's channel, and loses a receipt.
import assert from 'node:assert/strict';
import { startTestLedger } from '@cairn/testing';

const ledger = await startTestLedger();
const members = ['orderer1', 'orderer2', 'orderer3'];
const { channelId, genesis } = await ledger.client.createChannel('tenant-acme', { members });
const trail = ledger.client.channel('tenant-acme', { genesis });
ledger.injectUnknownOutcome({ committed: true });
const receipt = await trail.submit('login', { id: 'event-1', untilCommitted: true });
assert.equal(receipt.channelId, channelId);
assert.equal((await trail.lookup('event-1')).block, receipt.block);
await ledger.close();
