import {
  type Block,
  BODY_OFFSET,
  buildBlock,
  encodeTransaction,
  merklePathOf,
  TILE_WIDTH,
  transactionAt,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import {
  firstVoters,
  ModelChannel,
  repliesOf,
  signerOfNode,
} from '@cairn/test/support/model-channel';
import { beforeAll, describe, expect, test } from 'vitest';
import { Deadline } from '../../src/call/deadline.ts';
import { ChannelPin } from '../../src/pin.ts';
import { ChannelVerifier } from '../../src/verify/channel-verifier.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { VirtualTime } from '../support/virtual-time.ts';

test('excerpts from distant blocks request their tiles concurrently, and each tile once', async () => {
  const model = new ModelChannel(firstVoters, CHANNEL);
  model.grow(3 * TILE_WIDTH);
  const serve = repliesOf(model, model.blocks.length);
  const clock = new VirtualTime();
  const tiles: { readonly request: string; readonly atMs: number }[] = [];
  const verifier = new ChannelVerifier({
    ...{ channel: CHANNEL, crypto, clock, verify: true, state: null },
    genesis: model.blocks[0]!.bytes,
    pin: new ChannelPin(CHANNEL, model.channelId),
    fetch: async (number) => model.blocks[number]!,
    fetchHistory: async (number) => [model.blocks[number]!],
    async read(request) {
      if (request.startsWith('tile/entries')) tiles.push({ request, atMs: clock.monotonicMs() });
      await new Promise<void>((resolve) => clock.after(100, resolve));
      const reply = serve(request)!;
      return typeof reply === 'string' ? utf8(reply) : reply;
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

describe('a configuration history', () => {
  const model = new ModelChannel(firstVoters, CHANNEL);
  const changes: Block[] = [];

  beforeAll(() => {
    for (const id of [4, 5, 6]) {
      model.exchange([
        [1, 0],
        [2, 0],
        [id, 0],
      ]);
      changes.push(model.blocks.findLast(({ header }) => header.kind === 'config')!);
      model.grow(TILE_WIDTH);
    }
  });

  /** Verifies the newest block. Every request takes 100 ms. */
  async function verifyNewest(blocks: readonly Block[]) {
    const serve = repliesOf(model, model.blocks.length);
    const clock = new VirtualTime();
    const tilesAtMs = new Map<string, number>();
    const verifier = new ChannelVerifier({
      ...{ channel: CHANNEL, crypto, clock, verify: true, state: null, genesis: null },
      pin: new ChannelPin(CHANNEL, model.channelId),
      fetch: async (number) => blocks[number]!,
      async fetchHistory(newest) {
        const isConfig = (number: number) => blocks[number]?.header.kind === 'config';
        const isLink = (_: Block, at: number) => isConfig(at) || isConfig(at + 1);
        return blocks
          .slice(0, newest + 1)
          .filter(isLink)
          .toReversed();
      },
      async read(request) {
        if (request.startsWith('tile/entries')) tilesAtMs.set(request, clock.monotonicMs());
        await new Promise<void>((resolve) => clock.after(100, resolve));
        const reply = serve(request)!;
        return typeof reply === 'string' ? utf8(reply) : reply;
      },
    });
    const outcome = verifier.signatures.verify(blocks.at(-1)!).catch((error: unknown) => error);
    await clock.pass(30_000);
    return { outcome: await outcome, tilesAtMs };
  }

  test('is checked against the certified tree with concurrent requests for tiles', async () => {
    const { outcome, tilesAtMs } = await verifyNewest(model.blocks);
    expect(outcome).toMatchObject({ config: { number: changes.at(-1)!.header.number } });
    expect(tilesAtMs.get('tile/entries/000')).toBeGreaterThan(0);
    expect(tilesAtMs.get('tile/entries/000')).toBe(tilesAtMs.get('tile/entries/001'));
  });

  test('is rejected if one voter has replaced a config block in the middle', async () => {
    const { header, bytes } = changes[1]!;
    const forger = model.config.nodes.find(({ id }) => id <= 2 && id !== header.proposer)!;
    const forged = buildBlock({
      crypto,
      signer: signerOfNode(forger),
      header: { ...header, proposer: forger.id },
      parts: [bytes.subarray(BODY_OFFSET)],
    });
    const { outcome } = await verifyNewest(model.blocks.with(header.number, forged));
    expect(outcome).toMatchObject({
      code: 'VERIFICATION_FAILED',
      message: expect.stringContaining(`Block ${header.number} of ${CHANNEL} differs`),
    });
  });
});
