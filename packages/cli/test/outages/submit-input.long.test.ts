/** Tests `cairn submit` in virtual time, with input that could be ordered twice or only in part. */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { beforeEach, describe, expect, test } from 'vitest';
import { Deployment } from './deployment.ts';

let it: Deployment;

beforeEach(async () => {
  it = await Deployment.start('oneOwner');
  it.write('books.yaml', 'channel: books\nmembers: [{first}]');
  await it.must('channel create -f @books.yaml');
});

const run = (...words: string[]) => it.run(`${words.join(' ')} -c books`);

/** Returns a function that writes a file, and submits it with `option`. */
const submitterOf =
  (option: string, file: string) =>
  (content: string | Uint8Array, ...more: readonly string[]) => {
    writeFileSync(it.path(file), content);
    return run('submit', option, it.path(file), ...more);
  };

test('a payload that is too long for a file name is submitted', async () => {
  const payload = JSON.stringify({ pay: 1.5, to: '漢'.repeat(90) });
  expect((await run('submit', payload)).exitCode).toBe(0);
});

test('a payload argument that is not valid UTF-8 is rejected instead of being ordered with characters missing', async () => {
  // This is how Node.js decodes "café" in Latin-1.
  const { exitCode, notes } = await run('submit', 'caf\ufffd');
  expect(notes).toMatch(/not valid UTF-8.*nothing was submitted.*standard input/);
  expect(exitCode).toBe(2);
});

