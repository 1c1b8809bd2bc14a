// Run with `node --test`. The channel has no writers policy, so that forged authors reach the reader.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { startTestLedger } from '@cairn/testing';
import { Balances } from './balances.js';

let ledger;
const transfer = (from, to, amount) => JSON.stringify({ type: 'transfer', from, to, amount });
const submit = (name, payload, id) =>
  ledger.channel.submit(payload, { id, author: ledger.author(name) });

/** Returns the outcomes after the first deposit, and the balances of acme and globex. */
async function read() {
  const balances = new Balances({ organizations: ledger.organizations, issuer: 'bank:issuer' });
  const height = await ledger.channel.height();
  const outcomes = [];
  for await (const group of ledger.channel.followTransactions({ from: 'oldest' })) {
    for (const transaction of group.transactions) outcomes.push(balances.apply(transaction));
    if (group.position.number === height - 1) break;
  }
  return [outcomes.slice(1), balances.of('acme:main'), balances.of('globex:main')];
}

beforeEach(async () => {
  ledger = await startTestLedger({ authors: ['bank-desk', 'acme-shop', 'globex-shop', 'mallory'] });
  await submit('bank-desk', transfer('bank:issuer', 'acme:main', 100));
});
afterEach(() => ledger.close());

test('the owner pays once, and cannot overdraw', async () => {
  for (const id of ['payment-1', 'payment-1', 'payment-2']) {
    await submit('acme-shop', transfer('acme:main', 'globex:main', 60), id);
  }
  await submit('acme-shop', transfer('acme:main', 'acme:main', 40));
  assert.deepEqual(await read(), [['paid', 'declined', 'paid'], 40, 60]);
});

test('another organization can neither debit an account nor issue money', async () => {
  await submit('globex-shop', transfer('acme:main', 'globex:main', 60));
  await submit('globex-shop', transfer('bank:issuer', 'globex:main', 60));
  await submit('globex-shop', transfer('globex:issuer', 'globex:main', 60));
  await submit('globex-shop', transfer('globex:main', 'acme:main', -60));
  assert.deepEqual(await read(), [['unauthorized', 'unauthorized', 'declined', 'ignored'], 100, 0]);
});

test('an unsigned transfer and a copied signature move no money', async () => {
  const payload = transfer('acme:main', 'globex:main', 10);
  await submit('acme-shop', payload, 'payment-1');
  const { author, signature } = await ledger.channel.lookup('payment-1');
  await ledger.channel.submit(payload, { authorship: { author, signature } });
  await ledger.channel.submit(payload);
  assert.deepEqual(await read(), [['paid', 'unauthorized', 'unauthorized'], 90, 10]);
});

test('a credit without a debit, a stored balance and a malformed transfer are ignored', async () => {
  await submit('globex-shop', '{"amount":60,"balance":60}', 'globex:main@1');
  const payloads = [
    transfer(undefined, 'globex:main', 60),
    transfer(['globex:main'], 'globex:main', 60),
    transfer('globex:main', 'globex:main', '60'),
    transfer('globex:main', 'globex:main', 0.5),
    'null',
    'not JSON',
  ];
  for (const payload of payloads) await submit('globex-shop', payload);
  assert.deepEqual(await read(), [Array(7).fill('ignored'), 100, 0]);
});

test('the issuer cannot overflow a balance', async () => {
  await submit('bank-desk', transfer('bank:issuer', 'acme:main', Number.MAX_SAFE_INTEGER));
  assert.deepEqual(await read(), [['declined'], 100, 0]);
});

test('the reader stops at a writer that its files do not name', async () => {
  await submit('mallory', transfer('acme:main', 'globex:main', 60), 'payment-1');
  await assert.rejects(read(), /No file names the author of payment-1/);
});
