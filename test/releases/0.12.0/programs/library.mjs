// Calls and streams that wait out an outage.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const genesis = readFileSync('.cairn/channels/mychannel.genesis');
const channel = client.channel('mychannel', { genesis });

const id = randomUUID();
const receipt = await channel.submit('login', { id, untilCommitted: true });
assert.equal((await channel.submit('login', { id, untilCommitted: true })).duplicate, true);
const conflicting = channel.submit('logout', { id, untilCommitted: true });
await assert.rejects(conflicting, { code: 'ID_CONFLICT' });

const transfer = ['debit', 'credit'].map((payload) => ({ id: `${id}-${payload}`, payload }));
const [debit, credit] = await channel.submitAtomic(transfer, { untilCommitted: true });
assert(debit.block > receipt.block);
assert.equal(credit.block, debit.block);

const seen = [];
const groups = channel.followTransactions({ from: 'oldest', waitForOrderers: true });
for await (const { transactions } of groups) {
  seen.push(...transactions.map((each) => each.id).filter((each) => each.startsWith(id)));
  if (seen.includes(credit.id)) break;
}
assert.deepEqual(seen, [id, debit.id, credit.id]);
await client.close();
