import { encodeBodyTransaction, parseTxId, utf8 } from '@cairn/ledger';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { PAGE_ROWS, readRows } from '../../src/model/transaction-rows.ts';

const channel = new ModelChannel();
const ids = ['config-0'];
for (const count of [1, 60, 2, 25, 1, 1, 24, 7]) {
  const added = Array.from({ length: count }, (_, index) => `tx-${channel.size}-${index}`);
  channel.append(
    ...added.map((id) => encodeBodyTransaction({ id: parseTxId(id), payload: utf8(id) })),
  );
  ids.push(...added);
}

const source = {
  prefetch: () => {},
  check: async (number: number) => ({
    header: null,
    block: channel.blocks[number]!,
    byteCount: 0,
    checks: [],
  }),
};

test.each([1, -1] as const)(
  'pages in direction %i contain every transaction once',
  async (step) => {
    const pages: (string | null)[][] = [];
    let start = step > 0 ? { block: 0, index: 0 } : { block: 1e9, index: 0 };
    for (;;) {
      const rows = await readRows(source, channel.size, start, step);
      const last = rows.at(-1);
      if (last === undefined) break;
      pages.push(rows.map(({ id }) => id));
      start = { block: last.block, index: last.index + step };
    }
    expect(pages.flat()).toEqual(step > 0 ? ids : ids.toReversed());
    expect(pages.slice(0, -1).every(({ length }) => length === PAGE_ROWS)).toBe(true);
  },
);
