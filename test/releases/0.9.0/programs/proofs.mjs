// Proofs, as the library's README described them.
import assert from 'node:assert/strict';
import { generateKeyPairSync, sign } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { spawnSync } from 'node:child_process';
import { CairnError, connect } from '@cairn/client';
import { fetchFromLog, LightClient, verifyProof } from '@cairn/client/verification';

const client = await connect();
const orders = client.channel('mychannel');
const genesis = readFileSync('.cairn/channels/mychannel.genesis');

const { publicKey, privateKey } = generateKeyPairSync('ed25519');
const author = {
  publicKey: publicKey.export({ format: 'der', type: 'spki' }).subarray(-32),
  sign: (message) => sign(null, message, privateKey),
};
const receipt = await orders.submit('{"item":17}', { author, certified: true });
const proof = await orders.prove(receipt.id);
const found = verifyProof(proof, { genesis });
assert.deepEqual(
  [found.channel, found.channelId, found.id, found.block, found.index, found.blockHash],
  ['mychannel', receipt.channelId, receipt.id, receipt.block, receipt.index, receipt.blockHash],
);
assert.equal(new TextDecoder().decode(found.payload), '{"item":17}');
assert(found.height > receipt.block && found.timestampMs > 0 && found.author.startsWith('U'));
assert.deepEqual([found.voters[0].name, found.witnesses], ['cairn/orderer1', []]);
assert.throws(() => verifyProof(proof.replace(/^index .*/m, 'index 0'), { genesis }), CairnError);

const { orderers } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const log = `${orderers[0].http}/v1/channels/mychannel/log/${receipt.channelId}`;
const light = new LightClient({ genesis, fetch: fetchFromLog(log) });
const head = await light.update();
assert(head.height > receipt.block);
const later = new LightClient({ genesis, state: light.state, fetch: fetchFromLog(log) });
assert((await later.update()).height >= head.height);
assert.equal(verifyProof(proof, { genesis, state: light.state }).id, receipt.id);
assert((await (await orders.light()).update()).height >= head.height);

function cairn(...words) {
  const { status, stdout } = spawnSync('cairn', words, { encoding: 'utf8' });
  assert.equal(status, 0, words.join(' '));
  return stdout;
}
cairn('prove', receipt.id, '-c', 'mychannel', '--out', 'order.tlog-proof');
writeFileSync('mychannel.state', cairn('channel', 'info', '-c', 'mychannel', '--state'));
const files = ['--proof', 'order.tlog-proof', '--genesis', '.cairn/channels/mychannel.genesis'];
for (const more of [[], ['--state', 'mychannel.state']]) {
  const verified = JSON.parse(cairn('verify', ...files, ...more, '--json'));
  assert.deepEqual([verified.valid, verified.id, verified.block], [true, receipt.id, receipt.block]);
  assert.equal(atob(verified.payload), '{"item":17}');
}
assert.match(cairn('channel', 'info', '-c', 'mychannel', '--policy'), /^quorum voters$/m);
await client.close();
