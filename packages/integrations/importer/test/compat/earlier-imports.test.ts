import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { textParts } from '@cairn/platform';
import type { TransactionReply } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { continuedIds, findEarlierLines } from '../../src/compat/earlier-imports.ts';
import { contentIds, lineId } from '../../src/import-ids.ts';
import { RecordReader } from '../../src/records.ts';

const hashOf = (content: string | Buffer): string =>
  createHash('sha256').update(content).digest('hex').slice(0, 20);

/** The id prefix that each release derived from a file. */
const releases: Readonly<Record<string, (file: string) => string>> = {
  '0.2': (file) => hashOf(file),
  '0.3': (file) => hashOf(file.replace(/^\ufeff/, '')),
  '0.4': (file) => {
    const lines = file.replace(/^\ufeff/, '').split('\n');
    const kept = lines.map((line) => line.replace(/[ \t\r]+$/, '')).join('\n');
    return hashOf(`${kept.replace(/\n+$/, '')}\n`);
  },
};

const numbersOf = (file: string): number[] =>
  file.split('\n').flatMap((line, at) => (line.trim() === '' ? [] : [at + 1]));

class Ledger {
  readonly ids = new Set<string>();
  requested = 0;

  imported(release: string, file: string, has: (line: number) => boolean = () => true): void {
    const prefix = releases[release]!(file);
    for (const line of numbersOf(file)) if (has(line)) this.ids.add(lineId(prefix, line));
  }

  async transaction(id: string) {
    this.requested++;
    return { state: this.ids.has(id) ? 'committed' : 'unknown' } as TransactionReply;
  }
}

/** Returns the lines of the file that would be ordered now. */
async function newLinesOf(ledger: Ledger, file: string): Promise<number[]> {
  const texts = () => textParts(Readable.from([Buffer.from(file)]), 'x');
  const records = () =>
    new RecordReader({ name: 'x', isTable: false }, { headerRows: 0 }).records(texts());
  const { signal } = new AbortController();
  const earlier = await findEarlierLines(ledger, { texts, records }, { signal });
  const idOf = continuedIds(earlier);
  const found: number[] = [];
  for await (const record of records()) {
    if (!ledger.ids.has(idOf(record))) found.push(record.number);
  }
  return found;
}

const text = 'pay 1\npay 2\n\npay 2\npay 3\n';

describe.each(Object.keys(releases))('a file that release %s imported', (release) => {
  test.each([
    ['unchanged', text],
    ['with Windows line endings', text.replaceAll('\n', '\r\n')],
    ['without a final newline', text.trimEnd()],
    ['with a byte order mark', `\ufeff${text}`],
  ])('is not ordered again if it was saved %s', async (_, file) => {
    const ledger = new Ledger();
    ledger.imported(release, file);
    expect(await newLinesOf(ledger, file)).toEqual([]);
    // Another program has saved the file since.
    expect(await newLinesOf(ledger, text)).toEqual([]);
    expect(await newLinesOf(ledger, text.replaceAll('\n', '\r\n'))).toEqual([]);
  });

  test('is completed after an interruption, even if the file has grown', async () => {
    const ledger = new Ledger();
    ledger.imported(release, text, (line) => line !== 4);
    expect(await newLinesOf(ledger, text)).toEqual([4]);
    expect(await newLinesOf(ledger, `${text}pay 4\npay 1\n`)).toEqual([4, 6, 7]);
  });

  test('is recognized even if its first batch was lost', async () => {
    const ledger = new Ledger();
    const file = `${'0123456789'.repeat(1_000)}\n`.repeat(9);
    ledger.imported(release, file, (line) => line === 5);
    expect(await newLinesOf(ledger, file)).toEqual([1, 2, 3, 4, 6, 7, 8, 9]);
  });

  test('several times as it grew has each line ordered only once', async () => {
    const ledger = new Ledger();
    ledger.imported(release, text);
    ledger.imported(release, `${text}pay 4\npay 5\n`, (line) => line < 3 || line === 7);
    expect(await newLinesOf(ledger, `${text}pay 4\npay 5\npay 6\n`)).toEqual([6, 8]);
  });
});

test('checking a file that no earlier release imported takes about one id lookup per line', async () => {
  const ledger = new Ledger();
  const file = Array.from({ length: 3_000 }, (_, at) => `pay ${at}\n`).join('');
  expect(await newLinesOf(ledger, file)).toHaveLength(3_000);
  expect(ledger.requested).toBeLessThan(3_100);
  // Once this release has ordered the file, a few lookups are enough, even if it has grown.
  const idOf = contentIds();
  for (const [at, line] of file.trim().split('\n').entries())
    ledger.ids.add(idOf({ number: at + 1, bytes: Buffer.from(line) }));
  ledger.requested = 0;
  expect(await newLinesOf(ledger, `${file}pay once more\n`)).toEqual([3_001]);
  expect(ledger.requested).toBe(20);
});
