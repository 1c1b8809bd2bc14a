/** Tests `update` against the real orderer, on a bus whose requests a test can delay or lose. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { encodeKey, settingsOf } from '@cairn/ledger';
import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { type ObservedLedger, startObservedLedger } from '@cairn/test/support/observed-ledger';
import { errorOf } from '@cairn/test/support/rejection';
import { headerNames, type RequestOutcome } from '@cairn/transport';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  type ChannelClient,
  type Client,
  createClient,
  type Decide,
  textOf,
  type UpdateOptions,
} from '../../src/index.ts';
import { CertifiedHeight } from '../../src/verify/certified-height.ts';
import { BlockVerifier } from '../../src/verify/verifier.ts';

interface Request {
  readonly text: string;
  readonly isBatch: boolean;
  readonly reservation: string | undefined;
  /** Forwards the request, and passes its outcome to `done` instead of the client if given. */
  send(done?: () => void): void;
  end(outcome: RequestOutcome): void;
}

let ledger: ObservedLedger;
let client: Client;
let channel: ChannelClient;
/** The payloads of the batch requests, and the keys that were read. */
let batches: string[];
let reads: string[];
let intercept: (request: Request) => void;
let skippedMs: number;
/** The timers with which batches check whether their reads have stalled. */
let stallChecks: Set<() => void>;
/** The timers of calls with the timeout `MANUAL_MS`, which only a test fires. */
let deadlines: (() => void)[];
const MANUAL_MS = 10_000_000;

beforeEach(async () => {
  ledger = await startObservedLedger();
  [batches, reads, deadlines, skippedMs] = [[], [], [], 0];
  stallChecks = new Set();
  intercept = (request) => request.send();
  const { bus } = ledger.observe();
  const send = bus.request.bind(bus);
  bus.request = (subject, payload, options, done) => {
    const [text, isBatch] = [Buffer.from(payload).toString('latin1'), subject.includes('batch')];
    if (isBatch) batches.push(text);
    else if (text.startsWith('key ')) reads.push(text.split(' ')[1]!);
    const forward = (instead = done) => {
      send(subject, payload, { ...options, timeoutMs: 60_000 }, instead);
      bus.flush();
    };
    const reservation = options.headers?.[headerNames.reserve];
    intercept({
      text,
      isBatch,
      reservation,
      send: forward,
      end: (outcome) => setImmediate(done, outcome),
    });
    return { cancel() {} };
  };
  const clock: typeof realClock = {
    ...realClock,
    monotonicMs: () => realClock.monotonicMs() + skippedMs,
    after(delayMs, callback) {
      if (delayMs > MANUAL_MS / 2) deadlines.push(callback);
      if (delayMs === 100) stallChecks.add(callback);
      // Only the delays after a conflict are this short. A slow machine must cause no retries.
      return delayMs < 100
        ? realClock.after(delayMs, callback)
        : { cancel: () => stallChecks.delete(callback) };
    },
  };
  client = createClient(bus, { clock, random: realRandom, crypto: nodeCrypto, timeoutMs: 60_000 });
  channel = client.channel('mychannel', { genesis: ledger.genesis });
});
afterEach(() => Promise.all([client.close(), ledger.close()]));

/** Adds 1 to each key, and records the values that it has seen. */
const increment: Decide = (newest) => {
  const values = newest.map((each) => (each === null ? 0 : Number(textOf(each))));
  return { payload: `saw ${values}`, append: values.map((value) => String(value + 1)) };
};
const add = (id: string, keys = ['hot'], more: Partial<UpdateOptions> = {}) =>
  channel.update({ id, keys, ...more }, increment);
const addElsewhere = (id: string, keys = ['hot']) => ledger.channel.update({ id, keys }, increment);
const addMany = (count: number, keysOf = (_: number) => ['hot']) =>
  Promise.all(Array.from({ length: count }, (_, at) => add(`call-${at}`, keysOf(at))));
const versionOf = async (key: string) => (await ledger.channel.key(key).newest())?.version ?? 0;
const sizeOf = (batch: string) => batch.match(/call-\d+/g)!.length;

