// An auditor exports one period for a spreadsheet, and an operator downloads a backup.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';

const cairn = (...words) => `${execFileSync('cairn', [...words, '--dir', '.cairn'])}`;
const json = (...words) => JSON.parse(cairn(...words, '--json'));
const submit = (payload) => json('submit', '-c', 'mychannel', '--id', randomUUID(), payload);
const timeOf = ({ timestampMs }) => new Date(timestampMs).toISOString();

const event = submit('login');
const closing = submit('end of period');
cairn('prove', closing.id, '-c', 'mychannel', '--out', 'closing.tlog-proof');
cairn('archive', '-c', 'mychannel', '--to', 'archive', '--once');

const genesis = ['--genesis', '.cairn/channels/mychannel.genesis'];
const archive = ['--archive', 'archive', ...genesis, '--complete', '--proof', 'closing.tlog-proof'];
const period = ['--since', timeOf(event), '--until', timeOf(closing)];
const csv = cairn('follow', ...archive, ...period, '--csv');
const [header, ...rows] = csv.replaceAll('"', '').split(/\r?\n/);
assert.equal(header, '\ufefftime,block,index,id,key,author,payload');
assert(rows.includes(`${timeOf(event)},${event.block},${event.index},${event.id},,,login`), csv);
assert(!csv.includes(closing.id));

const download = ['--download', 'backups', '--sign-with', '.cairn/keys/admin.signing.nk'];
const { path, channels } = json('orderer', 'backup', 'orderer1', ...download);
assert(channels.find(({ channel }) => channel === 'mychannel').height > closing.block);
cairn('verify', '--data', path, ...genesis);
