import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CRC32_RESIDUE } from '../../src/format/records.ts';

test('the checksum is the standard CRC-32', () => {
  expect(crc32(Buffer.from('123456789'))).toBe(0xcbf43926);
});

test('the checksum of any data followed by its own checksum is a constant', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), fc.nat(), (bytes, bit) => {
      const record = Buffer.alloc(bytes.length + 4);
      record.set(bytes);
      record.writeUInt32LE(crc32(bytes), bytes.length);
      expect(crc32(record)).toBe(CRC32_RESIDUE);
      record[(bit >> 3) % record.length]! ^= 1 << (bit & 7);
      expect(crc32(record)).not.toBe(CRC32_RESIDUE);
    }),
  );
});
