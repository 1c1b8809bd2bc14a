import { TILE_WIDTH, VERSION_MAX } from '@cairn/ledger';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type FetchRequest, formatFetchRequest, parseFetchRequest } from '../../src/index.ts';

const TIME_MS = 1_766_599_200_000;
const page = { key: 'account-7', after: 11, before: 20, limit: 50, reverse: false };

/** The type requires an example of every kind. Released orderers and clients depend on these texts. */
const examples: Record<FetchRequest['kind'], Record<string, FetchRequest>> = {
  block: { '17': { kind: 'block', number: 17 } },
  oldest: { oldest: { kind: 'oldest' } },
  newest: {
    newest: { kind: 'newest', isConfirmed: false },
    'confirmed newest': { kind: 'newest', isConfirmed: true },
  },
  config: {
    config: { kind: 'config', isConfirmed: false },
    'confirmed config': { kind: 'config', isConfirmed: true },
  },
  checkpoint: { checkpoint: { kind: 'checkpoint' } },
  update: { 'update 17': { kind: 'update', size: 17 } },
  proof: {
    'proof 17': { kind: 'proof', block: 17 },
    'proof 17 0': { kind: 'proof', block: 17, position: 0 },
  },
  handover: { 'handover 0': { kind: 'handover', block: 0 } },
  tile: { 'tile/0/x001/234.p/5': { kind: 'tile', tile: { level: 0, index: 1234, width: 5 } } },
  key: {
    'key account-7 after=11 before=20 limit=50': { kind: 'key', page },
    'key account-7 after=11 before=20 since=0 until=1766599200000 limit=50 reverse': {
      kind: 'key',
      page: { ...page, since: 0, until: TIME_MS, reverse: true },
    },
  },
  transaction: { 'transaction payment-17': { kind: 'transaction', id: 'payment-17' } },
};

test.each(Object.values(examples).flatMap((each) => Object.entries(each)))(
  '"%s" survives a round trip',
  (text, request) => {
    expect(formatFetchRequest(request)).toBe(text);
    expect(parseFetchRequest(text)).toEqual(request);
    expect(parseFetchRequest(` ${text}\n`)).toEqual(request);
  },
);

test('numbers survive a round trip over their whole range', async () => {
  const property = fc.property(fc.maxSafeNat(), fc.nat(), (block, index) => {
    const requests: FetchRequest[] = [
      { kind: 'block', number: block },
      { kind: 'update', size: block },
      { kind: 'proof', block, position: index },
      { kind: 'handover', block },
      { kind: 'tile', tile: { level: 'entries', index, width: 1 + (block % TILE_WIDTH) } },
      { kind: 'key', page: { ...page, after: block % VERSION_MAX, since: TIME_MS + index } },
    ];
    expect(requests.map(formatFetchRequest).map(parseFetchRequest)).toEqual(requests);
  });
  await fc.assert(property);
});

test.each(['key a', 'key a limit=101 before=99999999999'])(
  '"%s" requests the largest page',
  (text) => {
    expect(parseFetchRequest(text)).toEqual({
      kind: 'key',
      page: { key: 'a', after: 0, before: VERSION_MAX + 1, limit: 100, reverse: false },
    });
  },
);

test.each([
  [
    ['', '-1', '017', '9007199254740992', 'confirmed 17', 'transaction', 'keys'],
    'BAD_NUMBER',
    undefined,
  ],
  [['proof', 'proof 1 2 3', 'handover 1 2'], 'BAD_NUMBER', 'number of a block'],
  [['update', 'update 1 2'], 'BAD_NUMBER', 'older checkpoint'],
  [['tile', 'tile/0/1'], 'BAD_NUMBER', 'tlog-tiles'],
  [['key', 'key a limit=0', 'key a after=1 after=2', 'key a x=1'], 'MALFORMED_REQUEST', 'key NAME'],
])('%j are rejected with %s', (texts, code, hint) => {
  const message = hint && expect.stringContaining(hint);
  for (const text of texts) {
    expect(parseFetchRequest(text), text).toEqual({ kind: 'invalid', code, message });
  }
});
