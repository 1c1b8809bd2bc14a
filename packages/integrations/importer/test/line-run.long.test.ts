/** Complete imports into an in-memory channel. `test/cli/submit-input.long.test.ts` uses a real one. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ChannelClient, Outcome, Submission } from '@cairn/client';
import { temporaryFolder } from '@cairn/test/support/folder';
import { rejection } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { contentIds } from '../src/import-ids.ts';
import { openLines } from '../src/line-input.ts';
import { LineRun } from '../src/line-run.ts';
import { type ImportOptions, prepareImport } from '../src/prepare-import.ts';

type Options = Omit<ImportOptions, 'signal'>;

/** Each transaction is in its own block. */
class Ledger {
  readonly ids: string[] = [];
  readonly payloads: string[] = [];
  readonly #path: string;

  constructor(folder = temporaryFolder()) {
    this.#path = join(folder, 'payments');
  }

  submit({ id, payload }: Submission): Outcome {
    const known = this.ids.indexOf(id!);
    if (known >= 0 && this.payloads[known] !== `${payload}`) {
      return rejection('ID_CONFLICT', { channel: 'x', id: id! });
    }
    if (known < 0) {
      this.ids.push(id!);
      this.payloads.push(`${payload}`);
    }
    return { ...this.#positionOf(id!), status: 200, channel: 'x', id: id!, duplicate: known >= 0 };
  }

  #positionOf(id: string) {
    return { block: this.ids.indexOf(id), index: 0, blockHash: '', channelId: '' };
  }

  get #channel(): ChannelClient {
    const submitted = (each: Submission) => ({ id: each.id, outcome: this.submit(each) });
    return {
      name: 'x',
      async *submitMany(submissions: AsyncIterable<Submission>) {
        for await (const each of submissions) yield submitted(each);
      },
      transaction: async (id: string) =>
        this.ids.includes(id)
          ? { state: 'committed', ...this.#positionOf(id) }
          : { state: 'unknown' },
      block: async (number: number) => ({
        number,
        transactions: [{ id: this.ids[number], payload: Buffer.from(this.payloads[number]!) }],
      }),
    } as unknown as ChannelClient;
  }

