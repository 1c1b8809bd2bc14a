import { execFileSync, spawn } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { temporaryFolder } from '../../../test/support/folder.ts';
import { ContentIds, lineId } from '../src/import-ids.ts';
import { type LineOptions, openLines } from '../src/line-input.ts';

const open = (path: string, options: LineOptions = {}) => openLines(path, options);

async function textsOf(input: Awaited<ReturnType<typeof openLines>>): Promise<string[]> {
  const texts: string[] = [];
  for await (const { number, bytes } of input.records()) texts.push(`${number} ${bytes}`);
  return texts;
}

async function idsOf(input: Awaited<ReturnType<typeof openLines>>): Promise<string[]> {
  const ids = new ContentIds();
  const found: string[] = [];
  for await (const record of input.records()) found.push(ids.idOf(record));
  return found;
}

test('a file is read as often as needed, and its records have their ids in any other file', async () => {
  const folder = temporaryFolder();
  const [path, copy] = [join(folder, 'a'), join(folder, 'b')];
  for (const each of [path, copy]) writeFileSync(each, 'same\nsame\n\nlast');
  const first = await open(path);
  expect([first.lineCount, first.recordCount]).toEqual([4, 3]);
  for (let times = 0; times < 2; times++) {
    expect(await textsOf(first)).toEqual(['1 same', '2 same', '4 last']);
  }
  appendFileSync(copy, '\nmore');
  const ids = await idsOf(first);
  expect(new Set(ids).size).toBe(3);
  expect((await idsOf(await open(copy))).slice(0, 3)).toEqual(ids);
  expect((await open(copy, { idPrefix: 'mine' })).idPrefix).toBe('mine');
});

test('what is appended after a file was opened is another submission', async () => {
  const path = join(temporaryFolder(), 'log');
  writeFileSync(path, 'a\nb\n');
  const input = await open(path);
  appendFileSync(path, 'c\n');
  expect(await textsOf(input)).toEqual(['1 a', '2 b']);
});

test('a pipe with a name is read once, and its ids are its own', async () => {
  const folder = temporaryFolder();
  const prefixes = new Set<string>();
  for (let run = 0; run < 2; run++) {
    // A new pipe each time: while the last reader has one open its next writer does not wait for us, and where it has ended
    // before we open the pipe, opening it blocks this process for ever.
    const path = join(folder, `pipe${run}`);
    execFileSync('mkfifo', [path], { timeout: 10_000 });
    spawn('sh', ['-c', `printf 'a\\nb\\n' > "${path}"`]);
    const input = await open(path);
    expect(input.lineCount).toBeNull();
    expect(await textsOf(input)).toEqual(['1 a', '2 b']);
    prefixes.add(input.idPrefix!);
  }
  expect(prefixes.size).toBe(2);
});

describe('a file as Windows, spreadsheets and editors save it', () => {
  const text = '{"pay":"5 €"}\r\n{"pay":6}\r\n';
  const files: Readonly<Record<string, Buffer>> = {
    'with a byte order mark': Buffer.from(`\ufeff${text}`),
    'in UTF-16, as PowerShell writes it': Buffer.from(`\ufeff${text}`, 'utf16le'),
    'in UTF-16, big end first': Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    'with the line ends of old spreadsheets': Buffer.from(text.replaceAll('\r\n', '\r')),
  };

  test.each(Object.entries(files))('%s gives its lines in UTF-8', async (_how, bytes) => {
    const path = join(temporaryFolder(), 'orders.txt');
    writeFileSync(path, bytes);
    const input = await open(path);
    expect(input.lineCount).toBe(2);
    expect(await textsOf(input)).toEqual(['1 {"pay":"5 €"}', '2 {"pay":6}']);
  });

  test('in another encoding is refused by name before a line is read', async () => {
    const path = join(temporaryFolder(), 'orders.txt');
    writeFileSync(path, Buffer.from(`${'{"pay":5}\n'.repeat(20_000)}Gr\u00fc\u00dfe\n`, 'latin1'));
    await expect(open(path)).rejects.toMatchObject({
      code: 'FILE_UNREADABLE',
      message: expect.stringMatching(/orders\.txt .*line 20001, byte 3 \(0xFC\)/),
    });
  });

  test('has the same ids as the one that it was saved from', async () => {
    const folder = temporaryFolder();
    const plain = text.replaceAll('\r\n', '\n');
    const all = [
      ...Object.values(files),
      ...[text, plain, plain.trimEnd()].map((each) => Buffer.from(each)),
    ];
    const found = new Set<string>();
    for (const [at, bytes] of all.entries()) {
      const path = join(folder, `${at}`);
      writeFileSync(path, bytes);
      found.add((await idsOf(await open(path))).join());
    }
    expect(found.size).toBe(1);
  });

  test('spaces are part of a line, but a line of spaces is blank', async () => {
    const path = join(temporaryFolder(), 'orders.txt');
    writeFileSync(path, ' a \t\n \t\nb\n  ');
    expect(await textsOf(await open(path))).toEqual(['1  a \t', '3 b']);
  });
});

