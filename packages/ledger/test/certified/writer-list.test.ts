/** An organization's signed list of writers, and the endorsements that tie it to a ledger. */
import { expect, test } from 'vitest';
import {
  nobleCrypto as crypto,
  encodeKey,
  endorseAdministrator,
  findEndorser,
  formatWriterList,
  LedgerError,
  type ListedWriter,
  parseOrdererName,
  parseWriterList,
  signWriterList,
  type WriterListContent,
  writersByKey,
} from '../../src/index.ts';

const signerOf = (seed: number) => crypto.createSigner(new Uint8Array(32).fill(seed));
const keyOf = (seed: number) => encodeKey(signerOf(seed).publicKey);
const [ORDERER, FIRST_ADMINISTRATOR, ADMINISTRATOR, PARTNER, SHOP, OLD_SHOP] = [1, 2, 3, 4, 5, 6];

const shop: ListedWriter = { kind: 'user', name: 'acme-shop', key: keyOf(SHOP) };
const endorsement = (signer: number, subject: number, organization = 'acme') =>
  endorseAdministrator(organization, keyOf(subject), signerOf(signer));

const listWith = (changes: Partial<WriterListContent> = {}) =>
  signWriterList(
    {
      organization: 'acme',
      administrator: keyOf(ADMINISTRATOR),
      exportedAtMs: 1_800_000_000_000,
      writers: [
        { ...shop, kind: 'retired', key: keyOf(OLD_SHOP), retiredAtMs: 1_790_000_000_000 },
        shop,
      ],
      endorsements: [endorsement(ORDERER, ADMINISTRATOR)],
      ...changes,
    },
    signerOf(ADMINISTRATOR),
  );

const list = listWith();
const text = formatWriterList(list);

test('a list keeps its meaning with other line endings and spaces, and among other lines', () => {
  const saved = `\uFEFF${text.replaceAll(' ', '\u00a0\t').replaceAll('\n', ' \r\n\r\n')}name: acme`;
  expect(parseWriterList(crypto, saved)).toEqual(list);
  expect(parseWriterList(crypto, '# A comment\nname: acme\n')).toBeNull();
});

test('a list with an edited word, or a missing or repeated line, is rejected', () => {
  const lines = text.trimEnd().split('\n');
  const edits = lines.flatMap((line, at) => [
    lines.toSpliced(at, 1),
    lines.toSpliced(at, 0, line),
    ...line.split(' ').map((word) => lines.with(at, line.replace(word, `${word}a`))),
  ]);
  for (const edit of edits) {
    expect(parseWriterList(crypto, edit.join('\n')), edit.join('\n')).toBeInstanceOf(LedgerError);
  }
});

test.each<[string, ListedWriter[], RegExp]>([
  ["another organization's name", [{ ...shop, name: 'globex-shop' }], /"acme-NAME"/],
  ['control characters in a name', [{ ...shop, name: 'acme-\x1b[2K' }], /"acme-NAME"/],
  ['an invalid key', [{ ...shop, key: 'U'.repeat(56) }], /invalid key/],
  ['two names for one key', [shop, { ...shop, name: 'acme-till' }], /twice/],
  ['two current keys for one name', [shop, { ...shop, key: keyOf(OLD_SHOP) }], /twice/],
])('a signed list with %s is rejected', (_, writers, message) => {
  expect(parseWriterList(crypto, formatWriterList(listWith({ writers })))).toMatchObject({
    code: 'BAD_WRITER_LIST',
    message: expect.stringMatching(message),
  });
});

test('no key is attributed if two organizations claim one, even as a retired key', () => {
  const writers = [{ ...shop, name: 'globex-shop', key: keyOf(OLD_SHOP) }];
  expect(writersByKey(crypto, [list, listWith({ organization: 'globex', writers })])).toMatchObject(
    {
      message: `acme and globex both claim ${keyOf(OLD_SHOP)}`,
    },
  );
  expect(writersByKey(crypto, [list, listWith({ writers: [] })])).toBeInstanceOf(LedgerError);
});

test.each([
  ['its orderer', [endorsement(ORDERER, ADMINISTRATOR)], 'acme-1'],
  [
    'an earlier administrator, which its orderer endorsed',
    [endorsement(ORDERER, FIRST_ADMINISTRATOR), endorsement(FIRST_ADMINISTRATOR, ADMINISTRATOR)],
    'acme-1',
  ],
  [
    'nobody, with a copy of an earlier endorsement',
    [endorsement(ORDERER, FIRST_ADMINISTRATOR)],
    null,
  ],
  ["a partner's orderer", [endorsement(PARTNER, ADMINISTRATOR)], null],
  ['its orderer, for another name', [endorsement(ORDERER, ADMINISTRATOR, 'globex')], null],
  [
    'a forged signature',
    [{ ...endorsement(PARTNER, ADMINISTRATOR), signer: keyOf(ORDERER) }],
    null,
  ],
  ['a cycle of keys', [endorsement(SHOP, ADMINISTRATOR), endorsement(ADMINISTRATOR, SHOP)], null],
])('the tie of a list that is endorsed by %s', (_, endorsements, endorser) => {
  const members = Object.entries({ 'acme-1': ORDERER, 'acmecorp-1': PARTNER }).map(
    ([name, seed]) => ({ name: parseOrdererName(name), key: keyOf(seed), role: 'voter' as const }),
  );
  expect(findEndorser(crypto, listWith({ endorsements }), { members })).toBe(endorser);
});
