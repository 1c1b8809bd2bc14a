import { CairnError, isReceipt, textOf } from '@cairn/client';
import { verifyProof } from '@cairn/client/verification';
import { until } from '@cairn/test/support/until';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { startTestLedger, type TestLedger } from '../src/index.ts';

let ledger: TestLedger;
beforeEach(async () => {
  ledger = await startTestLedger({ channels: ['payments', 'audit'] });
});
afterEach(() => ledger.close());

test('the ledger orders, deduplicates and proves transactions', async () => {
  const { channel, genesis } = ledger;
  const receipt = await channel.submit('pay 5', { id: 'payment-17' });
  expect(receipt).toMatchObject({ channel: 'payments', duplicate: false });
  const other = ledger.connect().channel('payments');
  expect(await other.submit('pay 5', { id: 'payment-17' })).toMatchObject({ duplicate: true });
  expect(textOf(verifyProof(await other.prove('payment-17'), { genesis }))).toBe('pay 5');
});

test('channels and ledgers share no transactions', async () => {
  await ledger.channel.submit('pay 5', { id: 'payment-17' });
  expect(await ledger.client.channel('audit').lookup('payment-17')).toBeNull();
  const second = await startTestLedger({ channels: ['payments'] });
  expect(await second.channel.lookup('payment-17')).toBeNull();
  await second.close();
});

test.each([true, false])('an unknown outcome is injected with committed: %s', async (committed) => {
  const submit = () => ledger.channel.submit('pay 5', { id: 'payment-17', timeoutMs: 600_000 });
  ledger.injectUnknownOutcome({ committed });
  const error = await submit().catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(CairnError);
  expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: true });
  expect(error).toHaveProperty('refusal.id', 'payment-17');
  expect((await ledger.channel.lookup('payment-17')) !== null).toBe(committed);
  expect(await submit()).toMatchObject({ duplicate: committed });
});

