// An auditor verifies a complete trail, and reads it from the archive.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';

function cairn(...words) {
  const output = execFileSync('cairn', [...words, '--dir', '.cairn', '--json']);
  return `${output}`.trim().split('\n').map((line) => JSON.parse(line));
}

const id = randomUUID();
const [{ block }] = cairn('submit', '-c', 'mychannel', '--id', id, 'login');
cairn('prove', id, '-c', 'mychannel', '--out', 'newest.tlog-proof');
cairn('archive', '-c', 'mychannel', '--to', 'archive', '--once');

const archive = ['--archive', 'archive', '--genesis', '.cairn/channels/mychannel.genesis'];
const [{ completeTo }] = cairn('verify', ...archive, '--complete', '--proof', 'newest.tlog-proof');
assert(completeTo.number >= block);
const events = cairn('follow', ...archive, '--transactions').flatMap((group) => group.transactions);
assert.equal(events.filter((event) => event.id === id).length, 1);
