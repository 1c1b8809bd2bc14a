// An auditor exports the period between two closing events, and an operator installs completion.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';

const cairn = (...words) => `${execFileSync('cairn', [...words, '--dir', '.cairn'])}`;
const submit = (payload) =>
  JSON.parse(cairn('submit', '-c', 'mychannel', '--id', randomUUID(), '--json', payload));

const opening = submit('end of the previous period');
const event = submit('+7');
const closing = submit('end of period');
cairn('archive', '-c', 'mychannel', '--to', 'archive', '--once');

const archive = ['--archive', 'archive', '--genesis', '.cairn/channels/mychannel.genesis'];
const period = ['--since', `id:${opening.id}`, '--until', `id:${closing.id}`];
const csv = cairn('follow', ...archive, '--complete', ...period, '--csv', '--date-column');
const [header, ...rows] = csv.replaceAll('"', '').split(/\r?\n/);
assert.equal(header, '\ufefftime,block,index,id,key,author,payload,local_date');
assert(rows[0].includes(opening.id), csv);
const row = rows.find((each) => each.includes(event.id));
assert.match(row, /,\+7,\d{4}-\d\d-\d\d$/);
assert(!csv.includes(closing.id));

assert(cairn('completion', 'bash').includes('complete '));
assert(cairn('completion', 'zsh').includes('compdef'));
