import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteWriter } from '../../src/encoding/byte-writer.ts';

test('a writer keeps its bytes when it grows', async () => {
  const write = fc.tuple(fc.nat(3), fc.nat(5_000), fc.nat(255));
  await fc.assert(
    fc.property(fc.array(write, { maxLength: 40, size: 'max' }), (writes) => {
      const writers = [0, 1, 256, 4_096].map((bytes) => new ByteWriter(bytes));
      const plain = writers.map((): Buffer[] => []);
      for (const [writer, length, fill] of writes) {
        writers[writer]!.put(Buffer.alloc(length, fill));
        plain[writer]!.push(Buffer.alloc(length, fill));
      }
      const differing = writers.filter(
        (each, at) => !Buffer.concat(plain[at]!).equals(each.finish()),
      );
      expect(differing).toEqual([]);
    }),
  );
});