describe('a table, of which nobody has said what a transaction is', () => {
  const table = 'item,note\r\n17,"two boxes\nat the back door"\r\n\r\n18,one\r\n';
  const fileWith = (text: string, name = 'orders.csv') => {
    const path = join(temporaryFolder(), name);
    writeFileSync(path, text);
    return path;
  };

  test('is refused before a line is read, with the options that say it', async () => {
    const path = fileWith(table);
    await expect(open(path)).rejects.toMatchObject({
      code: 'USAGE',
      message: expect.stringMatching(/--header-rows 1\b/),
    });
    await expect(open(path, { headerRows: 1 })).rejects.toMatchObject({
      code: 'USAGE',
      message: expect.stringMatching(/starts on line 2\. .*--records csv.*--records lines/),
    });
  });

  test('gives whole records without the titles, or every line, as it is told', async () => {
    const path = fileWith(table);
    expect(await textsOf(await open(path, { headerRows: 1, records: 'csv' }))).toEqual([
      '2 17,"two boxes\nat the back door"',
      '5 18,one',
    ]);
    const lines = await open(path, { headerRows: 0, records: 'lines' });
    expect((await textsOf(lines)).map((line) => Number.parseInt(line, 10))).toEqual([1, 2, 3, 5]);
  });

  test('has rows of empty cells, which are left out and counted, unless each line is meant', async () => {
    const text = '1,a\n,\n;;;\n"",""\n" ", \n",",\n"""",\n,b\n';
    const kept = ['1 1,a', '6 ",",', '7 """",', '8 ,b'];
    for (const [name, options] of [
      ['orders.csv', {}],
      ['orders.txt', { records: 'csv' }],
    ] as const) {
      const input = await open(fileWith(text, name), options);
      expect([await textsOf(input), input.reader().emptyRows]).toEqual([kept, 4]);
    }
    expect(await textsOf(await open(fileWith(text, 'orders.txt')))).toHaveLength(8);
    expect(await textsOf(await open(fileWith(text), { records: 'lines' }))).toHaveLength(8);
  });

  test.each([
    ['', 1, 0],
    ['a,b\n1,2\n3,4\n', 9, 3],
  ])('%j with fewer rows than titles is refused', async (text, titles, rows) => {
    for (const records of [undefined, 'lines', 'csv'] as const) {
      await expect(open(fileWith(text), { headerRows: titles, records })).rejects.toMatchObject({
        code: 'USAGE',
        message: expect.stringMatching(`has ${rows} rows, fewer than --header-rows ${titles}`),
      });
    }
  });

  test('that is no CSV is refused before a line is read', async () => {
    const path = fileWith(`${'1,a\n'.repeat(30_000)}2,"b" c\n`);
    await expect(open(path, { records: 'csv' })).rejects.toThrow(/on line 30001 .*closing quote/);
  });

  test('in a pipe is refused at the first such record, and what came before is named', async () => {
    const read = async (path: string) => {
      const texts: string[] = [];
      const input = await openLines(path, { headerRows: 0 });
      for await (const { bytes } of input.records()) texts.push(`${bytes}`);
      return texts;
    };
    const pipeWith = (text: string) => {
      const path = join(temporaryFolder(), 'pipe');
      execFileSync('mkfifo', [path], { timeout: 10_000 });
      spawn('sh', ['-c', `cat "${fileWith(text)}" > "${path}"`]);
      return path;
    };
    expect(await read(pipeWith('"open\nbut no record\n'))).toEqual(['"open', 'but no record']);
    await expect(read(pipeWith('1\n2,"a\nb"\n'))).rejects.toThrow(
      /--records csv.* Lines up to 1 may already be in a block.*--id-prefix/,
    );
  });
});

test('an empty file has no lines', async () => {
  const path = join(temporaryFolder(), 'empty');
  writeFileSync(path, '');
  const input = await open(path);
  expect([input.lineCount, await textsOf(input)]).toEqual([0, []]);
});

test('what cannot be read is named', async () => {
  const folder = temporaryFolder();
  await expect(open(join(folder, 'none'))).rejects.toThrow(/none: no such file/);
  await expect(open(folder).then(textsOf)).rejects.toThrow(/it is a directory/);
});

test('ids ascend with the lines', () => {
  const ids = [1, 2, 10, 99, 100, 12_345].map((line) => lineId('x', line));
  expect(ids.toSorted()).toEqual(ids);
});
