import { execFileSync, spawn } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { describe, expect, onTestFinished, test } from 'vitest';
import { contentIds } from '../src/import-ids.ts';
import { type LineOptions, openLines } from '../src/line-input.ts';

const open = (path: string, options: LineOptions = {}) => openLines(path, options);

async function textsOf(input: Awaited<ReturnType<typeof openLines>>): Promise<string[]> {
  const texts: string[] = [];
  for await (const { number, bytes } of input.records()) texts.push(`${number} ${bytes}`);
  return texts;
}

async function idsOf(input: Awaited<ReturnType<typeof openLines>>): Promise<string[]> {
  const idOf = contentIds();
  const found: string[] = [];
  for await (const record of input.records()) found.push(idOf(record));
  return found;
}

test('a file can be read repeatedly, and a copy of it yields the same ids', async () => {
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

test('lines that are appended after a file was opened are left for the next import', async () => {
  const path = join(temporaryFolder(), 'log');
  writeFileSync(path, 'a\nb\n');
  const input = await open(path);
  appendFileSync(path, 'c\n');
  expect(await textsOf(input)).toEqual(['1 a', '2 b']);
});

test('a named pipe is read once, and gets unique ids', async () => {
  const folder = temporaryFolder();
  const prefixes = new Set<string>();
  for (let run = 0; run < 2; run++) {
    // Use a new pipe each time. If the previous reader still has it open, the next writer can
    // finish before this process opens it, and the open then blocks forever.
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

describe('a file saved by Windows, a spreadsheet or an editor', () => {
  const text = '{"pay":"5 €"}\r\n{"pay":6}\r\n';
  const files: Readonly<Record<string, Buffer>> = {
    'with a byte order mark': Buffer.from(`\ufeff${text}`),
    'in UTF-16, as PowerShell writes it': Buffer.from(`\ufeff${text}`, 'utf16le'),
    'in UTF-16, big end first': Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    'with the line ends of old spreadsheets': Buffer.from(text.replaceAll('\r\n', '\r')),
  };

  test.each(Object.entries(files))('%s yields its lines in UTF-8', async (_how, bytes) => {
    const path = join(temporaryFolder(), 'orders.txt');
    writeFileSync(path, bytes);
    const input = await open(path);
    expect(input.lineCount).toBe(2);
    expect(await textsOf(input)).toEqual(['1 {"pay":"5 €"}', '2 {"pay":6}']);
  });

  test('in another encoding is rejected before any line is read, naming the bad byte', async () => {
    const path = join(temporaryFolder(), 'orders.txt');
    writeFileSync(path, Buffer.from(`${'{"pay":5}\n'.repeat(20_000)}Gr\u00fc\u00dfe\n`, 'latin1'));
    await expect(open(path)).rejects.toMatchObject({
      code: 'FILE_UNREADABLE',
      message: expect.stringMatching(/orders\.txt .*line 20001, byte 3 \(0xFC\)/),
    });
  });

  test('has the same ids as the original file', async () => {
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

  test('keeps the spaces in a line, but a line of only spaces counts as blank', async () => {
    const path = join(temporaryFolder(), 'orders.txt');
    writeFileSync(path, ' a \t\n \t\nb\n  ');
    expect(await textsOf(await open(path))).toEqual(['1  a \t', '3 b']);
  });
});

describe('a table without a specified record format', () => {
  const table = 'item,note\r\n17,"two boxes\nat the back door"\r\n\r\n18,one\r\n';
  const fileWith = (text: string, name = 'orders.csv') => {
    const path = join(temporaryFolder(), name);
    writeFileSync(path, text);
    return path;
  };

  test('is rejected before any line is read, and the error lists the options to use', async () => {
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

  test('yields whole records without the header, or every line, depending on the options', async () => {
    const path = fileWith(table);
    expect(await textsOf(await open(path, { headerRows: 1, records: 'csv' }))).toEqual([
      '2 17,"two boxes\nat the back door"',
      '5 18,one',
    ]);
    const lines = await open(path, { headerRows: 0, records: 'lines' });
    expect((await textsOf(lines)).map((line) => Number.parseInt(line, 10))).toEqual([1, 2, 3, 5]);
  });

  test('has its empty rows skipped and counted, unless each line is a record', async () => {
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
  ])('%j with fewer rows than header rows is rejected', async (text, titles, rows) => {
    for (const records of [undefined, 'lines', 'csv'] as const) {
      await expect(open(fileWith(text), { headerRows: titles, records })).rejects.toMatchObject({
        code: 'USAGE',
        message: expect.stringMatching(`has ${rows} rows, fewer than --header-rows ${titles}`),
      });
    }
  });

  test('that is not valid CSV is rejected before any line is read', async () => {
    const path = fileWith(`${'1,a\n'.repeat(30_000)}2,"b" c\n`);
    await expect(open(path, { records: 'csv' })).rejects.toThrow(/on line 30001 .*closing quote/);
  });

  test('in a pipe is rejected when the first multi-line record is reached', async () => {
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

test('a pipe yields ordinary rows immediately, and a row of totals only if it is not the last', async () => {
  const path = join(temporaryFolder(), 'pipe');
  execFileSync('mkfifo', [path], { timeout: 10_000 });
  const { stdin } = spawn('sh', ['-c', `cat > "${path}"`]);
  onTestFinished(() => void stdin.end());
  const rows = (await open(path, { headerRows: 1, records: 'csv' })).records();
  const next = async () => `${(await rows.next()).value?.bytes}`;

  stdin.write('customer,amount\nnorth,10\nTotal Energies,5\n');
  expect([await next(), await next()]).toEqual(['north,10', 'Total Energies,5']);
  stdin.write('Total Energies,15\nsouth,20\n');
  expect([await next(), await next()]).toEqual(['Total Energies,15', 'south,20']);
  stdin.end('Total,50\n,\n\n');
  await expect(next()).rejects.toThrow(/totals \(line 6\).* Lines up to 5 may already be/);
});

test('an empty file has no lines', async () => {
  const path = join(temporaryFolder(), 'empty');
  writeFileSync(path, '');
  const input = await open(path);
  expect([input.lineCount, await textsOf(input)]).toEqual([0, []]);
});

test('an unreadable file is reported by name', async () => {
  const folder = temporaryFolder();
  await expect(open(join(folder, 'none'))).rejects.toThrow(/none: no such file/);
  await expect(open(folder).then(textsOf)).rejects.toThrow(/it is a directory/);
});
