/** Applications convert authors' keys, and attribute only verified authors. */
import { runInNewContext } from 'node:vm';
import { encodeKey, encodeSeed } from '@cairn/ledger';
import { signerOf } from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import { createWriterLookup, formatAuthorKey, parseAuthorKey } from '../../src/verification.ts';
import { organizationFile } from '../support/organization-file.ts';

const author = signerOf(10).publicKey;
const key = encodeKey(author);
const seed = encodeSeed(new Uint8Array(32).fill(7));

const malformed = (message: string) =>
  expect.objectContaining({ code: 'MALFORMED_REQUEST', message: expect.stringContaining(message) });

test('a key converts in both directions, from any kind of Uint8Array', () => {
  const foreign = runInNewContext('Uint8Array.from(author)', { author });
  const view = Buffer.concat([Buffer.of(1), author]).subarray(1);
  for (const bytes of [author, foreign, view]) expect(formatAuthorKey(bytes)).toBe(key);
  expect(new Uint8Array(parseAuthorKey(key).buffer)).toEqual(Uint8Array.from(author));
});

test.each<[string, unknown, string]>([
  ['a seed', seed, 'this is a seed'],
  ['a seed file', `# billing\n${seed}\n`, 'this is a seed'],
  ['a truncated seed', seed.slice(0, 56), 'does not start with U'],
  ['a seed without its ends', seed.slice(1, 57), 'checksum'],
  ['a typo', `${key.slice(0, 9)}${key[9] === 'A' ? 'B' : 'A'}${key.slice(10)}`, 'checksum'],
  ['a trailing newline', `${key}\n`, '57 characters'],
  ['bytes', Buffer.from(seed), 'its type is object'],
])('parseAuthorKey rejects %s without repeating it', (_, input, message) => {
  const parse = () => parseAuthorKey(input as string);
  expect(parse).toThrow(malformed(message));
  expect(parse).not.toThrow(/[A-Z2-7]{8}/);
});

test.each<[string, unknown, string]>([
  ['a seed', seed, 'its type is string'],
  ['the bytes of a seed file', Buffer.from(seed), 'it has 58'],
  ['bytes that passed through JSON', Buffer.from(author).toJSON(), 'convert it back'],
  ['a missing author', null, 'unsigned transaction'],
])('formatAuthorKey rejects %s without repeating it', (_, input, message) => {
  const format = () => formatAuthorKey(input as Uint8Array);
  expect(format).toThrow(malformed(message));
  expect(format).not.toThrow(/[A-Z2-7]{8}/);
});

describe('a writer lookup', () => {
  const oldKey = encodeKey(signerOf(11).publicKey);
  const acme = organizationFile('acme', [
    { kind: 'user', name: 'acme-shop', key },
    { kind: 'retired', name: 'acme-shop', key: oldKey, retiredAtMs: 5_000 },
  ]);
  const writerOf = createWriterLookup([acme, 'name: old\nadministrator: UOLD\n']);

  test('names a verified author, given as bytes or as in the JSON of the REST API', () => {
    const shop = { name: 'acme-shop', organization: 'acme', key, retiredAtMs: null };
    Object.assign(writerOf({ author, authorVerified: true })!, { organization: 'changed' });
    expect(writerOf({ author, authorVerified: true })).toMatchObject(shop);
    expect(writerOf({ author: key, authorVerified: true })).toMatchObject(shop);
    expect(writerOf({ author: oldKey, authorVerified: true })).toMatchObject({
      retiredAtMs: 5_000,
    });
  });

  test('returns null for an unsigned, forged or unlisted author', () => {
    expect(writerOf({})).toBeNull();
    expect(writerOf({ author: null })).toBeNull();
    expect(writerOf({ author, authorVerified: false })).toBeNull();
    expect(writerOf({ author: signerOf(12).publicKey, authorVerified: true })).toBeNull();
  });

  test('rejects an author that nobody has verified', () => {
    for (const authorVerified of [undefined, null, 'false', 1, Promise.resolve(false)]) {
      expect(() => writerOf({ author, authorVerified } as never)).toThrow(
        malformed('isSignedByAuthor'),
      );
    }
    for (const bare of [author, key, null, undefined]) {
      expect(() => writerOf(bare as never)).toThrow(malformed('needs a transaction'));
    }
  });

  test('rejects an edited file, a key that two organizations claim, and a path', () => {
    const rival = organizationFile('globex', [{ kind: 'user', name: 'globex-shop', key }]);
    expect(() => createWriterLookup([acme.replace('acme-shop', 'acme-boss')])).toThrow(
      expect.objectContaining({ code: 'VERIFICATION_FAILED' }),
    );
    expect(() => createWriterLookup([acme, rival])).toThrow('acme and globex both claim');
    for (const files of [['acme.yaml'], [Buffer.from(acme)], acme, undefined]) {
      expect(() => createWriterLookup(files as never)).toThrow(malformed('the text of each file'));
    }
  });
});