/** Resolves with the next batch request, which waits until the test sends it. */
const holdNextBatch = () =>
  new Promise<Request>((resolve) => {
    intercept = (request) => {
      if (!request.isBatch) return request.send();
      intercept = (later) => later.send();
      resolve(request);
    };
  });

/** Starts a call whose read of the key `slow` stalls. `finish` lets that read continue. */
async function stallOnSlowKey<T>(start: () => Promise<T>) {
  const held = new Promise<Request>((resolve) => {
    intercept = (each) => (each.text.startsWith('key slow ') ? resolve(each) : each.send());
  });
  const result = start();
  const request = await held;
  await channel.key('barrier').newest();
  skippedMs += 3_000;
  for (const check of [...stallChecks]) check();
  return { result, finish: () => request.send() };
}

async function configure(change: (settings: ReturnType<typeof settingsOf>) => object) {
  const { settledBy, config } = await ledger.channel.configuration();
  const settings = settingsOf(config);
  await ledger.channel.configure({ ...settings, ...change(settings) }, { settledBy });
}

describe('decisions', () => {
  test('the record and the versions are committed together, and a rejection commits only its record', async () => {
    const paid = await add('first', ['a', 'b']);
    expect(paid).toMatchObject({ id: 'first', block: 1, index: 0, duplicate: false });
    expect(paid.payload.toString()).toBe('saw 0,0');
    const { transactions, timestampMs } = await ledger.channel.block(1);
    expect(transactions.map(({ id }) => id)).toEqual(['first', 'a@1', 'b@1']);
    expect(paid.timestampMs).toBe(timestampMs);
    const decide = vi.fn<Decide>(() => ({ payload: 'declined', append: [] }));
    await channel.update({ id: 'second', keys: ['a', 'new'] }, decide);
    expect(decide.mock.calls).toEqual([[[{ version: 1, payload: Buffer.from('1') }, null]]]);
    expect((await ledger.channel.block(2)).transactions).toMatchObject([{ id: 'second' }]);
  });

  test('decide runs in the async context of its caller', async () => {
    const user = new AsyncLocalStorage<string>();
    const record = (id: string) =>
      channel.update({ id, keys: ['hot'] }, () => ({ payload: String(user.getStore()) }));
    const calls = [user.run('ann', record, 'a'), user.run('bob', record, 'b'), record('c')];
    expect((await Promise.all(calls)).map(textOf)).toEqual(['ann', 'bob', 'undefined']);
  });

  test('a rejection is not reported before its commit', async () => {
    const held = holdNextBatch();
    const reported = vi.fn();
    const call = channel.update({ id: 'a', keys: [] }, () => ({ payload: 'no' })).then(reported);
    const request = await held;
    await ledger.channel.height();
    expect(reported).not.toHaveBeenCalled();
    request.send();
    await call;
  });

  test('no version is remembered from an earlier batch', async () => {
    await add('first');
    await addElsewhere('second');
    const reject: Decide = ([hot]) => ({ payload: `version ${hot?.version}` });
    expect(textOf(await channel.update({ id: 'third', keys: ['hot'] }, reject))).toBe('version 2');
  });

  test('decide may modify the payloads that it receives, and reuse its buffers', async () => {
    const scratch = new Uint8Array(1);
    const decide: Decide = ([hot]) => {
      const payload = hot?.payload ?? new Uint8Array(1);
      scratch[0] = ++payload[0]!;
      return { payload: scratch, append: [payload] };
    };
    const calls = ['a', 'b', 'c'].map((id) => channel.update({ id, keys: ['hot'] }, decide));
    expect((await Promise.all(calls)).map(({ payload }) => payload[0])).toEqual([1, 2, 3]);
    const { transactions } = await ledger.channel.block(1);
    expect(transactions.map(({ payload }) => payload[0])).toEqual([1, 1, 2, 2, 3, 3]);
  });

  test.each<[string, unknown, RegExp]>([
    ['some keys', { payload: 'a', append: ['1'] }, /1 payloads for 2 keys/],
    ['a hole', { payload: 'a', append: ['1', undefined] }, /not undefined/],
    ['a misspelled field', { payload: 'a', appends: ['1', '1'] }, /Did you mean append/],
    ['a promise', Promise.resolve({ payload: 'a' }), /not a promise/],
    ['nothing', undefined, /not undefined/],
    ['an object payload', { payload: {} }, /JSON.stringify/],
    ['an empty payload', { payload: '' }, /at least one byte/],
  ])('a decision with %s fails only its own call', async (_, decision, message) => {
    const invalid = channel.update({ id: 'bad', keys: ['hot', 'b'] }, () => decision as never);
    const [error, valid] = await Promise.all([errorOf(invalid), add('good')]);
    expect(error.message).toMatch(message);
    expect([textOf(valid), await ledger.channel.lookup('bad')]).toEqual(['saw 0', null]);
  });

  test('if decide throws, the call reports the committed record, or else that error', async () => {
    await add('old');
    const thrown = new Error('the account is closed');
    const fail = (id: string) =>
      channel.update({ id, keys: ['hot'] }, () => {
        throw thrown;
      });
    expect(await fail('old')).toMatchObject({ duplicate: true, payload: Buffer.from('saw 0') });
    await expect(fail('new')).rejects.toBe(thrown);
  });

  test('an async decide that throws ends only its own call', async () => {
    const decide = (async () => Promise.reject(new Error('no funds'))) as unknown as Decide;
    const { message } = await errorOf(channel.update({ id: 'async', keys: ['hot'] }, decide));
    expect(message).toContain('not a promise');
  });

  test('an error that rests on an uncommitted version is not reported', async () => {
    await addElsewhere('old');
    const atMostTwo: Decide = (newest) => {
      if (newest[0]!.version >= 2) throw new Error('full');
      return increment(newest);
    };
    const ids = ['old', 'second', 'third'];
    const calls = ids.map((id) => channel.update({ id, keys: ['hot'] }, atMostTwo));
    expect(await Promise.allSettled(calls)).toMatchObject([
      { value: { duplicate: true } },
      { value: { duplicate: false } },
      { reason: { message: 'full' } },
    ]);
  });

  test('invalid arguments are rejected before anything is sent', async () => {
    const authorship = { author: new Uint8Array(32), signature: new Uint8Array(64) };
    for (const [options, message] of [
      [{ id: 'hot@1' }, /without @/],
      [{ id: 'config-1' }, /cannot be used/],
      [{ id: 7 }, /must be a string/],
      [{ id: undefined }, /options id and keys/],
      [{ keys: undefined }, /options id and keys/],
      [{ keys: 'hot' }, /must be an array/],
      [{ keys: ['a', 'b', 'a'] }, /key a is listed twice/],
      [{ keys: ['a b'] }, /Invalid key/],
      [{ keys: Array.from({ length: 2_000 }, (_, at) => `key-${at}`) }, /at most 1999 keys/],
      [{ authorship }, /no option "authorship"/],
      [{ signal: AbortSignal.abort(new Error('too late')) }, /too late/],
    ] as const) {
      await expect(add('a', ['hot'], options as never)).rejects.toThrow(message);
    }
    await expect(channel.update({ id: 'a', keys: [] }, null as never)).rejects.toThrow('function');
    expect([reads, batches]).toEqual([[], []]);
  });
});