test('each injected fault affects one request, whichever client sends it', async () => {
  ledger.injectUnknownOutcome({ committed: false });
  ledger.injectUnknownOutcome({ committed: true });
  const submit = () => ledger.connect().channel('audit').submit('x', { id: 'a' });
  await expect(submit()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  await expect(submit()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  expect(await submit()).toMatchObject({ duplicate: true });
});

test('submitMany with untilCommitted recovers from an injected fault', async () => {
  ledger.injectUnknownOutcome({ committed: true });
  const submissions = ['a', 'b', 'c'].map((id) => ({ id, payload: id }));
  const submitted = await ledger.channel.submitMany(submissions, { untilCommitted: true });
  expect(submitted.map(({ outcome }) => isReceipt(outcome))).toEqual([true, true, true]);
});

test.each([true, false])(
  'an injected fault (committed: %s) stops an ordered call, and repeating it keeps the order',
  async (committed) => {
    const { channel } = ledger;
    // Two of these fit in a request.
    const submissions = [...'abcde'].map((id) => ({ id, payload: id.repeat(200_000) }));
    const idsInLedger = async () => {
      let ids = '';
      for await (const { transactions } of channel.blocks({ kind: 'data' })) {
        ids += transactions.map(({ id }) => id).join('');
      }
      return ids;
    };
    ledger.injectUnknownOutcome({ committed });
    const stopped = await channel.submitMany(submissions, { ordered: true });
    expect(stopped.map(({ outcome }) => outcome.status)).toEqual([504, 504, 504, 504, 504]);
    expect(await idsInLedger()).toBe(committed ? 'ab' : '');
    ledger.injectUnknownOutcome({ committed });
    await channel.submitMany(submissions, { ordered: true, untilCommitted: true });
    expect(await idsInLedger()).toBe('abcde');
  },
);

test.each([
  [['orderer1'], true],
  [['orderer1', 'orderer2', 'orderer3'], true],
  [['east', 'north', 'west'], false],
])('a channel is created on %j, and gets injected faults', async (members, committed) => {
  const created = await ledger.client.createChannel('acme', { members });
  const acme = ledger.client.channel('acme', created);
  const submit = () => acme.submit('welcome', { id: 'signup' });
  ledger.injectUnknownOutcome({ committed });
  await expect(submit()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  expect(await submit()).toMatchObject({ duplicate: committed });
  expect((await acme.info()).members.map(({ name }) => name)).toEqual(members);
  const again = await ledger.connect().createChannel('acme', { members });
  expect(again.channelId).toBe(created.channelId);
});

test.each([undefined, { members: 'east' }, { members: [null, 'Not Valid'] }])(
  'createChannel rejects the definition %j as it does in production',
  async (definition) => {
    const creation = ledger.client.createChannel('acme', definition as never);
    await expect(creation).rejects.toMatchObject({ code: 'MALFORMED_REQUEST' });
  },
);

test.each([undefined, 'NO_ANSWER'] as const)(
  'an outage with the cause %s fails the calls of all clients until it ends',
  async (cause) => {
    const { channel } = ledger;
    const code = cause ?? 'DISCONNECTED';
    const brief = { timeoutMs: 20 };
    await channel.submit('before', { id: 'a' });
    ledger.startOutage({ cause });
    await expect(channel.submit('fails', { id: 'c', ...brief })).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
    });
    const later = ledger.connect().channel('payments');
    await expect(later.lookup('a', brief)).rejects.toMatchObject({ code, retryable: true });
    ledger.endOutage();
    expect(await later.lookup('a')).not.toBeNull();
    expect(await later.lookup('c')).toBeNull();
  },
);

test('calls and streams report a missing leader, and resume after the outage', async () => {
  const { channel } = ledger;
  const reasons: unknown[] = [];
  const blocks = channel.follow({
    from: 'oldest',
    onConnectionChange: (_, reason) => reasons.push(reason?.code),
  });
  await blocks.next();
  await channel.submit('before');
  await blocks.next();
  ledger.startOutage({ cause: 'NO_LEADER' });
  const waiting = Promise.all([blocks.next(), channel.submit('after', { untilCommitted: true })]);
  // A call reports the cause only if its first attempt is made before its timeout.
  const brief = { timeoutMs: 1_000 };
  const calls = [channel, ledger.connect().channel('payments')].flatMap((each, at) => [
    each.submit('fails', { id: 'lost', ...brief }),
    each.submitAtomic([{ id: 'lost', payload: 'fails' }], brief),
    each.key('key').append('{"eventId":"a"}', { after: at, ...brief }),
    each.update({ id: 'update', keys: ['key'], ...brief }, () => ({ payload: 'fails' })),
    each.height(brief),
    each.lookup('lost', brief),
  ]);
  const causes = calls.map((call) => call.catch((error) => (error.cause ?? error).code));
  expect(await Promise.all(causes)).toEqual(calls.map(() => 'NO_LEADER'));
  await until('the stream reports the outage', () => reasons.includes('NO_LEADER'));
  ledger.endOutage();
  const [next] = await waiting;
  expect(next.value?.transactions.map(textOf)).toEqual(['after']);
  expect(await channel.lookup('lost')).toBeNull();
  await blocks.return?.();
});

test('a stream reports a revoked login, and resumes after the outage', async () => {
  const reasons: unknown[] = [];
  const blocks = ledger.channel.follow({
    from: 'oldest',
    onConnectionChange: (_, reason) => {
      reasons.push(reason?.code);
      if (reason?.code === 'NOT_AUTHENTICATED') ledger.endOutage();
    },
  });
  await blocks.next();
  await ledger.channel.submit('before');
  await blocks.next();
  ledger.startOutage({ cause: 'NOT_AUTHENTICATED' });
  const [next] = await Promise.all([blocks.next(), ledger.channel.submit('after')]);
  expect(next.value?.transactions.map(textOf)).toEqual(['after']);
  expect(reasons.slice(-2)).toEqual(['NOT_AUTHENTICATED', undefined]);
  await blocks.return?.();
});

test('closing the ledger closes all of its clients', async () => {
  const other = ledger.connect();
  await ledger.close();
  expect([ledger.client.connected, other.connected]).toEqual([false, false]);
  expect(() => ledger.connect()).toThrow('The test ledger is closed');
});

test('invalid options are rejected', async () => {
  await expect(startTestLedger({ channel: 'a' } as never)).rejects.toThrow('no option "channel"');
  await expect(startTestLedger({ channels: [] })).rejects.toThrow('one or more channel names');
  await expect(startTestLedger({ channels: ['Not Valid'] })).rejects.toThrow(/channel/);
  expect(() => ledger.injectUnknownOutcome({} as never)).toThrow('committed: true');
  expect(() => ledger.startOutage({ cause: 'FROZEN' } as never)).toThrow('the cause "FROZEN"');
  for (const options of ['NO_ANSWER', { code: 'NO_ANSWER' }]) {
    expect(() => ledger.startOutage(options as never)).toThrow('only the option cause');
  }
});

test('blocks get the time of a fake Date', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime(Date.now() + 40 * 86_400_000);
  expect((await ledger.channel.submit('next month')).timestampMs).toBe(Date.now());
});
