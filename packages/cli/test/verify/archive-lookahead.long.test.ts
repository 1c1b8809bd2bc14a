/** An audit on worker threads must find exactly what an audit on one thread finds. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Archiver, type AuditOptions, auditArchive, locateArchive } from '@cairn/archiver';
import type { ChannelClient } from '@cairn/client';
import { LightClient } from '@cairn/client/verification';
import { blockFilePath, HEADER_BYTES, TILE_WIDTH, toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { firstVoters, ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { SignatureLookahead } from '../../src/verify/signature-lookahead.ts';

const HEIGHT = 3 * TILE_WIDTH + 10;
const { signal } = new AbortController();
const directory = temporaryFolder(afterAll);
const model = new ModelChannel(firstVoters, 'mychannel');
const streamStarts: number[] = [];

beforeAll(async () => {
  model.grow(HEIGHT - 1);
  const fetch = async (request: string) => {
    const reply = repliesOf(model, HEIGHT)(request);
    return typeof reply === 'string' ? utf8(reply) : reply;
  };
  const channel = {
    name: 'mychannel',
    height: async () => HEIGHT,
    readTree: fetch,
    blocks({ from, to }: { from: number; to: number }) {
      streamStarts.push(from);
      return model.blocks
        .slice(from, to + 1)
        .map(({ hash, bytes }) => ({ hash: toHex(hash), bytes }));
    },
  } as unknown as ChannelClient;
  const light = new LightClient({ genesis: model.genesis, crypto: nodeCrypto, fetch });
  const options = { channel, channelId: model.channelId, light, directory, signal };
  await new Archiver({ ...options, isChecking: false, timeoutMs: 0 }).copy(true);
});

/** Without a reader, the audit continues after a fault. */
async function audit(hasReader: boolean, lookahead?: AuditOptions['lookahead']) {
  const read: number[] = [];
  const genesis = { bytes: model.genesis, channel: 'mychannel', channelId: model.channelId };
  const { faults, verified } = await auditArchive({
    ...(await locateArchive(directory, genesis, signal)),
    genesis,
    state: undefined,
    ...(hasReader && { read: async ({ header }) => void read.push(header.number) }),
    signal,
    ...(lookahead && { lookahead }),
  });
  return {
    readCount: hasReader ? read.length : verified,
    faults: faults.map(({ message }) => message),
  };
}

async function auditBothWays(hasReader = true) {
  const lookahead = new SignatureLookahead(0);
  const result = await audit(hasReader, lookahead).finally(() => lookahead.close());
  expect(result).toEqual(await audit(hasReader));
  return result;
}

/** Changes or removes the file of a block for the rest of the test. `start` is the block's offset. */
function change(number: number, edit: (file: Buffer, start: number) => Buffer | null): void {
  const index = Math.floor(number / TILE_WIDTH);
  const width = Math.min(TILE_WIDTH, HEIGHT - index * TILE_WIDTH);
  const path = join(directory, blockFilePath({ index, width }));
  const intact = readFileSync(path);
  onTestFinished(() => writeFileSync(path, intact));
  const edited = edit(Buffer.from(intact), intact.indexOf(model.blocks[number]!.bytes));
  if (edited === null) rmSync(path);
  else writeFileSync(path, edited);
}

test('complete files share one stream, and pass the audit', async () => {
  expect(streamStarts).toEqual([0, 3 * TILE_WIDTH]);
  expect(await auditBothWays()).toEqual({ readCount: HEIGHT, faults: [] });
});

const NUMBERS = [1, 63, 64, 255, 256, 400, HEIGHT - 1];

test.each(
  NUMBERS.flatMap((number) => [['signature', number] as const, ['payload', number] as const]),
)('a flipped bit in the %s of block %i is reported with that number', async (part, number) => {
  const offset = part === 'signature' ? HEADER_BYTES + 3 : model.blocks[number]!.bytes.length - 1;
  change(number, (file, start) => {
    file[start + offset]! ^= 1;
    return file;
  });
  expect(await auditBothWays()).toEqual({
    readCount: number,
    faults: [expect.stringContaining(`block ${number}:`)],
  });
});

test.each(NUMBERS)('a file that ends within block %i is read up to that block', async (number) => {
  change(number, (file, start) => file.subarray(0, start + 10));
  expect(await auditBothWays()).toEqual({ readCount: number, faults: ['it is too short'] });
});

const DAMAGE: Record<string, Parameters<typeof change>[1]> = {
  missing: () => null,
  'too short': (file, start) => file.subarray(0, start),
  'too long': (file) => Buffer.concat([file, Buffer.of(0)]),
  'not signed': (file, start) => file.fill(0, start + HEADER_BYTES, start + HEADER_BYTES + 8),
};

test.each(Object.keys(DAMAGE).flatMap((fault) => [[fault, 300] as const, [fault, 600] as const]))(
  'reading ahead attributes a fault (%s) to the file of block %i, and verifies the other files',
  async (fault, number) => {
    change(number, DAMAGE[fault]!);
    expect(await auditBothWays(false)).toEqual({
      readCount: HEIGHT - TILE_WIDTH,
      faults: [expect.stringContaining(fault)],
    });
  },
);

test('complete files share one lookahead queue, and each block is read once', async () => {
  const lookahead = new SignatureLookahead(0);
  onTestFinished(() => lookahead.close());
  const runLengths: number[] = [];
  await audit(true, {
    crypto: lookahead.crypto,
    readAhead(batches, blockOf) {
      const run = runLengths.push(0) - 1;
      return lookahead.readAhead(batches, (item) => {
        const block = blockOf(item);
        if (block !== undefined) runLengths[run]! += 1;
        return block;
      });
    },
  });
  expect(runLengths).toEqual([3 * TILE_WIDTH, 10]);
});