describe('batching', () => {
  test('a batch takes up to 100 calls, reads each key once, and decides in order', async () => {
    const receipts = await addMany(130);
    expect(receipts.map(textOf)).toEqual(receipts.map((_, at) => `saw ${at}`));
    expect(receipts[101]).toMatchObject({ id: 'call-101', block: 2, index: 2 });
    expect([batches.map(sizeOf), reads]).toEqual([
      [100, 30],
      ['hot', 'hot'],
    ]);
  });

  test('the signature of an uncertified block is checked once for all its keys', async () => {
    await add('first', ['a', 'b', 'c']);
    const uncertified = vi.spyOn(CertifiedHeight.prototype, 'heightFor').mockResolvedValue(null);
    const checks = vi.spyOn(BlockVerifier.prototype, 'checkSignature');
    onTestFinished(() => [uncertified, checks].forEach((spy) => void spy.mockRestore()));
    await add('second', ['a', 'b', 'c']);
    expect(checks).toHaveBeenCalledOnce();
  });

  test('a call waits for the keys of a running batch and of a skipped call, but for no others', async () => {
    const held = holdNextBatch();
    const first = add('first', ['a']);
    const request = await held;
    const waiting = [add('second', ['a', 'b']), add('third', ['b'])];
    await add('independent', ['c']);
    expect(reads).toEqual(['a', 'c']);
    request.send();
    const receipts = await Promise.all([first, ...waiting]);
    expect([receipts.map(textOf), batches.length]).toEqual([['saw 0', 'saw 1,0', 'saw 1'], 3]);
  });

  test('concurrent calls with the same id have one outcome, and do not split the batch', async () => {
    const receipts = await Promise.all(['a', 'a', 'b', 'b'].map((id) => add(id)));
    expect(receipts.map((each) => [textOf(each), each.block, each.duplicate])).toEqual([
      ['saw 0', 1, false],
      ['saw 0', 1, true],
      ['saw 1', 1, false],
      ['saw 1', 1, true],
    ]);
  });

  test('at most 16 batches run at a time', async () => {
    const running: [Promise<unknown>, Request][] = [];
    for (let at = 0; at < 16; at++) running.push([add(`call-${at}`, []), await holdNextBatch()]);
    const waiting = add('call-16', ['last']);
    await ledger.channel.height();
    expect(reads).toEqual([]);
    for (const [, request] of running) request.send();
    await Promise.all([waiting, ...running.map(([call]) => call)]);
  });

  test('a batch that exceeds a request is cut between calls, and a call that does fails alone', async () => {
    const write = (id: string, keys: string[]) =>
      channel.update({ id, keys }, ([hot]) => ({
        payload: `after ${hot?.version}`,
        append: keys.map(() => 'x'.repeat(200_000)),
      }));
    const huge = errorOf(write('huge', ['hot', 'b', 'c']));
    const receipts = await Promise.all([0, 1, 2].map((at) => write(`call-${at}`, ['hot'])));
    expect(receipts.map(textOf)).toEqual(['after undefined', 'after 1', 'after 2']);
    expect([batches.map(sizeOf), (await huge).code]).toEqual([[2, 1], 'BATCH_TOO_LARGE']);
  });

  test('a batch that exceeds a block is halved, and later batches start with the smaller size', async () => {
    await configure(({ batch }) => ({ batch: { ...batch, maxTransactions: 9 } }));
    const receipts = await addMany(16);
    expect(receipts.map(textOf)).toEqual(receipts.map((_, at) => `saw ${at}`));
    expect(batches.map(sizeOf)).toEqual([16, 8, 4, 5, 3, 4, 5, 3, 2]);
    const error = await errorOf(add('wide', [...'abcdefghi']));
    expect(error).toMatchObject({ code: 'BATCH_EXCEEDS_BLOCK', refusal: { id: 'wide' } });
  });

  test('a slow key delays only its own call, which then reads only the keys that have changed', async () => {
    const slow = await stallOnSlowKey(() => add('slow', ['hot', 'slow', 'own']));
    expect(textOf(await add('later'))).toBe('saw 0');
    reads = [];
    slow.finish();
    expect([textOf(await slow.result), reads, batches.length]).toEqual(['saw 1,0,0', ['hot'], 2]);
  });

  test('a call never sees a version that an earlier call of its batch read before it began', async () => {
    const report: Decide = ([hot]) => ({ payload: `version ${hot?.version}` });
    const look = (id: string, keys: string[]) => channel.update({ id, keys }, report);
    const slow = await stallOnSlowKey(() => look('slow', ['hot', 'slow']));
    // Both calls wait for this batch, and then share the next one.
    const [blocking, request] = [look('blocking', ['hot']), await holdNextBatch()];
    slow.finish();
    await addElsewhere('rival');
    const later = look('later', ['hot']);
    request.send();
    const [first, second] = await Promise.all([slow.result, later, blocking]);
    expect([textOf(second), second.block]).toEqual(['version 1', first.block]);
  });
});

