/**
 * Tests how `submitAtomic` handles orderers of older releases, lost replies, and replies that do
 * not match the request.
 */
import { type CairnError, rejection } from '@cairn/transport';
import { expect, test } from 'vitest';
import { CHANNEL } from '../support/sample-channel.ts';
import {
  type Reply,
  receiptOf,
  rejectionOf,
  serveBatch,
  serveInfo,
  stage,
} from '../support/scripted-orderer.ts';
import { accept, submit } from '../support/submitting.ts';

const items = ['a', 'b'].map((id) => ({ id, payload: 'x' }));
const receipts = [receiptOf('a'), receiptOf('b', { index: 1 })];
const tooOld = { all: rejectionOf('MALFORMED_REQUEST') };

function conflictOn(id: string): Reply {
  const conflicts = [{ item: 1, id, block: 1, index: 0, blockHash: '', sameBytes: false }];
  return { all: rejection('BATCH_CONFLICT', { id: 'a', conflicts }) };
}

/**
 * Submits a batch against scripted replies, of which the last is repeated. Resolves with
 * 'committed' or the error.
 */
async function outcomeAfter(...replies: Reply[]): Promise<CairnError | 'committed'> {
  const world = stage();
  serveInfo(world);
  const heard = serveBatch(world, (_, at) => replies[at] ?? replies.at(-1)!);
  const call = world.client.channel(CHANNEL).submitAtomic(items, { timeoutMs: 5_000 });
  const outcome = call.then(
    () => 'committed' as const,
    (error: CairnError) => error,
  );
  await world.time.pass(6_000);
  for (const { ids, message } of heard) expect([message.payload[0], ...ids]).toEqual([2, 'a', 'b']);
  return await outcome;
}

test('a batch that an older orderer rejects is retried, and finally fails with advice to upgrade', async () => {
  expect(await outcomeAfter(tooOld, tooOld, receipts)).toBe('committed');
  expect(await outcomeAfter(tooOld)).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringMatching(/^An orderer .* Upgrade all members .* may or may not/),
    cause: { code: 'ORDERER_TOO_OLD' },
  });
});

test('batches that an older orderer rejects do not delay other submissions', async () => {
  const world = stage();
  serveBatch(world, (frame) => (frame.message.payload[0] === 2 ? tooOld : accept(frame)));
  const channel = world.client.channel(CHANNEL);
  for (let count = 0; count < 40; count++) channel.submitAtomic(items).catch(() => {});
  await world.time.pass(10);
  const single = submit(world, { id: 'single' });
  await world.time.pass(10);
  expect(single.receipt).toBeDefined();
});

test('a batch that is rejected with BATCH_TOO_LARGE is resent without being split', async () => {
  expect(await outcomeAfter({ all: rejectionOf('BATCH_TOO_LARGE') }, receipts)).toBe('committed');
});

test.each(['VERSION_CONFLICT', 'BATCH_EXCEEDS_BLOCK', 'NOT_A_WRITER'] as const)(
  '%s is final only if no earlier attempt can still commit',
  async (code) => {
    const rejection = { all: { ...rejectionOf(code), id: 'a' } };
    expect(await outcomeAfter(rejection)).toMatchObject({ code });
    expect(await outcomeAfter('silence', rejection)).toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      cause: { code },
    });
  },
);

test('a conflict is final even after a lost reply', async () => {
  expect(await outcomeAfter('silence', conflictOn('b'))).toMatchObject({ code: 'BATCH_CONFLICT' });
});

test.each<[string, Reply]>([
  ['a conflict of another batch', conflictOn('other')],
  ['receipts in two blocks', [receiptOf('a'), receiptOf('b', { block: 2, index: 1 })]],
  ['a receipt and a rejection', [receiptOf('a'), { ...rejectionOf('ID_CONFLICT'), id: 'b' }]],
])('a reply with %s is not trusted', async (_, reply) => {
  expect(await outcomeAfter(reply)).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: { code: 'BAD_REPLY' },
  });
});
