/**
 * Tests copies of a channel against a model cluster. A copy is certified as it grows, and can be
 * verified without the cluster.
 */

import { encodeBodyTransaction, toHex, transactionAt, utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import { CopyAudit, certifyCopy, type Handover } from '../../src/verify/copies.ts';
import { LightClient } from '../../src/verify/light-client.ts';

interface Copy {
  readonly blocks: Uint8Array[];
  readonly certificate: string;
  readonly handovers: readonly Handover[];
}

function lightOf(channel: ModelChannel): LightClient {
  const serve = repliesOf(channel);
  const fetch = async (request: string) => {
    const reply = serve(request);
    return typeof reply === 'string' ? utf8(reply) : reply;
  };
  return new LightClient({ genesis: channel.genesis, fetch, crypto });
}

/** Copies the first `size` blocks, although the voters have certified all of them. */
async function copyOf(channel: ModelChannel, size = channel.size): Promise<Copy> {
  const serve = repliesOf(channel);
  const light = lightOf(channel);
  const { hash } = channel.blocks[size - 1]!;
  const last = { number: size - 1, hash: toHex(hash) };
  const certified = await certifyCopy(light, last, String(serve(`proof ${size - 1}`)), 1);
  const blocks = channel.blocks.slice(0, size).map(({ bytes }) => bytes);
  return { blocks, certificate: certified.text, handovers: certified.handovers };
}

/** Returns the first bad block, or whether all blocks are certified. */
async function judge(channel: ModelChannel, { blocks, certificate, handovers }: Copy) {
  const audit = new CopyAudit({ genesis: channel.genesis, crypto });
  const from = (number: number) => handovers.find((each) => each.number >= number)?.text ?? null;
  const certified = await audit.certify(certificate, async (number) => from(number));
  const bad = blocks.flatMap((bytes, number) =>
    audit.judge(number, bytes, []) === null ? [] : [number],
  );
  return { bad, isCertified: audit.isCertified, blocks: certified.blocks };
}

const whole = { bad: [], isCertified: true };

describe('a copy of a channel', () => {
  test('verifies at any length, even if the voters have certified more blocks since', async () => {
    const channel = new ModelChannel();
    channel.grow(20);
    for (let size = 1; size <= channel.size; size++) {
      expect(await judge(channel, await copyOf(channel, size))).toEqual({ ...whole, blocks: size });
    }
  });

  test('verifies from block 0 even if the voters changed after the end of the copy', async () => {
    const channel = new ModelChannel();
    channel.grow(3);
    channel.exchange([
      [1, 0],
      [4, 0],
      [5, 0],
    ]);
    channel.grow(3);
    channel.exchange([
      [4, 0],
      [5, 0],
      [6, 0],
    ]);
    channel.grow(3);
    for (const size of [2, channel.size]) {
      const copy = await copyOf(channel, size);
      expect(copy.handovers.length).toBeGreaterThan(0);
      expect(await judge(channel, copy)).toEqual({ ...whole, blocks: size });
      await expect(judge(channel, { ...copy, handovers: [] })).rejects.toThrow('does not verify');
    }
  });

  test('has no transaction data in its headers', () => {
    const channel = new ModelChannel();
    channel.grow(1);
    const audit = new CopyAudit({ genesis: channel.genesis, crypto });
    audit.judge(0, channel.genesis, []);
    const block = channel.blocks[1]!;
    const last = transactionAt(block.body, block.header.transactionCount - 1);
    const head = block.bytes.subarray(0, -encodeBodyTransaction(last).length);
    expect(audit.judge(1, head, [last])).toBe('its header has the wrong length');
  });

  test('fails verification at the altered block, whichever part was changed', () => {
    const channel = new ModelChannel();
    channel.grow(2);
    for (const [number, { bytes }] of channel.blocks.entries()) {
      for (let at = 0; at < bytes.length; at += 13) {
        const changed = bytes.with(at, bytes[at]! ^ 1);
        const audit = new CopyAudit({ genesis: channel.genesis, crypto });
        const faults = channel.blocks.map((block, each) =>
          audit.judge(each, each === number ? changed : block.bytes, []),
        );
        const bad = faults.flatMap((fault, each) => (fault === null ? [] : [each]));
        expect([bad, audit.isCertified], `${number} ${at}`).toEqual([[number], false]);
      }
    }
  });

  test('is not certified if its newest blocks are missing or from another history', async () => {
    const [channel, other] = [new ModelChannel(), new ModelChannel()];
    channel.grow(5);
    other.grow(4);
    other.grow(1, 'other');
    const copy = await copyOf(channel);
    const short = { ...copy, blocks: copy.blocks.slice(0, -1) };
    expect(await judge(channel, short)).toMatchObject({ bad: [], isCertified: false });
    const forked = { ...copy, blocks: (await copyOf(other)).blocks };
    expect(await judge(channel, forked)).toMatchObject({ bad: [], isCertified: false });
  });

  test('reports an altered config block, and the later blocks that cannot be verified without it', async () => {
    const channel = new ModelChannel();
    channel.grow(2);
    channel.exchange([
      [1, 0],
      [2, 0],
      [3, 0],
      [4, 0],
    ]);
    channel.grow(2);
    const copy = await copyOf(channel);
    const config = channel.blocks.findLast(({ header }) => header.kind === 'config')!;
    const { number } = config.header;
    const blocks = copy.blocks.with(number, config.bytes.with(300, 0));
    const { bad } = await judge(channel, { ...copy, blocks });
    expect(bad).toEqual(blocks.map((_, each) => each).slice(number));
  });

  test('can be stored as separate rows for block heads and for transactions', async () => {
    const channel = new ModelChannel();
    channel.grow(3);
    const audit = new CopyAudit({ genesis: channel.genesis, crypto });
    const faults = channel.blocks.map(({ header, bytes, body }, number) =>
      header.kind === 'config'
        ? audit.judge(number, bytes, [])
        : audit.judge(
            number,
            bytes.subarray(0, 206),
            [0, 1].map((at) => transactionAt(body, at)),
          ),
    );
    expect(faults).toEqual([null, null, null, null]);
  });
});

test('overlapping calls of certifyCopy can share a light client across a change of voters', async () => {
  const channel = new ModelChannel();
  const serve = repliesOf(channel);
  const certify = (light: LightClient, number: number, proof: string) =>
    certifyCopy(light, { number, hash: toHex(channel.blocks[number]!.hash) }, proof, 1);
  channel.grow(3);
  const proofs = new Map([[2, String(serve('proof 2'))]]);
  channel.exchange([
    [1, 0],
    [4, 0],
    [5, 0],
  ]);
  channel.grow(3);
  for (const number of [channel.size - 1, 1]) proofs.set(number, String(serve(`proof ${number}`)));

  const light = lightOf(channel);
  const certificates = await Promise.all([...proofs].map((each) => certify(light, ...each)));

  for (const [at, [number, proof]] of [...proofs].entries()) {
    const { text, handovers } = certificates[at]!;
    expect(certificates[at]).toEqual(await certify(lightOf(channel), number, proof));
    const blocks = channel.blocks.slice(0, number + 1).map(({ bytes }) => bytes);
    const result = await judge(channel, { blocks, certificate: text, handovers });
    expect(result).toEqual({ ...whole, blocks: number + 1 });
  }
});
