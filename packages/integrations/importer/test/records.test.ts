/**
 * Model-labelled samples: tables and JSON as people save them, with the records that their authors
 * intended.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { describe, expect, test } from 'vitest';
import { normalizeRecord } from '../src/cells.ts';
import { type LineOptions, openLines } from '../src/line-input.ts';

const recordsOf = async (path: string, options: LineOptions): Promise<string[]> => {
  const found: string[] = [];
  const input = await openLines(path, options);
  for await (const { bytes } of input.records()) found.push(normalizeRecord(bytes));
  return found;
};

const adviceIn = (message: string): LineOptions => {
  const [, flags = ''] = /Add ((?:--[\w-]+ \w+ )+)to submit/.exec(message) ?? [];
  const words = flags.trim().split(' ');
  const values = words.flatMap((word, at) =>
    word.startsWith('--') ? [[word.slice(2), words[at + 1]!] as const] : [],
  );
  return Object.fromEntries(
    values.map(([name, value]) =>
      name === 'header-rows' ? ['headerRows', Number(value)] : [name, value],
    ),
  );
};

/** Returns the records that are submitted if the user follows the command's advice. */
async function asAdvised(path: string): Promise<{ records: string[]; message: string }> {
  try {
    return { records: await recordsOf(path, {}), message: '' };
  } catch (error) {
    const { message } = error as Error;
    return { records: await recordsOf(path, adviceIn(message)), message };
  }
}