  /** Imports a file. The run is killed after `outcomesMax` outcomes. */
  async import(file: string | Buffer, options: Options = {}, outcomesMax = -1) {
    writeFileSync(this.#path, file);
    const before = this.payloads.length;
    const input = await openLines(this.#path, { headerRows: 0, ...options });
    const { signal } = new AbortController();
    const { plan } = await prepareImport(this.#channel, input, { ...options, signal });
    const run = new LineRun(plan);
    const outcomes = [];
    for await (const each of run.outcomes(this.#channel, 60_000)) {
      if (outcomes.push(each) === outcomesMax) break;
    }
    return { run, outcomes, added: this.payloads.slice(before) };
  }
}

const REQUESTS = /^Nothing was submitted: .* add --similar skip\. .* add --similar submit/;

describe.each<Options>([{}, { idPrefix: 'may' }])('with the options %j', (options) => {
  test.each([
    ['17,two boxes', '"17";"two boxes";\r\n'],
    ['Weber;12,50', 'Weber,"12,50"'],
    ['2026-12-23 09:30:00,5', '12/23/2026 9:30\t5'],
    ['2026-12-03,5', '03.12.2026;5'],
    ['03/11/2026,5', '3/11/2026,5'],
    ['Mu\u0308ller,5', 'M\u00fcller,5'],
    ['{"a":1.50,"b":"\\u00fc"}', '{ "b": "ü", "a": 1.50 }'],
  ])(
    'after importing %j, the reformatted record %j is skipped without a receipt',
    async (first, second) => {
      const ledger = new Ledger();
      await ledger.import(first, options);
      const { added, outcomes } = await ledger.import(second, options);
      expect(added).toEqual([]);
      expect(outcomes).toEqual([
        { line: 1, outcome: { skipped: true, channel: 'x', id: ledger.ids[0], line: 1 } },
      ]);
    },
  );

  test.each([
    ['api,1.1', 'api,1.10'],
    ['00123,5', '123,5'],
    ['a,100000', 'a,1E5'],
    ['+49301234,5', '49301234,5'],
    ['2026-11-03,5', '03/11/2026,5'],
    ['2026-03-11,5', '03/11/2026,5'],
    ['11/03/2026,5', '03/11/2026,5'],
    ['2026-11-03,5', '03-11-2026,5'],
    ['a,true', 'a,TRUE'],
    ['a,b c', 'a,b  c'],
    ['{"a":1.5}', '{"a":1.50}'],
    ['{"a":5}', '{"a":"5"}'],
  ])(
    'after importing %j, the user must decide whether the similar record %j is new',
    async (first, second) => {
      const ledger = new Ledger();
      await ledger.import(first, options);
      const requested = ledger.import(`${second}\n[0]`, options);
      await expect(requested).rejects.toThrow(REQUESTS);
      await expect(requested).rejects.toThrow(`<${second}>, but the ledger has <${first}>`);
      expect((await ledger.import(second, { ...options, similar: 'skip' })).run.skipped).toBe(1);
      expect(ledger.payloads).toEqual([first]);
      await ledger.import(second, { ...options, similar: 'submit' });
      expect((await ledger.import(second, options)).run.duplicates).toBe(1);
      expect(ledger.payloads).toEqual([first, second]);
    },
  );
});

test.each([
  ['{"v":"1.1"}', '{"v":"1.10"}'],
  ['{"v":"00123"}', '{"v":"123"}'],
  ['{"v":"a b"}', '{"v":"a  b"}'],
  ['{"v":"2026-11-03"}', '{"v":"03/11/2026"}'],
  ['Nowak,1300.00', 'Nowak;1300,00'],
])(
  'after importing %j, %j is a new record, or a conflict if --id-prefix is used',
  async (first, second) => {
    const [ledger, chosen] = [new Ledger(), new Ledger()];
    for (const file of [first, second, second, `${second}\n${first}`]) await ledger.import(file);
    expect(ledger.payloads).toEqual([first, second]);
    await chosen.import(first, { idPrefix: 'may' });
    const { run } = await chosen.import(second, { idPrefix: 'may', similar: 'skip' });
    expect([run.rejected, run.ordered, run.exitCode]).toEqual([1, 0, 1]);
  },
);

test('with --records lines, separators and quotes are treated as content', async () => {
  const ledger = new Ledger();
  await ledger.import('x=1,y=2', { records: 'lines' });
  await expect(ledger.import('x=1;y=2', { records: 'lines' })).rejects.toThrow(REQUESTS);
});

test('with an id prefix, all JSON records on the same line are ordered', async () => {
  const options = { records: 'json', idPrefix: 'may' } as const;
  const { added } = await new Ledger().import('[{"a":1},{"a":1},{"a":2}]', options);
  expect(added).toEqual(['{"a":1}', '{"a":1}', '{"a":2}']);
});

test('a record is found under every id that release 0.5 could have given it', async () => {
  const ledger = new Ledger();
  const contentIdOf = contentIds();
  const idOf = (text: string) => contentIdOf({ number: 1, bytes: Buffer.from(text) });
  const versions = Array.from({ length: 9 }, (_, zeros) => `{"v":"1.1${'0'.repeat(zeros)}"}`);
  for (const payload of [...versions, 'a,1300.00']) ledger.submit({ id: idOf(payload), payload });
  ledger.submit({ id: ledger.ids.at(-1)!.replace(/-1$/, ',-1'), payload: 'a;1300,00' });
  ledger.submit({ id: idOf('01.02.2026,5'), payload: '01/02/2026,5' });
  for (const file of [versions.at(-1)!, 'a;1300,00', '01/02/2026,5']) {
    expect((await ledger.import(file)).run.duplicates, file).toBe(1);
  }
});

describe('a column of ids', () => {
  const rows = (ids: string) => ids.replace(/\S+/g, '$&,rent').replaceAll(' ', '\n');

  test.each([
    ['00124 00123', '124 123 125', /line 2 has the id "123", but the ledger has "00123"/],
    ['1001 1002', '1001.0 1002.0', /line 1 has the id "1001.0", but the ledger has "1001"/],
    ['1001 1002', '"1,001" "1,002"', /line 1 has the id "1,001", but the ledger has "1001"/],
    ['400638133393', '4.00638E+11', /line 1 has the rounded number "4.00638E\+11"/],
    ['1001,11/03/2026', '1002,x 1001,03/11/2026', REQUESTS],
  ])('that changed from %s to %s is rejected', async (first, saved, message) => {
    const ledger = new Ledger();
    await ledger.import(rows(first), { idColumn: '1' });
    await expect(ledger.import(rows(saved), { idColumn: '1' })).rejects.toThrow(message);
    expect(ledger.payloads).toHaveLength(first.split(' ').length);
  });
});

describe('importing any two files in turn', () => {
  /** The values of a record. They are chosen so that most records share a content id. */
  const values = fc.tuple(
    fc.constantFrom('api', 'api', 'a,b'),
    fc.constantFrom(
      '1.1',
      '1.10',
      '1.1E0',
      '00123',
      '123',
      '2026-11-03',
      '03/11/2026',
      '11/03/2026',
    ),
  );
  type Values = readonly [string, string];
  const quote = (cell: string) => `"${cell}"`;
  const tables = [
    (row: Values) => row.map((cell) => (cell.includes(',') ? quote(cell) : cell)).join(','),
    (row: Values) => row.map(quote).join(';'),
    (row: Values) => row.join('\t'),
  ];
  const objects = [
    ([name, v]: Values) => JSON.stringify({ name, v }),
    ([name, v]: Values) => `{ "v": "${v}", "name": "${name}" }`,
  ];
  const encodings = [
    (lines: string[]) => Buffer.from(`${lines.join('\n')}\n`),
    (lines: string[]) => Buffer.from(`\ufeff${lines.join('\r\n')}`, 'utf16le'),
  ];
  const file = fc.record({
    rows: fc.array(values, { minLength: 1, maxLength: 6 }),
    style: fc.nat(5),
    encode: fc.constantFrom(...encodings),
  });
  const scenario = fc.record({
    styles: fc.constantFrom(tables, objects),
    files: fc.tuple(file, file),
    idPrefix: fc.constantFrom(undefined, undefined, 'may'),
    killAfter: fc.integer({ min: 1, max: 8 }),
  });

  test('orders each record of the second file, counting reformatted records as the same, or reports an error', async () => {
    const folder = temporaryFolder();
    const seen = { requested: 0, rejected: 0, skipped: 0, complete: 0 };
    const property = fc.property(scenario, async ({ styles, files, idPrefix, killAfter }) => {
      const ledger = new Ledger(folder);
      // The oracle knows the values from which each line was generated, so it does not depend on
      // the importer's parser.
      const valuesOf = new Map<string, string>();
      const [first, second] = files.map(({ rows, style, encode }) => {
        const lines = rows.map(styles[style % styles.length]!);
        for (const [at, line] of lines.entries()) valuesOf.set(line, rows[at]!.join('|'));
        return { lines, bytes: encode(lines) };
      });
      const options = { idPrefix, newerVersion: true };
      await ledger.import(first!.bytes, options);
      let result = await ledger
        .import(second!.bytes, options, killAfter)
        .then(() => ledger.import(second!.bytes, options))
        .catch((error: Error) => {
          expect(error).toMatchObject({ exitCode: 2, message: expect.stringMatching(REQUESTS) });
          expect(ledger.payloads).toEqual(first!.lines);
          seen.requested++;
          return null;
        });
      result ??= await ledger.import(second!.bytes, { ...options, similar: 'submit' });
      for (const { line, outcome } of result.outcomes) {
        if ('block' in outcome)
          expect(ledger.payloads[outcome.block]).toBe(second!.lines[line - 1]);
      }
      seen.skipped += result.run.skipped;
      if (result.run.exitCode !== 0) {
        expect(idPrefix).toBeDefined();
        seen.rejected++;
        return;
      }
      seen.complete++;
      for (const value of new Set(valuesOf.values())) {
        const countIn = (lines: string[]) => lines.filter((l) => valuesOf.get(l) === value).length;
        const needed = Math.max(countIn(first!.lines), countIn(second!.lines));
        // A prefix makes the line number part of a record's identity.
        if (idPrefix === undefined) expect(countIn(ledger.payloads), value).toBe(needed);
        else expect(countIn(ledger.payloads), value).toBeGreaterThanOrEqual(needed);
      }
      for (const { bytes } of [first!, second!]) {
        expect((await ledger.import(bytes, options)).added).toEqual([]);
      }
    });
    await fc.assert(property, { seed: 20_261_226, numRuns: 300 });
    expect(Math.min(...Object.values(seen)), JSON.stringify(seen)).toBeGreaterThan(10);
  });
});

test('a removed channel ends the import, because running it again cannot complete it', async () => {
  const ledger = new Ledger();
  ledger.submit = ({ id }) => rejection('CHANNEL_REMOVED', { channel: 'x', id });
  await expect(ledger.import('pay 1\npay 2\n')).rejects.toMatchObject({ code: 'CHANNEL_REMOVED' });
});
