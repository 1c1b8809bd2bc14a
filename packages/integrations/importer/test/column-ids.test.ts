import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { ColumnIds, headerNameIn } from '../src/column-ids.ts';
import { openLines } from '../src/line-input.ts';

async function idsIn(text: string, column: string, idPrefix?: string): Promise<string[]> {
  const path = join(temporaryFolder(), 'orders.csv');
  writeFileSync(path, text);
  const input = await openLines(path, { columnName: headerNameIn(column), idPrefix });
  const ids = await ColumnIds.of(column, input);
  const found: string[] = [];
  for await (const record of input.records()) found.push(ids.idOf(record));
  return found;
}

test.each([
  ['Nr,Name\n17,a\n18,b\n', 'nr'],
  ['Orders,\n,\nName;Nr\na;17\nb;18\n', 'Nr '],
  ['Nr,Name,Nr\n17,a,17\n18,b,18\n', 'Nr'],
  ['17\ta\n18\tb\n', '1'],
  ['\ufeff"17";"a; b"\r\n"18";"c"\r\n', '1'],
  ['{"Nr":17}\n{"Nr":"18"}\n', 'Nr'],
])('%j takes its ids from column %s', async (text, column) => {
  expect(await idsIn(text, column)).toEqual(['17', '18']);
  expect(await idsIn(text, column, 'may')).toEqual(['may-17', 'may-18']);
});

test('a JSON integer is an id with all its digits', async () => {
  const text = '{"Nr":1790000000000000001}\n{"Nr":1790000000000000002}\n{"Nr":17.0}\n';
  expect(await idsIn(text, 'Nr')).toEqual(['1790000000000000001', '1790000000000000002', '17']);
});

test('any text in a column yields a valid id, regardless of Unicode normalization', async () => {
  const [id = ''] = await idsIn('Nr,a\nBüro 17,b\n', 'Nr');
  expect(id).toMatch(/^sha256-/);
  expect(await idsIn('Nr,a\n Bu\u0308ro 17\u200b,b\n', 'Nr')).toEqual([id]);
});

test.each([
  ['Nr,a\n17,b\n18,c\n17,d\n,e\n', 'Nr', /lines 2 and 4 both have "17"; line 5 has an empty id/],
  ['Nr,a,nr\n17,b,5\n', 'Nr', /line 2 has different values in columns 1 and 3/],
  ['a,b\n1,2\n', '3', /line 2 has no column 3/],
  ['{"Nr":1.5}\n', 'Nr', /line 1 has 1.5 instead of a string or an integer/],
  ['{"Nr":null}\n{"Nr":{}}\n', 'Nr', /line 1 has null .*; line 2 has an object/],
  ['{"a":{"Nr":1}}\n', 'Nr', /line 1 has no such top-level property/],
  ['{Nr: 1}\n', 'Nr', /line 1 is not valid JSON/],
])('%j is rejected before anything is ordered', async (text, column, cause) => {
  const path = join(temporaryFolder(), 'orders.csv');
  writeFileSync(path, text);
  const input = await openLines(path, {
    columnName: headerNameIn(column),
    headerRows: text.startsWith('{') ? 0 : 1,
  });
  await expect(ColumnIds.of(column, input)).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.stringMatching(cause),
  });
});

test('an unknown column is rejected with a list of the existing ones', async () => {
  const path = join(temporaryFolder(), 'orders.csv');
  writeFileSync(path, 'Nr,Name\n17,a\n');
  const input = await openLines(path, { columnName: 'Number', headerRows: 1 });
  await expect(ColumnIds.of('Number', input)).rejects.toThrow(/its columns are "Nr", "Name"/);
});

test('if a row of units follows the header row, the error advises skipping it with --header-rows', async () => {
  const path = join(temporaryFolder(), 'orders.csv');
  writeFileSync(path, 'Nr,Amount\n-,EUR\n17,12.50\n');
  await expect(openLines(path, { columnName: 'Nr' })).rejects.toThrow(
    /2 header rows, .* --header-rows 2 to submit 1 transaction, or --records lines to/,
  );
  const ids = await ColumnIds.of('Nr', await openLines(path, { columnName: 'Nr', headerRows: 2 }));
  expect(ids.idOf({ number: 3, bytes: Buffer.from('17,12.50') })).toBe('17');
});