describe('importing a file', () => {
  const submit = submitterOf('--lines', 'orders.txt');

  test('that was extended, edited, sorted and saved by a spreadsheet submits only the new records', async () => {
    const expected = async (file: string | Buffer, ordered: number, known: number) => {
      const { out, notes } = await submit(file);
      const before = known === 0 ? '' : `, ${known} of them by an earlier attempt`;
      expect(out, notes).toMatch(
        new RegExp(`^${ordered} transactions ordered in blocks? [\\d to]+${before}; 0 rejected`),
      );
    };
    await expected('pay 1 to bob\npay 2 to bob\n', 2, 0);
    await expected('pay 1 to bob\npay 2 to bob\npay 3 to bob\n', 3, 2);
    await expected('pay 1 to bob\npay 2 to eve\npay 3 to bob\n', 3, 2);
    await expected('pay 3 to bob\npay 1 to bob\npay 2 to eve', 3, 3);
    const saved = '\ufeff"pay 3 to bob"\r\npay 1 to bob\r\npay 2 to eve\r\npay 4 to bob\r\n';
    const { out, notes } = await submit(Buffer.from(saved, 'utf16le'));
    expect(out).toMatch(/^3 transactions .*, 2 of them .*; 0 rejected; 1 record skipped\.$/);
    expect(notes).toMatch(/^Skipped without a receipt, .*: 1 record \(line 1\)/);
  });

  test('treats a JSON record as new if a string value differs, such as 1.10 instead of 1.1', async () => {
    await submit('{"released":"api","version":"1.1"}\n');
    const { out } = await submit('{"released":"api","version":"1.10"}\n');
    expect(out).toMatch(/^1 transaction ordered in block \d+; 0 rejected\.$/);
    await submit('{"ticket":"T-7","version":"3.1"}\n', '--id-column', 'ticket');
    const edited = await submit('{"ticket":"T-7","version":"3.10"}\n', '--id-column', 'ticket');
    expect(edited.exitCode).toBe(1);
    expect(edited.notes).toMatch(/^line 1: .*"3\.10"\}>, but the ledger has .*"3\.1"/);
  });

  test('asks the user to decide if a number is only formatted differently, and submits nothing in a dry run', async () => {
    await submit('web,2.1\ncli,7\ndb,8\n');
    const file = 'web,2.10\ncli,7\ndb;8\nnew,9\n';
    const preview = await submit(file, '--dry-run');
    expect([preview.exitCode, preview.out.split('\n')]).toEqual([
      2,
      [
        'similar   line 1: <web,2.10>, but the ledger has <web,2.1>',
        'duplicate line 2: <cli,7>',
        'skip      line 3: <db;8>',
        'submit    line 4: <new,9>',
      ],
    ]);
    expect(await submit(file)).toMatchObject({ exitCode: 2, out: '', notes: preview.notes });
    const decided = await submit(file, '--dry-run', '--similar', 'submit');
    expect(decided.out).toMatch(/2 records would be submitted, 2 skipped and 0 rejected\.$/);
    const { out } = await submit(file, '--similar', 'skip', '--json');
    const outcomes = out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(
      outcomes.map(({ skipped, status, duplicate }) => skipped ?? [status, duplicate]),
    ).toEqual([true, [200, true], true, [200, false]]);
  });

  test('that shares only a few records with an earlier file is not assumed to be a newer version of that file', async () => {
    const ofMonth = (month: string) => `sell ${month}\nrent 500\nbuy ${month}\nwages ${month}\n`;
    expect((await submit(ofMonth('may'))).exitCode).toBe(0);
    const { exitCode, out, notes } = await submit(ofMonth('june'));
    expect([exitCode, out]).toEqual([2, '']);
    expect(notes).toMatch(/has 1 of the 4 records .*see line 2.* --id-prefix.* --newer-version/);
    const ownFile = await submit(ofMonth('june'), '--id-prefix', 'june');
    expect(ownFile.out).toMatch(/^4 transactions ordered in blocks? [\d to]+; 0 rejected/);
    const newer = await submit(ofMonth('july'), '--newer-version');
    expect(newer.out).toMatch(/^4 transactions ordered .*, 1 of them by an earlier attempt/);
  });

  test('in a different locale submits all records, and a later file that overlaps with it is rejected', async () => {
    const inUs = 'Weber,12.60,two boxes\nKaya,7.35,\nNowak,1400.00,\nBauer,89.00,call before\n';
    const inGermany = (no: number) => `Weber;12,6${no};\nNowak;1400,00;\nBauer;89,0${no};am Tor\n`;
    expect((await submit(inUs)).out).toMatch(/^4 transactions ordered in blocks? [\d to]+; /);
    const first = await submit(inGermany(1));
    expect(first.out, first.notes).toMatch(/^3 transactions ordered in blocks? [\d to]+; /);
    expect((await submit(inGermany(1))).out).toMatch(/, 3 of them by an earlier attempt/);
    const next = await submit(inGermany(2));
    expect(next).toMatchObject({ exitCode: 2, out: '' });
    expect(next.notes).toMatch(/has 1 of the 3 records .*see line 2/);
  });

  test('reports which records count as already ordered, and how to order them anyway', async () => {
    expect((await submit('rent 700\nwages 900\nbuy 1\n')).exitCode).toBe(0);
    const { out, notes } = await submit('rent 700\nbuy 2\nwages 900\n');
    expect(out).toMatch(/^3 transactions .*, 2 of them by an earlier attempt/);
    expect(notes).toMatch(
      /2 records \(line 1, line 3\)\. .* that line alone with a new --id-prefix\.$/,
    );
  });

  test('that release 0.4 has already imported submits only the new records', async () => {
    const text = 'old 1\nold 2\nold 3\n';
    const prefix = createHash('sha256').update(text).digest('hex').slice(0, 20);
    expect((await submit(text, '--id-prefix', prefix)).exitCode).toBe(0);
    const { out, notes } = await submit(`${text}old 4\n`);
    expect(out).toMatch(/^4 transactions ordered .*, 3 of them by an earlier attempt; 0 rejected/);
    expect(notes).toMatch(/3 records .* by an earlier release .* up to 3 stay unchanged/);
  });

  test('can take ids from a column, and rejects a different record under an existing id', async () => {
    const first = await submit('Nr,Pay\n901,5.50\n902,6.00\n', '--id-column', 'Nr');
    expect(first.out).toMatch(/^2 transactions ordered/);
    const again = await submit('Nr;Pay\r\n901;5.50\r\n902;7\r\n903;8\r\n', '--id-column', 'Nr');
    expect(again.out).toMatch(/^1 transaction ordered .*; 1 rejected; 1 record skipped/);
    expect(again.notes).toMatch(/^line 3: .*different content/m);
  });
});

