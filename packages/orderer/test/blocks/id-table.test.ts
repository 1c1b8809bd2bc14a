import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { IdTable, NO_LOCATION } from '../../src/blocks/id-table.ts';

/** Creates a table in which position n holds the nth id of the list. */
function tableOf(ids: readonly Buffer[], seed: number): IdTable {
  return new IdTable(seed, (location) => ids[location]!);
}

describe('the id table', () => {
  test('behaves like a map under any sets, replacements and deletions', async () => {
    const action = fc.record({ id: fc.nat(400), kind: fc.constantFrom('set', 'set', 'delete') });
    await fc.assert(
      fc.property(fc.array(action, { maxLength: 3_000 }), fc.nat(), (actions, seed) => {
        const ids: Buffer[] = [];
        const table = tableOf(ids, seed);
        const model = new Map<string, number>();
        for (const { id, kind } of actions) {
          const bytes = Buffer.from(`..id-${id}.`);
          const [start, length] = [2, bytes.length - 3];
          const text = bytes.toString('latin1', start, start + length);
          const location = model.get(text) ?? NO_LOCATION;
          expect(table.find(bytes, start, length)).toBe(location);
          if (kind === 'set') {
            ids.push(Buffer.from(text));
            table.set(bytes, start, length, ids.length - 1);
            model.set(text, ids.length - 1);
          } else if (location !== NO_LOCATION) {
            table.delete(bytes, start, length, ids.length);
            expect(table.find(bytes, start, length), 'it stands elsewhere').toBe(location);
            table.delete(bytes, start, length, location);
            model.delete(text);
          }
          expect(table.count).toBe(model.size);
        }
        for (const [text, location] of model) {
          expect(table.find(Buffer.from(text), 0, text.length)).toBe(location);
        }
      }),
      { numRuns: 30 },
    );
  });

  test('grows far beyond its initial size, and can delete every id', () => {
    const ids = Array.from({ length: 20_000 }, (_, at) => Buffer.from(`transaction-${at}`));
    const table = tableOf(ids, 99);
    for (const [location, id] of ids.entries()) table.set(id, 0, id.length, location);
    expect(ids.every((id, location) => table.find(id, 0, id.length) === location)).toBe(true);
    for (const [location, id] of ids.entries()) {
      if (location % 3 !== 0) table.delete(id, 0, id.length, location);
    }
    const found = ids.map((id) => table.find(id, 0, id.length));
    expect(found.every((location, at) => location === (at % 3 === 0 ? at : NO_LOCATION))).toBe(
      true,
    );
    for (const [location, id] of ids.entries()) table.delete(id, 0, id.length, location);
    expect(table.count).toBe(0);
  });
});
