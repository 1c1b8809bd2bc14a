/** Logs that resemble tables, tables with a short header, and records above the size limit. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { describe, expect, test } from 'vitest';
import { ColumnIds } from '../src/column-ids.ts';
import { type LineOptions, openLines } from '../src/line-input.ts';

function open(name: string, text: string, options: LineOptions = {}) {
  const path = join(temporaryFolder(), name);
  writeFileSync(path, text);
  return openLines(path, options);
}

describe('a log whose first lines resemble a header', () => {
  const log = `LOG:  checkpoint starting: time
LOG:  checkpoint complete: 0 added, 0 removed, 0 recycled
LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,select 1,<none>
LOG:  AUDIT: SESSION,2,1,READ,SELECT,,,select 2,<none>
`;

  test.each(['a.log', 'a.csv'])('has no header with --records lines in %s', async (name) => {
    expect((await open(name, log, { records: 'lines' })).recordCount).toBe(4);
    expect((await open(name, log, { records: 'lines', headerRows: 1 })).recordCount).toBe(3);
  });

  test.each([log, `${log}LOG:  shutting down\n`])(
    'keeps every line under the first advice (%#)',
    async (text) => {
      const message = await open('a.log', text).catch((error: Error) => error.message);
      expect(/ (--[\w-]+ \w+)/.exec(`${message}`)?.[1]).toBe('--records lines');
    },
  );
});

test('a JSON line that contains the name of the id property is not a header', async () => {
  const text = '{"id":1}\n{"id":2,"fields":["a","id","b"]}\n{"id":3}\n';
  expect((await open('a.jsonl', text, { columnName: 'id' })).recordCount).toBe(3);
});

describe('a table with a short header', () => {
  const options = { records: 'csv', headerRows: 1 } as const;
  const event = 'Info,4624,"Signed in.\r\n\r\n\tAccount:\tuser-7"\r\n';

  test.each([
    [event, 1],
    [event.repeat(60), 60],
    [`Info,4624,\n${event}`, 2],
    ['Info,start,ok\nError,stop,failed\n', 2],
  ])('is accepted if its records agree (%#)', async (rows, count) => {
    const text = `Level,Event\r\n${rows}`;
    expect((await open('a.csv', text, options)).recordCount).toBe(count);
    await expect(open('a.csv', text)).rejects.toThrow(`--header-rows 1 to submit ${count} `);
  });

  test.each(['Info,46', 'Info,4624,a,b'])('is rejected with the row %j', async (row) => {
    const opened = open('a.csv', `Level,Event\n${event}${event}${row}\n`, options);
    await expect(opened).rejects.toThrow(/line 8 has \d columns, but line 2 has 3/);
  });

  test('takes ids from a column number, but not from a name', async () => {
    const input = await open('a.csv', 'number,pay\n1,17,5\n2,18,5\n', options);
    await expect(ColumnIds.of('number', input)).rejects.toThrow('Pass a column number');
    const ids = await ColumnIds.of('2', input);
    expect(ids.idOf({ number: 2, bytes: Buffer.from('1,17,5') })).toBe('17');
  });
});

const long = 'x'.repeat(400_000);

test.each([
  ['wrapped events', 'json', JSON.stringify({ Records: [{ long }, { long }] })],
  ['a cell with several long lines', 'csv', `1,"${long}\n${long}\nend"\n`],
  ['a cell with one oversized line', 'csv', `1,"${long}${long}\nend"\n`],
] as const)('an oversized record of %s is called too large', async (_, records, text) => {
  await expect(open('a.txt', text, { records })).rejects.toThrow(
    /too large: .* line 1 has more than 655,149 bytes/,
  );
});
