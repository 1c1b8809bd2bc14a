import { encodeTransaction, merklePathOf, TILE_WIDTH, transactionAt, utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { answersOf, firstVoters, ModelChannel } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { ChannelPin } from '../../src/pin.ts';
import { Deadline } from '../../src/request/deadline.ts';
import { ChannelVerifier } from '../../src/verify/channel-verifier.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { VirtualTime } from '../support/virtual-time.ts';

test('excerpts from distant blocks request their tiles concurrently, and each tile once', async () => {
  const model = new ModelChannel(firstVoters, CHANNEL);
  model.grow(3 * TILE_WIDTH);
  const serve = answersOf(model, model.blocks.length);
  const clock = new VirtualTime();
  const tiles: { readonly request: string; readonly atMs: number }[] = [];
  const verifier = new ChannelVerifier({
    ...{ channel: CHANNEL, crypto, clock, verify: true, state: null },
    genesis: model.blocks[0]!.bytes,
    pin: new ChannelPin(CHANNEL, model.channelId),
    fetch: async (number) => model.blocks[number]!,
    async read(request) {
      if (request.startsWith('tile/entries')) tiles.push({ request, atMs: clock.monotonicMs() });
      await new Promise<void>((resolve) => clock.after(100, resolve));
      const answer = serve(request)!;
      return typeof answer === 'string' ? utf8(answer) : answer;
    },
  });
  const excerpts = [1, 300, 301, 600, 601].map((number) => {
    const head = model.blocks[number]!;
    const transaction = transactionAt(head.body, 0);
    const path = merklePathOf(crypto, head, 0);
    return { head, index: 0, transaction, bytes: encodeTransaction(transaction), path };
  });
  const verifying = verifier.verifyExcerpts(excerpts, Deadline.perStep({ clock }));
  await clock.pass(5_000);
  expect(await verifying).toMatchObject(excerpts.map(() => ({ certified: true })));
  const later = tiles.filter(({ request }) => /00[12]$/.test(request));
  expect(later.map(({ atMs }) => atMs)).toEqual([later[0]!.atMs, later[0]!.atMs]);
});
