import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ChannelClient, Outcome, Submission } from '@cairn/client';
import { refusal } from '@cairn/transport';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { temporaryFolder } from '../../../test/support/folder.ts';
import { normalizeRecord } from '../src/cells.ts';
import { chooseIds } from '../src/choose-ids.ts';
import { ContentIds } from '../src/import-ids.ts';
import { openLines } from '../src/line-input.ts';
import { LineRun } from '../src/line-run.ts';

/** Each transaction is a block of its own. */
class Ledger {
  readonly ids: string[] = [];
  readonly payloads: Buffer[] = [];

  submit({ id, payload }: Submission): Outcome {
    const bytes = Buffer.from(payload);
    const known = this.ids.indexOf(id!);
    if (known >= 0 && !this.payloads[known]!.equals(bytes)) {
      return refusal('ID_CONFLICT', { channel: 'x', id: id! });
    }
    if (known < 0) {
      this.ids.push(id!);
      this.payloads.push(bytes);
    }
    return { ...this.#placeOf(id!), status: 200, channel: 'x', id: id!, duplicate: known >= 0 };
  }

  #placeOf(id: string) {
    return { block: this.ids.indexOf(id), index: 0, blockHash: '', channelId: '' };
  }

  get channel(): ChannelClient {
    const submitted = (each: Submission) => ({ id: each.id, outcome: this.submit(each) });
    async function* inOrder(submissions: AsyncIterable<Submission>) {
      for await (const each of submissions) yield submitted(each);
    }
    return {
      name: 'x',
      submitMany: (submissions: readonly Submission[] | AsyncIterable<Submission>) =>
        Symbol.asyncIterator in submissions ? inOrder(submissions) : submissions.map(submitted),
      transaction: async (id: string) =>
        this.ids.includes(id) ? { state: 'committed', ...this.#placeOf(id) } : { state: 'unknown' },
      block: async (number: number) => ({
        number,
        transactions: [{ payload: this.payloads[number] }],
      }),
    } as unknown as ChannelClient;
  }
}

/** Returns the records that were new. The run is killed after `outcomesMax` of them have an outcome. */
async function newIn(
  ledger: Ledger,
  path: string,
  text: string,
  outcomesMax = Number.POSITIVE_INFINITY,
): Promise<string[]> {
  writeFileSync(path, text);
  const input = await openLines(path, { titles: 0, records: 'csv' });
  const before = ledger.payloads.length;
  let count = 0;
  if (outcomesMax > 0) {
    for await (const _ of new LineRun(input, new ContentIds()).outcomes(ledger.channel, 60_000)) {
      if (++count === outcomesMax) break;
    }
  }
  return ledger.payloads.slice(before).map(normalizeRecord);
}

function countsOf(records: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const record of records) counts.set(record, (counts.get(record) ?? 0) + 1);
  return counts;
}

const countries = [
  { separator: ',', mark: '.' },
  { separator: ';', mark: ',' },
] as const;

const version = fc.record({
  country: fc.constantFrom(0, 1),
  customers: fc.array(fc.constantFrom('Nowak', 'Weber'), { minLength: 1, maxLength: 5 }),
  hasZeros: fc.boolean(),
  outcomesMax: fc.oneof(fc.constant(Number.POSITIVE_INFINITY), fc.nat(4)),
});

test.each([
  ['saved with their zeros', true],
  ['saved by spreadsheets', false],
])('two files with other decimal marks, %s, have each order once', async (_, keepZeros) => {
  const path = join(temporaryFolder(), 'orders');
  await fc.assert(
    fc.asyncProperty(fc.array(version, { maxLength: 8 }), async (versions) => {
      const ledger = new Ledger();
      const ordered: string[][] = [[], []];
      const most = [new Map<string, number>(), new Map<string, number>()];
      for (const { country, customers, hasZeros, outcomesMax } of versions) {
        const { separator, mark } = countries[country]!;
        const amount = hasZeros || keepZeros ? `1300${mark}00` : '1300';
        const rows = customers.map((customer) => `${customer}${separator}${amount}`);
        ordered[country]!.push(...(await newIn(ledger, path, rows.join('\n'), outcomesMax)));
        const own = countsOf(ordered[country]!);
        for (const [record, count] of countsOf(
          rows.map((row) => normalizeRecord(Buffer.from(row))),
        )) {
          most[country]!.set(record, Math.max(count, most[country]!.get(record) ?? 0));
          if (keepZeros && outcomesMax > 5) expect(own.get(record)).toBeGreaterThanOrEqual(count);
        }
        for (const [record, count] of own) {
          expect(count).toBeLessThanOrEqual(most[country]!.get(record)!);
        }
      }
    }),
    { numRuns: 60 },
  );
});

