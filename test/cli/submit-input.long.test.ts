/** Tests `cairn submit --lines` with input that could silently be ordered twice or only in part. */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type LocalCluster, startLocalCluster } from './support.ts';

let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startLocalCluster(1);
}, 90_000);
afterAll(() => cluster?.close(), 60_000);

test('piping input prints a warning that a rerun would order it again, and suggests a prefix that prevents this', async () => {
  const submit = (...more: readonly string[]) =>
    cluster.run(['submit', '-c', 'mychannel', '--lines', '-', ...more], { input: 'a\nb\n' });
  const first = await submit();
  expect(first.stdout).toMatch(/^2 transactions ordered in block \d+; 0 rejected\.\n$/);
  const option =
    /creates duplicates\. .* add (--id-prefix) (\S+)\n/.exec(first.stderr)?.slice(1) ?? [];
  const again = await submit(...option);
  expect(again.stdout).toMatch(/, 2 of them by an earlier attempt; 0 rejected/);
  expect(again.stderr).not.toMatch(/creates duplicates/);
});

test('a piped record gets no receipt if it differs from the record already ordered under its id', async () => {
  const submit = (input: string, ...more: readonly string[]) =>
    cluster.run(['submit', '-c', 'mychannel', '--lines', '-', '--id-prefix', 'p', ...more], {
      input,
    });
  await submit('00123,5\na,b\n');
  const again = await submit('123,5\na;b\n');
  expect(again).toMatchObject({
    exitCode: 1,
    stdout: '0 transactions ordered; 1 rejected; 1 record skipped.\n',
  });
  expect(again.stderr).toMatch(/<123,5>, but the ledger has <00123,5>\. .*--similar skip/);
  expect((await submit('123,5\na;b\n', '--similar', 'skip')).exitCode).toBe(0);
});

test('a payload that is too long for a file name is submitted', async () => {
  const payload = JSON.stringify({ pay: 1.5, to: '漢'.repeat(90) });
  expect((await cluster.run(['submit', '-c', 'mychannel', payload])).exitCode).toBe(0);
});

test('a payload argument that is not valid UTF-8 is rejected instead of being ordered with characters missing', async () => {
  // This is how Node.js decodes "café" in Latin-1.
  const { exitCode, stderr } = await cluster.run(['submit', '-c', 'mychannel', 'caf\ufffd']);
  expect(stderr).toMatch(/not valid UTF-8.*nothing was submitted.*standard input/);
  expect(exitCode).toBe(2);
});