describe('a table', () => {
  const submit = submitterOf('--lines', 'table.csv');

  test('has its empty rows skipped and counted', async () => {
    const { out } = await submit('item,pay\n17,5\n,\n18,6\n"",\n', '--header-rows', '1');
    expect(out).toMatch(/^2 transactions ordered .*; 0 rejected; 2 empty rows skipped\.$/);
  });

  test.each([
    ['number,to,pay\n11,alice,5\n13,car', ['--records', 'csv', '--titles', '1'], /line 3 has 2/],
    ['number,to\n11,alice\nnumber,to\n13,bob\n', ['--id-column', 'number'], /line 3 repeats/],
  ])('with a malformed row is rejected as a whole: %j', async (text, flags, message) => {
    const { exitCode, out, notes } = await submit(text, ...flags);
    expect([exitCode, out, notes]).toEqual([2, '', expect.stringMatching(message)]);
  });

  test.each(['csv', 'lines'])(
    'that was submitted with --records %s cannot be resubmitted with a different --records mode',
    async (first) => {
      const text = `item,note\n1,${first}\n17,"two\n${first}"\n18,${first}\n`;
      const other = first === 'csv' ? 'lines' : 'csv';
      expect((await submit(text, '--titles', '1', '--records', first)).exitCode).toBe(0);
      const mixed = await submit(text, '--titles', '1', '--records', other);
      expect(mixed).toMatchObject({ exitCode: 2, out: '' });
      expect(mixed.notes).toMatch(`Complete that import with --records ${first}`);
      const again = await submit(text, '--header-rows', '1', '--records', first);
      expect(again.out).toMatch(
        /^(\d) transactions .*, \1 of them by an earlier attempt; 0 rejected/,
      );
    },
  );

  test('without any rows to submit is reported', async () => {
    for (const [text, titles] of [
      ['', '0'],
      ['item,pay\n', '1'],
    ] as const) {
      const { exitCode, notes } = await submit(text, '--titles', titles);
      expect([exitCode, notes]).toEqual([0, expect.stringMatching(/Nothing to submit/)]);
    }
  });
});

describe('submit --atomic', () => {
  const submit = submitterOf('--atomic', 'batch.json');
  const transfer = (id: string) =>
    JSON.stringify({
      transactions: [
        { id, text: 'pay 5' },
        { key: 'account-7', after: 0, text: id },
      ],
    });

  test('commits a file once, and reports conflicts', async () => {
    const first = await submit(transfer('pay-1'));
    expect(first.out).toMatch(/pay-1 is transaction 0 .*\n.*account-7@1 is transaction 1 /);
    expect(JSON.parse((await submit(transfer('pay-1'), '--json')).out).receipts).toMatchObject([
      { id: 'pay-1', duplicate: true },
      { id: 'account-7@1', version: 1, duplicate: true },
    ]);
    const lost = await submit(transfer('pay-2'), '--json');
    expect(lost.exitCode).toBe(1);
    expect(lost.notes).toContain('already has account-7@1 (block 1, different payload or author)');
    expect(JSON.parse(lost.out).error.conflicts).toMatchObject([{ item: 1, sameBytes: false }]);
    expect((await run('fetch', 'pay-2')).exitCode).toBe(3);
  });

  test('rejects an invalid file', async () => {
    expect(await submit('{"transactions":[{"id":"a","text":"x","afer":1}]}')).toMatchObject({
      exitCode: 1,
      notes: expect.stringContaining('"afer"'),
    });
  });

  test('reads UTF-16, and stores the text as UTF-8', async () => {
    const file = '\ufeff{"transactions":\r\n[{"id":"utf-16","text":"5 €"}]}\r\n';
    expect((await submit(Buffer.from(file, 'utf16le'))).exitCode).toBe(0);
    expect((await submit(file)).out).toContain('already ordered');
  });

  test.each([
    [
      Buffer.from('{"transactions":[{"id":"é"}]}', 'latin1'),
      /batch\.json is not UTF-8.*Save it as/,
    ],
    ['{"transactions":', /batch\.json is not valid JSON/],
    ['{"transactions":[{"id":"a","text":"x","id":"b","text":"y"}]}', /repeats the field "id"/],
    ['{"transactions":[{"id":"a","key":"k","after":0,"text":"x"}]}', /either "id", or "key" and/],
  ])('explains why it rejects a file (%#)', async (content, message) => {
    const { exitCode, notes } = await submit(content);
    expect(exitCode).not.toBe(0);
    expect(notes).toMatch(message);
  });

  test.each([
    ['payload'],
    ['--id', 'a'],
    ['--lines', '-'],
    ['--key', 'a', '--after', '0'],
    ['--dry-run'],
  ])('cannot be combined with %s', async (...words) => {
    expect((await submit(transfer('pay-3'), ...words)).exitCode).toBe(2);
  });
});