describe('conflicts and rejections', () => {
  test('a taken id is resolved from the ledger, and the other calls decide without it', async () => {
    const original = await addElsewhere('old');
    const [repeated, next] = await Promise.all([add('old'), add('new')]);
    expect(repeated).toEqual({ ...original, duplicate: true });
    expect(repeated.timestampMs).toBe(original.timestampMs);
    expect([textOf(next), await versionOf('hot'), reads]).toEqual(['saw 1', 2, ['hot']]);
  });

  test('after another client has changed a key, the batch reads that key again and adds no calls', async () => {
    const held = holdNextBatch();
    const calls = addMany(2, (at) => ['hot', `own-${at}`]);
    const request = await held;
    const late = add('call-2');
    await addElsewhere('rival');
    request.send();
    expect([...(await calls), await late].map(textOf)).toEqual(['saw 1,0', 'saw 2,0', 'saw 3']);
    expect(batches.map(sizeOf)).toEqual([2, 2, 1]);
    expect(reads).toEqual(['hot', 'own-0', 'own-1', 'hot', 'hot']);
  });

  test('a batch that keeps losing reserves its key, and the faster client waits for it', async () => {
    const call = add('distant');
    const first = await holdNextBatch();
    await addElsewhere('rival-1');
    skippedMs += 3_000;
    first.send();
    const second = await holdNextBatch();
    expect(second.reservation).toMatch(/^1 \d+$/);
    // A slow machine makes even the first attempt reserve, and the rival then waits for the expiry.
    await addElsewhere('rival-2');
    second.send();
    const third = await holdNextBatch();
    const items = [
      { id: 'rival-3', payload: '-' },
      { key: 'hot', after: 2, payload: '3' },
    ];
    const rival = errorOf(ledger.channel.submitAtomic(items));
    await addElsewhere('unrelated', ['other']);
    third.send();
    expect([textOf(await call), (await rival).code]).toEqual(['saw 2', 'BATCH_CONFLICT']);
  });

  test('a client that may not write cannot reserve a key', async () => {
    const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
    const writers = { keys: [encodeKey(author.publicKey)] };
    await configure(({ policies }) => ({ policies: { ...policies, writers } }));
    const append = (after: number) =>
      channel.submitAtomic([{ key: 'hot', after, payload: `{"eventId":"${after}"}` }], { author });
    const unsigned = await stallOnSlowKey(() => errorOf(add('unsigned', ['hot', 'slow'])));
    await append(0);
    unsigned.finish();
    const first = await holdNextBatch();
    expect(first.reservation).toBeDefined();
    first.send();
    const second = await holdNextBatch();
    batches = [];
    await append(1);
    expect(batches).toHaveLength(1);
    second.send();
    expect((await unsigned.result).code).toBe('NOT_SIGNED');
  });

  test('a timeout after a conflict reports the conflict as its cause', async () => {
    const call = errorOf(add('distant', ['hot'], { timeoutMs: MANUAL_MS }));
    const first = await holdNextBatch();
    await addElsewhere('rival');
    first.send();
    await holdNextBatch();
    deadlines[0]!();
    const cause = { code: 'BATCH_CONFLICT' };
    expect(await call).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: true, cause });
  });

  test('a version beyond a gap does not block the key', async () => {
    await ledger.channel.submit('7', { id: 'hot@3' });
    expect((await addMany(4)).map(textOf)).toEqual(['saw 0', 'saw 1', 'saw 7', 'saw 8']);
  });

  test('a rejected item fails its own call, and the other calls are decided and signed again', async () => {
    const [writer, stranger] = [7, 8].map((seed) =>
      nodeCrypto.createSigner(new Uint8Array(32).fill(seed)),
    );
    const writers = { keys: [encodeKey(writer!.publicKey)] };
    await configure(({ policies }) => ({ policies: { ...policies, writers } }));
    channel = client.channel('mychannel', { author: writer });
    const [, error, last] = await Promise.all([
      add('first'),
      errorOf(add('foreign', ['hot'], { author: stranger })),
      add('last'),
    ]);
    expect(error).toMatchObject({ code: 'NOT_A_WRITER', refusal: { id: 'foreign' } });
    expect(error.refusal.error.item).toBeUndefined();
    expect(error.message).not.toContain('atomic batch');
    expect(textOf(last)).toBe('saw 1');
    expect(await channel.key('hot').newest()).toMatchObject({ version: 2, authorVerified: true });
  });
});

