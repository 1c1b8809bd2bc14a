/** Ledgers store these ids. If one changes, a file that was already imported is ordered again. */
import { expect, test } from 'vitest';
import { exactValuesOf } from '../src/compare.ts';
import {
  contentIds,
  dayFirstSeries,
  decimalMarkSeries,
  exactSeries,
  parseContentId,
  prefixIds,
} from '../src/import-ids.ts';

const contentId = (text: string): string => contentIds()({ number: 1, bytes: Buffer.from(text) });
const seriesOf = (text: string): string => parseContentId(contentId(text))!.series;

// Computed by release 0.5.
test.each([
  ['pay 5 to alice', 'line-01On72wRP3mGgv08Z1hUhw-1'],
  ['pay  5 to\u00a0bob ', 'line-u6PYsWLihVgNWjFLVay3ig-1'],
  ['17,"two\nboxes",,', 'line-wh-P0AxH6_XJtTbA96012A-1'],
  ['Weber;1.300,50;TRUE', 'line-YnoNnPtI3rkDvHUgRfTzRA-1'],
  ['a\t1.25E+01\t\u22124.75', 'line-x6B0ivTnfOHLAWdkwNytvA-1'],
  ['01067,+49301234,0123,1.000', 'line-65Me1ivOf0h_AspB0vLecw-1'],
  ['12/3/2026 9:30,03.12.2026,23/12/2026,3-12-2026', 'line--E_lbvw2SWP05esqDeslwg-1'],
  ['Mu\u0308ller,\uff11\uff12\u200b', 'line-Mcr0IuH8dkG2jQZVC21f2A-1'],
  ['{"b":[1.50,"1.10"],"a":" \\u00fc "}', 'line-63vvCXhYNPNtWg0AC69_Eg-1'],
  ['["alice",5]', 'line-2Kn03tjV8m3CP-PUk3JtJA-1'],
  ['{not json', 'line-kgct85nLdHA_job0UNVSvA-1'],
])('the content-derived id of %j is the same as in release 0.5', (text, id) => {
  expect(contentId(text)).toBe(id);
});

test('the ids derived for alternative date and decimal formats are the same as in release 0.5', () => {
  expect(dayFirstSeries(Buffer.from('03/11/2026,5'))).toBe('line-vuBvm7ueqxMYtXfXC8zGSQ');
  expect(decimalMarkSeries(seriesOf('Nowak;1300,00'), Buffer.from('Nowak;1300,00'))).toBe(
    'line-BaD9HSBAKtZY2HmwX3nbIg,',
  );
});

test('with an id prefix, an id ends in the line number, plus a suffix for further records on that line', () => {
  const prefixed = prefixIds('may');
  expect([1, 1, 1, 12].map((number) => prefixed({ number, bytes: Buffer.from('x') }))).toEqual([
    'may-000000001',
    'may-000000001.2',
    'may-000000001.3',
    'may-000000012',
  ]);
});

test.each([
  ['{"v":"1.10", "a":1.50}', false, 'exact-zGpgo6m6Y-LXu-jj9u2__g'],
  ['"api";1.10;03/11/2026;23.12.2026;', false, 'exact-sRey6i8p9-yRHp4kQbcvZQ'],
  ['"api";1.10', true, 'exact-6Mrv68wOMCBkHuIiTH6K4Q'],
])(
  'the ids derived from the exact values of %j stay stable across releases',
  (text, isVerbatim, series) => {
    expect(exactSeries(seriesOf(text), exactValuesOf(Buffer.from(text), isVerbatim))).toBe(series);
  },
);
