// The command in a script, which reads its JSON.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';

function cairn(...words) {
  const { status, stdout } = spawnSync('cairn', [...words, '--json'], { encoding: 'utf8' });
  const lines = stdout.trim().split('\n');
  return { status, lines, value: JSON.parse(lines[0]) };
}

const id = `order-${randomUUID()}`;
const { status, value: receipt, lines } = cairn('submit', '-c', 'mychannel', '--id', id, 'pay 5');
assert.deepEqual([status, receipt.id, receipt.duplicate], [0, id, false]);
const refused = cairn('submit', '-c', 'mychannel', '--id', id, 'pay 6');
assert.deepEqual([refused.status, refused.value.error.code], [1, 'ID_CONFLICT']);
writeFileSync('receipt.json', lines[0]);
assert.equal(cairn('verify', '--receipt', 'receipt.json').status, 0);

const { value: fetched } = cairn('fetch', `${receipt.block}`, '-c', 'mychannel');
assert.equal(fetched.block.hash, receipt.blockHash);
assert.equal(fetched.block.transactions[receipt.index].id, id);
const followed = cairn('follow', '-c', 'mychannel', '--from', '0', '--count', '2');
assert.deepEqual(
  followed.lines.map((line) => JSON.parse(line).number),
  [0, 1],
);

const { value: cluster } = cairn('status');
const [channel] = cluster.channels;
assert.deepEqual([channel.channel, channel.members[0].state], ['mychannel', 'leader']);
const { value: verified } = cairn('verify', '-c', 'mychannel');
assert.deepEqual([verified.findings, verified.missing], [[], []]);
assert(verified.verified >= channel.height);
assert.equal(verified.members[0].name, 'orderer1');