test('a file with both decimal marks can be sorted', async () => {
  const ledger = new Ledger();
  const path = join(temporaryFolder(), 'orders');
  expect(await newIn(ledger, path, 'Nowak;1300,00\nNowak;1300.00\n')).toHaveLength(2);
  expect(await newIn(ledger, path, 'Nowak;1300.00\nNowak;1300,00\n')).toEqual([]);
});

/** The rows that each version of a file adds to one ledger, with the ids that the command chooses. */
async function addedBy(versions: readonly string[], idColumn?: string): Promise<string[]> {
  const ledger = new Ledger();
  const path = join(temporaryFolder(), 'orders');
  const { signal } = new AbortController();
  const added: string[] = [];
  for (const version of versions) {
    writeFileSync(path, version.replace(/\S+/g, '$&,rent').replaceAll(' ', '\n'));
    const input = await openLines(path, { titles: 0 });
    const { ids } = await chooseIds(ledger.channel, input, { idColumn, signal });
    const before = ledger.payloads.length;
    const run = new LineRun(input, ids);
    for await (const _ of run.outcomes(ledger.channel, 60_000));
    expect(run.refused).toBe(0);
    added.push(ledger.payloads.slice(before).join(' ').replaceAll(',rent', ''));
  }
  return added;
}

test.each([
  ['in Britain', '2026-11-03 2026-11-14', '03/11/2026 14/11/2026', '04/11/2026'],
  ['in Britain, early in a month', '2026-11-03 2026-11-04', '03/11/2026 04/11/2026', '05/11/2026'],
  ['in Britain, twice on a day', '2026-11-03', '03/11/2026', '03/11/2026'],
  [
    'in Britain, with a mirrored day',
    '2026-01-02 2026-01-14',
    '02/01/2026 14/01/2026',
    '01/02/2026',
  ],
  ['in Britain from the start', '02/01/2026 14/01/2026', '02/01/2026 14/01/2026', '01/02/2026'],
  ['in the US, with a mirrored day', '2026-01-02', '1/2/2026', '2/1/2026'],
  ['in the US, without the old row', '2026-01-02 2026-01-14', '1/14/2026', '2/1/2026'],
])('a file with dates that is saved %s has only its new row ordered', async (_, ...versions) => {
  const [first, saved, row] = versions;
  const grown = `${saved} ${row}`;
  expect(await addedBy([first, grown, grown])).toEqual([first, row, '']);
});

describe('a column of ids', () => {
  test.each([
    ['00124 00123', '124 123 125', /line 2 has the id "123", but the ledger has "00123"/],
    ['1001 1002', '1001.0 1002.0', /line 1 has the id "1001.0", but the ledger has "1001"/],
    ['1001 1002', '"1,001" "1,002"', /line 1 has the id "1,001", but the ledger has "1001"/],
    ['400638133393', '4.00638E+11', /line 1 has the rounded number "4.00638E\+11"/],
  ])('that a spreadsheet has turned from %s into %s is refused', async (first, saved, sentence) => {
    await expect(addedBy([first, saved], '1')).rejects.toThrow(sentence);
  });

  test('that is as it was has its new rows ordered, however their dates are written', async () => {
    const versions = ['007,2026-11-03', '007,03/11/2026 008,04/11/2026'];
    expect(await addedBy(versions, '1')).toEqual(['007,2026-11-03', '008,04/11/2026']);
  });
});
