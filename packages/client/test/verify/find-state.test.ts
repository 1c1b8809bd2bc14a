/**
 * Tests deriving a channel's trusted state after recoveries, and building proofs from that state.
 */
import {
  blockConsistency,
  formatCheckpoint,
  formatUpdate,
  orThrow,
  parseCheckpoint,
  proveTransaction,
  utf8,
  votersOf,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import {
  firstVoters,
  ModelChannel,
  repliesOf,
  type Serve,
  signerOf,
} from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import { findState } from '../../src/verify/find-state.ts';
import { LightClient } from '../../src/verify/light-client.ts';
import { proofSince } from '../../src/verify/proof-endings.ts';
import { type LightFetch, TreeSource } from '../../src/verify/tree-source.ts';
import { parseState, trustFromGenesis, verifyProof } from '../../src/verify/verify-proof.ts';

const administrators = [signerOf(101), signerOf(102)];

const over =
  (serve: Serve): LightFetch =>
  async (request) => {
    const reply = serve(request);
    return typeof reply === 'string' ? utf8(reply) : reply;
  };

const sourceOf = (channel: ModelChannel, serve: Serve = repliesOf(channel)) => ({
  genesis: channel.genesis,
  crypto,
  fetch: over(serve),
  now: () => channel.timeS * 1000 + 1_000,
});

const find = (channel: ModelChannel, before: string | null = null, serve?: Serve) =>
  findState(sourceOf(channel, serve), before);

/**
 * Returns block 0 plus `blocks` further blocks. A different `note` gives a different history of the
 * same channel.
 */
function grown(blocks: number, approvers = administrators, note = ''): ModelChannel {
  const channel = new ModelChannel(firstVoters, 'mychannel', approvers);
  channel.grow(blocks, note);
  return channel;
}

describe('the trusted state of a channel', () => {
  test('is derived from the proofs of voter changes if they lead to the current voters', async () => {
    const channel = grown(3);
    const first = await find(channel);
    expect(first).toMatchObject({ isProved: true, lost: null });
    channel.grow(300);
    const next = await find(channel, first.state);
    expect(next).toMatchObject({ isProved: true, lost: null });
    expect(next.state).not.toBe(first.state);
  });

  test("is derived from administrators' approvals after a recovery", async () => {
    const channel = grown(3);
    const before = await find(channel);
    channel.recover(2);
    channel.grow(2);
    channel.recover(3);
    channel.grow(400);
    for (const known of [null, before.state]) {
      const found = await find(channel, known);
      expect(found).toMatchObject({ isProved: true, lost: null });
      expect(found.voters).toEqual(votersOf(channel.config));
      const light = new LightClient({ ...sourceOf(channel), state: found.state });
      expect((await light.update()).height).toBe(channel.size);
    }
  });

  test('is marked as unproved after a recovery if the channel has no administrators', async () => {
    const channel = grown(3, []);
    channel.recover(2);
    expect(await find(channel)).toMatchObject({ isProved: false, lost: null });
  });

  test('can be derived from an earlier trusted state whose keys the user has checked manually', async () => {
    const channel = grown(3, []);
    channel.recover(2);
    const { state } = await find(channel);
    channel.exchange([
      [4, 0],
      [5, 0],
      [6, 0],
    ]);
    expect(await find(channel, state)).toMatchObject({ isProved: true, lost: null });
  });

  test('reports which blocks covered by the previous trusted state were discarded by a recovery', async () => {
    const before = await find(grown(9));
    const channel = grown(5);
    channel.recover(1);
    expect(await find(channel, before.state)).toMatchObject({ isProved: true, lost: [6, 9] });
    channel.grow(20);
    const found = await find(channel, before.state);
    expect(found.lost).toEqual([6, 9]);
    expect(await find(channel, found.state)).toMatchObject({ isProved: true, lost: null });
  });

  const badRecoveries: readonly (readonly [string, () => ModelChannel])[] = [
    [
      'that no administrator approved',
      () => {
        const channel = grown(3);
        channel.recover(2, []);
        return channel;
      },
    ],
    [
      'that a stranger approved',
      () => {
        const channel = grown(3);
        channel.recover(2, [signerOf(103)]);
        return channel;
      },
    ],
  ];
  test.each(badRecoveries)('is not derived from a recovery %s', async (_, make) => {
    await expect(find(make())).rejects.toMatchObject({ code: 'VERIFICATION_FAILED' });
  });

  test('is not derived from a checkpoint with too few signatures', async () => {
    const channel = grown(3);
    channel.recover(2);
    const few = channel.checkpoint({ by: votersOf(channel.config).slice(0, 1) });
    const serve: Serve = (request) => {
      const [kind, size] = request.split(' ');
      if (kind !== 'update') return repliesOf(channel)(request);
      const hashes = blockConsistency(crypto, channel.read, Number(size), channel.size);
      return formatUpdate(Number(size), hashes, few);
    };
    await expect(find(channel, null, serve)).rejects.toMatchObject({ code: 'VERIFICATION_FAILED' });
  });

  test('is not derived from a different history that no recovery explains', async () => {
    const before = await find(grown(5));
    const forged = grown(9, administrators, 'forged');
    await expect(find(forged, before.state)).rejects.toMatchObject({ code: 'FORKED' });
    // A recovery can explain differences only at or after the block at which it took place.
    forged.recover(1);
    await expect(find(forged, before.state)).rejects.toMatchObject({ code: 'VERIFICATION_FAILED' });
  });
});

describe('a proof for a reader who has a trusted state', () => {
  const rootOf = (channel: ModelChannel, state: string) =>
    parseState(crypto, trustFromGenesis(crypto, channel.genesis), state);

  function proofIn(channel: ModelChannel, number: number): string {
    const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
    return proveTransaction(source, channel.blocks[number]!, 0, []);
  }

  const proveFor = (channel: ModelChannel, state: string, number: number): Promise<string> =>
    proofSince(
      rootOf(channel, state),
      proofIn(channel, number),
      new TreeSource(crypto, over(repliesOf(channel))),
    );

  test('uses the Merkle tree of that state, or includes proofs of the voter changes since that state', async () => {
    const channel = grown(300, []);
    const { state } = await find(channel);
    for (const voters of [
      [1, 2, 4],
      [4, 5, 6],
      [7, 8, 9],
    ]) {
      channel.exchange(voters.map((id) => [id, 0]));
      channel.grow(3);
    }
    const { genesis } = channel;
    const old = await proveFor(channel, state, 7);
    expect(verifyProof(old, { genesis, state, crypto })).toMatchObject({ block: 7, height: 301 });
    expect(old.length).toBeLessThan(2_500);
    const number = channel.size - 1;
    const recent = await proveFor(channel, state, number);
    expect(verifyProof(recent, { genesis, state, crypto }).block).toBe(number);
    const { state: newest } = await find(channel, state);
    expect((await proveFor(channel, newest, 7)).length).toBeLessThan(recent.length);
  });

  test('needs a new state after a recovery, unless the old state covers the block and lost no blocks', async () => {
    const [{ state: whole }, { state: cut }] = [await find(grown(5)), await find(grown(9))];
    const channel = grown(5);
    channel.recover(1);
    channel.grow(20);
    const { genesis } = channel;
    const old = await proveFor(channel, whole, 3);
    expect(verifyProof(old, { genesis, state: whole, crypto }).block).toBe(3);
    const number = channel.size - 1;
    for (const [state, block] of [
      [whole, number],
      [cut, number],
      [cut, 3],
    ] as const) {
      await expect(proveFor(channel, state, block)).rejects.toMatchObject({ code: 'PIN_NEEDED' });
    }
    const { state } = await find(channel, cut);
    const recent = await proveFor(channel, state, number);
    expect(verifyProof(recent, { genesis, state, crypto }).block).toBe(number);
    expect(() => verifyProof(recent, { genesis, crypto })).toThrow();
  });
});

test("a supplied checkpoint updates a light client only if the channel's voters signed the checkpoint", async () => {
  const channel = grown(3);
  channel.recover(2);
  const { text } = channel.checkpoint();
  const unsigned: Serve = (request) => {
    if (!request.startsWith('update')) return repliesOf(channel)(request);
    const [signature] = channel.checkpoint().signatures;
    const checkpoint = orThrow(
      parseCheckpoint(formatCheckpoint(channel.checkpoint(), [signature!])),
    );
    return formatUpdate(channel.size, [], checkpoint);
  };
  const light = new LightClient({ ...sourceOf(channel, unsigned), checkpoint: text });
  const { state } = light;
  await expect(light.update()).rejects.toMatchObject({ code: 'STALE' });
  expect(light.state).toBe(state);
  const honest = new LightClient({ ...sourceOf(channel), checkpoint: text });
  expect((await honest.update()).height).toBe(channel.size);
});