describe('importing a file', () => {
  const submit = (file: string | Buffer, ...more: readonly string[]) => {
    const path = join(cluster.dir, 'orders.txt');
    writeFileSync(path, file);
    return cluster.run(['submit', '-c', 'mychannel', '--lines', path, ...more]);
  };

  test('that was extended, edited, sorted and saved by a spreadsheet submits only the new records', async () => {
    const expected = async (file: string | Buffer, ordered: number, known: number) => {
      const { stdout, stderr } = await submit(file);
      const before = known === 0 ? '' : `, ${known} of them by an earlier attempt`;
      expect(stdout, stderr).toMatch(
        new RegExp(`^${ordered} transactions ordered in blocks? [\\d to]+${before}; 0 rejected`),
      );
    };
    await expected('pay 1 to bob\npay 2 to bob\n', 2, 0);
    await expected('pay 1 to bob\npay 2 to bob\npay 3 to bob\n', 3, 2);
    await expected('pay 1 to bob\npay 2 to eve\npay 3 to bob\n', 3, 2);
    await expected('pay 3 to bob\npay 1 to bob\npay 2 to eve', 3, 3);
    const saved = '\ufeff"pay 3 to bob"\r\npay 1 to bob\r\npay 2 to eve\r\npay 4 to bob\r\n';
    const { stdout, stderr } = await submit(Buffer.from(saved, 'utf16le'));
    expect(stdout).toMatch(/^3 transactions .*, 2 of them .*; 0 rejected; 1 record skipped\.\n$/);
    expect(stderr).toMatch(/^Skipped without a receipt, .*: 1 record \(line 1\)/);
  });

  test('treats a JSON record as new if a string value differs, such as 1.10 instead of 1.1', async () => {
    await submit('{"released":"api","version":"1.1"}\n');
    const { stdout } = await submit('{"released":"api","version":"1.10"}\n');
    expect(stdout).toMatch(/^1 transaction ordered in block \d+; 0 rejected\.\n$/);
    await submit('{"ticket":"T-7","version":"3.1"}\n', '--id-column', 'ticket');
    const edited = await submit('{"ticket":"T-7","version":"3.10"}\n', '--id-column', 'ticket');
    expect(edited.exitCode).toBe(1);
    expect(edited.stderr).toMatch(/^line 1: .*"3\.10"\}>, but the ledger has .*"3\.1"/);
  });

  test('asks the user to decide if a number is only formatted differently, and submits nothing in a dry run', async () => {
    await submit('web,2.1\ncli,7\ndb,8\n');
    const file = 'web,2.10\ncli,7\ndb;8\nnew,9\n';
    const preview = await submit(file, '--dry-run');
    expect([preview.exitCode, preview.stdout.split('\n')]).toEqual([
      2,
      [
        'similar   line 1: <web,2.10>, but the ledger has <web,2.1>',
        'duplicate line 2: <cli,7>',
        'skip      line 3: <db;8>',
        'submit    line 4: <new,9>',
        '',
      ],
    ]);
    expect(await submit(file)).toMatchObject({ exitCode: 2, stdout: '', stderr: preview.stderr });
    const decided = await submit(file, '--dry-run', '--similar', 'submit');
    expect(decided.stdout).toMatch(/2 records would be submitted, 2 skipped and 0 rejected\.\n$/);
    const { stdout } = await submit(file, '--similar', 'skip', '--json');
    const outcomes = stdout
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
    const { exitCode, stdout, stderr } = await submit(ofMonth('june'));
    expect([exitCode, stdout]).toEqual([2, '']);
    expect(stderr).toMatch(/has 1 of the 4 records .*see line 2.* --id-prefix.* --newer-version/);
    const ownFile = await submit(ofMonth('june'), '--id-prefix', 'june');
    expect(ownFile.stdout).toMatch(/^4 transactions ordered in blocks? [\d to]+; 0 rejected/);
    const newer = await submit(ofMonth('july'), '--newer-version');
    expect(newer.stdout).toMatch(/^4 transactions ordered .*, 1 of them by an earlier attempt/);
  });

  test('in a different locale submits all records, and a later file that overlaps with it is rejected', async () => {
    const inUs = 'Weber,12.60,two boxes\nKaya,7.35,\nNowak,1400.00,\nBauer,89.00,call before\n';
    const inGermany = (no: number) => `Weber;12,6${no};\nNowak;1400,00;\nBauer;89,0${no};am Tor\n`;
    expect((await submit(inUs)).stdout).toMatch(/^4 transactions ordered in blocks? [\d to]+; /);
    const first = await submit(inGermany(1));
    expect(first.stdout, first.stderr).toMatch(/^3 transactions ordered in blocks? [\d to]+; /);
    expect((await submit(inGermany(1))).stdout).toMatch(/, 3 of them by an earlier attempt/);
    const next = await submit(inGermany(2));
    expect(next).toMatchObject({ exitCode: 2, stdout: '' });
    expect(next.stderr).toMatch(/has 1 of the 3 records .*see line 2/);
  });

  test('reports which records count as already ordered, and how to order them anyway', async () => {
    expect((await submit('rent 700\nwages 900\nbuy 1\n')).exitCode).toBe(0);
    const { stdout, stderr } = await submit('rent 700\nbuy 2\nwages 900\n');
    expect(stdout).toMatch(/^3 transactions .*, 2 of them by an earlier attempt/);
    expect(stderr).toMatch(
      /2 records \(line 1, line 3\)\. .* that line alone with a new --id-prefix\.\n$/,
    );
  });

  test('that release 0.4 has already imported submits only the new records', async () => {
    const text = 'old 1\nold 2\nold 3\n';
    const prefix = createHash('sha256').update(text).digest('hex').slice(0, 20);
    expect((await submit(text, '--id-prefix', prefix)).exitCode).toBe(0);
    const { stdout, stderr } = await submit(`${text}old 4\n`);
    expect(stdout).toMatch(
      /^4 transactions ordered .*, 3 of them by an earlier attempt; 0 rejected/,
    );
    expect(stderr).toMatch(/3 records .* by an earlier release .* up to 3 stay unchanged/);
  });

  test('can take ids from a column, and rejects a different record under an existing id', async () => {
    const first = await submit('Nr,Pay\n901,5.50\n902,6.00\n', '--id-column', 'Nr');
    expect(first.stdout).toMatch(/^2 transactions ordered/);
    const again = await submit('Nr;Pay\r\n901;5.50\r\n902;7\r\n903;8\r\n', '--id-column', 'Nr');
    expect(again.stdout).toMatch(/^1 transaction ordered .*; 1 rejected; 1 record skipped/);
    expect(again.stderr).toMatch(/^line 3: .*different content/m);
  });
});

describe('a table', () => {
  const submit = (text: string, ...more: readonly string[]) => {
    const path = join(cluster.dir, 'table.csv');
    writeFileSync(path, text);
    return cluster.run(['submit', '-c', 'mychannel', '--lines', path, ...more]);
  };

  test('has its empty rows skipped and counted', async () => {
    const { stdout } = await submit('item,pay\n17,5\n,\n18,6\n"",\n', '--header-rows', '1');
    expect(stdout).toMatch(/^2 transactions ordered .*; 0 rejected; 2 empty rows skipped\.\n$/);
  });

  test.each([
    ['number,to,pay\n11,alice,5\n13,car', ['--records', 'csv', '--titles', '1'], /line 3 has 2/],
    ['number,to\n11,alice\nnumber,to\n13,bob\n', ['--id-column', 'number'], /line 3 repeats/],
  ])('with a malformed row is rejected as a whole: %j', async (text, flags, message) => {
    const { exitCode, stdout, stderr } = await submit(text, ...flags);
    expect([exitCode, stdout, stderr]).toEqual([2, '', expect.stringMatching(message)]);
  });

  test.each(['csv', 'lines'])(
    'that was submitted with --records %s cannot be resubmitted with a different --records mode',
    async (first) => {
      const text = `item,note\n1,${first}\n17,"two\n${first}"\n18,${first}\n`;
      const other = first === 'csv' ? 'lines' : 'csv';
      expect((await submit(text, '--titles', '1', '--records', first)).exitCode).toBe(0);
      const mixed = await submit(text, '--titles', '1', '--records', other);
      expect(mixed).toMatchObject({ exitCode: 2, stdout: '' });
      expect(mixed.stderr).toMatch(`Complete that import with --records ${first}`);
      const again = await submit(text, '--header-rows', '1', '--records', first);
      expect(again.stdout).toMatch(
        /^(\d) transactions .*, \1 of them by an earlier attempt; 0 rejected/,
      );
    },
  );

  test('without any rows to submit is reported', async () => {
    for (const [text, titles] of [
      ['', '0'],
      ['item,pay\n', '1'],
    ] as const) {
      const { exitCode, stderr } = await submit(text, '--titles', titles);
      expect([exitCode, stderr]).toEqual([0, expect.stringMatching(/Nothing to submit/)]);
    }
  });
});