interface Country {
  readonly separator: string;
  readonly titles: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

const countries: Readonly<Record<string, Country>> = {
  US: {
    separator: ',',
    titles: ['Customer', 'Amount', 'Date', 'Note'],
    rows: [
      ['Weber', '$1,300.00', '12/23/2026', 'two boxes; fragile'],
      ['Kaya', '$7.25', '1/5/2026', 'at the gate, by nine'],
      ['Nowak', '$12.50', '1/6/2026', ''],
    ],
  },
  Germany: {
    separator: ';',
    titles: ['Kunde', 'Betrag', 'Datum', 'Notiz'],
    rows: [
      ['Weber', '1.300,00 €', '23.12.2026', 'zwei Kisten, groß'],
      ['Kaya', '7,25 €', '05.01.2026', ''],
      ['Nowak', '12,50 €', '06.01.2026', 'vorher anrufen'],
    ],
  },
  France: {
    separator: ';',
    titles: ['Client', 'Montant', 'Date', 'Remarque'],
    rows: [
      ['Durand', '1\u202f300,00 €', '23/12/2026', ''],
      ['Petit', '7,25 €', '05/01/2026', 'à la porte'],
      ['Nowak', '12,50 €', '06/01/2026', 'deux caisses'],
    ],
  },
  Poland: {
    separator: ';',
    titles: ['Klient', 'Kwota', 'Data', 'Uwagi'],
    rows: [
      ['Lis', '1\u00a0300,00 zł', '23.12.2026', 'dwie skrzynki'],
      ['Nowak', '7,25 zł', '05.01.2026', ''],
      ['Wójcik', '12,50 zł', '06.01.2026', 'przy bramie'],
    ],
  },
};

const line = (cells: readonly string[], separator: string): string =>
  cells
    .map((cell) => (/["\n]/.test(cell) || cell.includes(separator) ? `"${cell}"` : cell))
    .join(separator);

/** The edits that people make to a table before saving it. */
const shapes: Readonly<Record<string, (country: Country) => readonly (readonly string[])[]>> = {
  'with titles': ({ titles, rows }) => [titles, ...rows],
  'below the name of the report': ({ titles, rows }) => [
    ['Report of 2026', '', '', ''],
    ['', '', '', ''],
    titles,
    ...rows,
  ],
  'with a note of two lines': ({ titles, rows: [first, ...others] }) => [
    titles,
    [...first!.slice(0, 3), 'one\ntwo'],
    ...others,
  ],
  'with a title of two lines': ({ titles, rows }) => [
    [...titles.slice(0, 3), 'Note\n(free)'],
    ...rows,
  ],
  'without titles': ({ rows }) => rows,
  'with cleared rows below': ({ titles, rows }) => [titles, ...rows, ['', '', '', '']],
};

const encodings: Readonly<Record<string, (text: string) => Buffer>> = {
  'CSV UTF-8': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`),
  'Unicode text': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
  'a plain file': (text) => Buffer.from(text.trimEnd()),
};

describe.each(Object.entries(countries))('a spreadsheet table from %s', (_, country) => {
  test.each(Object.entries(shapes))(
    '%s is parsed correctly after the user applies the suggested fix',
    async (shape, of) => {
      const folder = temporaryFolder();
      const rows = of(country);
      const orders = rows.filter(
        (cells) => /\d/.test(cells[1]!) && !cells[0]!.startsWith('Report'),
      );
      for (const [name, encode] of Object.entries(encodings)) {
        const separator = name === 'Unicode text' ? '\t' : country.separator;
        const path = join(folder, name === 'Unicode text' ? 'orders.txt' : 'orders.csv');
        writeFileSync(path, encode(rows.map((cells) => `${line(cells, separator)}\n`).join('')));
        const { records, message } = await asAdvised(path);
        const expected = orders.map((cells) =>
          normalizeRecord(Buffer.from(line(cells, separator))),
        );
        expect(records, `${shape}, ${name}: ${message}`).toEqual(expected);
      }
    },
  );
});

describe('JSON', () => {
  const orders = [1, 2, 3].map((order) => ({ order, pay: 5 * order, to: 'alice' }));
  const whole = orders.map((order) => normalizeRecord(Buffer.from(JSON.stringify(order))));
  const lines = orders.map((order) => JSON.stringify(order));

  test.each([
    ['an indented array', JSON.stringify(orders, null, 2)],
    [
      'a sequence of indented values',
      orders.map((each) => JSON.stringify(each, null, 2)).join('\n'),
    ],
    ['an array with one record per line', `[\n${lines.join(',\n')}\n]\n`],
    ['an array on one line', JSON.stringify(orders)],
    ['one record per line', lines.join('\n')],
    ['one record per line, with commas,', lines.join(',\n')],
  ])('%s yields complete records if the user follows the advice', async (_, text) => {
    const path = join(temporaryFolder(), 'orders.json');
    for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`, 'utf16le')]) {
      writeFileSync(path, bytes);
      expect((await asAdvised(path)).records).toEqual(whole);
    }
  });

  test.each([
    ['orders of May\n{"order":1}\n{"order":2}\n', /not valid JSON: .* line 1 has orders/],
    ['```\n{"order":1}\n```\n', /starts with a code fence/],
    ['{\n"order":1 2\n}\n', /is malformed/],
  ])('%j is rejected with the reason', async (text, cause) => {
    const path = join(temporaryFolder(), 'orders.json');
    writeFileSync(path, text);
    await expect(recordsOf(path, {})).rejects.toThrow(cause);
    expect(await recordsOf(path, { records: 'lines' })).toHaveLength(
      text.trim().split('\n').length,
    );
  });
});

describe('a row of totals', () => {
  test.each([
    ['customer,amount\nWeber,"1,300.00"\nKaya,7.25\nTotal,"1,307.25"\n'],
    ['Kunde;Betrag;Notiz\nWeber;1.300,00 €;\nKaya;7,25 €;x\nSumme;1.307,25 €;\n'],
    ['Klient;Kwota\nNowak;1\u00a0300,00 zł\nLis;7,25 zł\nRazem;1\u00a0307,25 zł\n'],
  ])('below %j is not a record', async (text) => {
    const path = join(temporaryFolder(), 'orders.csv');
    writeFileSync(path, text);
    await expect(recordsOf(path, { headerRows: 1 })).rejects.toThrow(/totals \(line 4\)/);
    expect(await recordsOf(path, { headerRows: 1, records: 'lines' })).toHaveLength(3);
  });

  test.each([
    ['customer,amount\nWeber,5\nKaya,7\nNowak,12\n'],
    ['customer,amount\nWeber,5\nKaya,7\nTotal SE,9\n'],
  ])('is not detected in %j', async (text) => {
    const path = join(temporaryFolder(), 'orders.csv');
    writeFileSync(path, text);
    expect(await recordsOf(path, { headerRows: 1 })).toHaveLength(3);
  });
});
