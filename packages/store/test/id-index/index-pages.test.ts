import * as fc from 'fast-check';
import { test } from 'vitest';
import { CHECKSUM_BYTES, LEAF_BYTES } from '../../src/format/records.ts';
import { buildPages } from '../../src/id-index/pages.ts';

test('records that are written in place equal the concatenation of their fields', async () => {
  const transaction = fc.record({
    id: fc.stringMatching(/^[!-~]{1,64}$/),
    leaf: fc.uint8Array({ minLength: 32, maxLength: 32 }),
  });
  await fc.assert(
    fc.property(fc.maxSafeNat(), fc.array(transaction), (block, transactions) => {
      const ids = {
        bytes: Buffer.from(transactions.map(({ id }) => id.padEnd(64)).join('')),
        count: transactions.length,
        idStarts: Uint32Array.from(transactions, (_, at) => 64 * at),
        idLengths: Uint8Array.from(transactions, ({ id }) => id.length),
      };
      const leaves = Buffer.concat(transactions.map(({ leaf }) => leaf));
      const plain = transactions.flatMap(({ id, leaf }, position) => {
        const positionBytes = Buffer.alloc(12);
        positionBytes.writeUInt32BE(position, positionBytes.writeBigUInt64BE(BigInt(block)));
        return [Buffer.of(id.length), Buffer.from(id), positionBytes, leaf.subarray(0, LEAF_BYTES)];
      });
      const pages = buildPages([{ block, ids, leaves }]);
      const records = pages.map((page) => page.subarray(0, -CHECKSUM_BYTES));
      return Buffer.concat(records).equals(Buffer.concat(plain));
    }),
  );
});