describe('unknown outcomes', () => {
  test.each(['request', 'reply'])('a lost %s is resent without deciding again', async (lost) => {
    const held = holdNextBatch();
    const decide = vi.fn(increment);
    const call = channel.update({ id: 'a', keys: ['hot'] }, decide);
    const request = await held;
    if (lost === 'reply') await new Promise<void>((resolve) => request.send(resolve));
    request.end({ kind: 'timeout' });
    expect(await call).toMatchObject({ block: 1, duplicate: false });
    expect([decide.mock.calls.length, batches]).toEqual([1, [request.text, request.text]]);
  });

  test.each([true, false])(
    'an injected fault (committed: %s) reaches every call',
    async (committed) => {
      ledger.injectUnknownOutcome({ committed });
      const errors = await Promise.all(['a', 'b'].map((id) => errorOf(addElsewhere(id))));
      expect(errors).toMatchObject(
        ['a', 'b'].map((id) => ({ code: 'OUTCOME_UNKNOWN', retryable: true, refusal: { id } })),
      );
      expect(errors[0]!.message).toContain('(NO_ANSWER)');
      const again = await addElsewhere('b');
      expect([again.duplicate, textOf(again)]).toEqual([committed, committed ? 'saw 1' : 'saw 0']);
    },
  );

  test('a deadline or an abort ends one call, but not the batch that it shares', async () => {
    const held = holdNextBatch();
    const stop = new AbortController();
    const expiring = errorOf(add('expiring', ['hot'], { timeoutMs: MANUAL_MS }));
    const aborted = add('aborted', ['hot'], { signal: stop.signal });
    const patient = add('patient');
    const request = await held;
    stop.abort(new Error('gave up'));
    await expect(aborted).rejects.toThrow('gave up');
    deadlines[0]!();
    expect(await expiring).toMatchObject({ code: 'OUTCOME_UNKNOWN', refusal: { id: 'expiring' } });
    request.end({ kind: 'timeout' });
    expect([textOf(await patient), batches]).toEqual(['saw 2', [request.text, request.text]]);
  });

  test('a call that ends while it waits is never decided, and an abandoned batch frees its keys', async () => {
    const held = holdNextBatch();
    const stop = new AbortController();
    const sent = add('sent', ['hot'], { signal: stop.signal });
    await held;
    const decide = vi.fn(increment);
    const waiting = channel.update({ id: 'waiting', keys: ['hot'], timeoutMs: MANUAL_MS }, decide);
    deadlines[0]!();
    expect(await errorOf(waiting)).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: true });
    stop.abort();
    await expect(sent).rejects.toThrow('aborted');
    expect([textOf(await add('next')), decide.mock.calls]).toEqual(['saw 0', []]);
  });

  test('closing the client ends sent and waiting calls with an unknown outcome', async () => {
    const held = holdNextBatch();
    const sent = errorOf(add('sent'));
    await held;
    const waiting = errorOf(add('waiting'));
    await client.close();
    expect((await sent).code).toBe('OUTCOME_UNKNOWN');
    const closed = { code: 'OUTCOME_UNKNOWN', retryable: false, cause: { code: 'CLIENT_CLOSED' } };
    expect(await waiting).toMatchObject(closed);
    expect((await waiting).message).toContain('(CLIENT_CLOSED)');
  });
});

test('a call reports a login that NATS refuses after the keys were read', async () => {
  const { bus } = ledger.observe();
  const other = createClient(bus, { clock: realClock, random: realRandom, crypto: nodeCrypto });
  onTestFinished(() => other.close());
  const problem = 'The server refuses the login.';
  const call = other.channel('mychannel').update({ id: 'a', keys: ['k'], timeoutMs: 1_000 }, () => {
    Object.assign(bus, { problem }).disconnect();
    return { payload: 'paid' };
  });
  await expect(call).rejects.toThrow(problem);
});

test('a call that expires in the queue of a disconnected client has that cause', async () => {
  const { bus } = ledger.observe();
  const other = createClient(bus, { clock: realClock, random: realRandom, crypto: nodeCrypto });
  onTestFinished(() => other.close());
  bus.disconnect();
  const pay = (id: string, timeoutMs: number) =>
    other.channel('mychannel').update({ id, keys: ['k'], timeoutMs }, () => ({ payload: 'paid' }));
  pay('patient', 60_000).catch(() => {});
  await expect(pay('impatient', 50)).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: { code: 'DISCONNECTED' },
  });
});
