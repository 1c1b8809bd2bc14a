// A unit test of a reader that attributes transactions, and of a writer that meets a lost quorum.
import assert from 'node:assert/strict';
import {
  createWriterLookup,
  formatAuthorKey,
  parseAuthorKey,
  verifyProof,
} from '@cairn/client/verification';
import { startTestLedger } from '@cairn/testing';

const ledger = await startTestLedger({ writers: ['acme-shop'], authors: ['globex-shop'] });
const { channel, genesis, organizations } = ledger;
const author = ledger.author('acme-shop');
const key = formatAuthorKey(author.publicKey);
assert.deepEqual([...parseAuthorKey(key)], [...author.publicKey]);

const { id } = await channel.submit('pay 5', { author });
const found = createWriterLookup(organizations)(await channel.lookup(id));
const { writer: proven } = verifyProof(await channel.prove(id), { genesis, organizations });
for (const writer of [found, proven]) {
  assert.deepEqual(
    [writer.name, writer.organization, writer.key, writer.retiredAtMs],
    ['acme-shop', 'acme', key, null],
  );
}
assert.equal(proven.fingerprint, found.fingerprint);

const outsider = { author: ledger.author('globex-shop') };
await assert.rejects(channel.submit('pay 5', outsider), { code: 'NOT_A_WRITER' });

ledger.startOutage({ cause: 'NO_LEADER' });
const options = { id: 'payment-2', author };
const error = await channel.submit('pay 6', { ...options, timeoutMs: 2_000 }).catch((e) => e);
assert.equal(error.cause?.code ?? error.code, 'NO_LEADER');
ledger.endOutage();
assert.equal((await channel.submit('pay 6', { ...options, untilCommitted: true })).id, options.id);
await ledger.close();
