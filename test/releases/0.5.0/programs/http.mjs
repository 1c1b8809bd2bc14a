// A batch over REST, in which each transaction has its own outcome.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';

const [{ http }] = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8')).orderers;
const channel = `${http}/v1/channels/mychannel`;
const json = async (url, options) => (await fetch(url, options)).json();

const submit = (...transactions) =>
  json(`${channel}/batches`, { method: 'POST', body: JSON.stringify({ transactions }) });
const [id, other] = [randomUUID(), randomUUID()];
assert.equal((await submit({ id, text: 'pay 5' })).outcomes[0].id, id);
const { outcomes } = await submit({ id, text: 'pay 6' }, { id: other, payload: btoa('pay 7') });
assert.deepEqual([outcomes[0].status, outcomes[0].error.code], [409, 'ID_CONFLICT']);
const { block } = await json(`${channel}/blocks/${outcomes[1].block}`);
assert.equal(atob(block.transactions[outcomes[1].index].payload), 'pay 7');
