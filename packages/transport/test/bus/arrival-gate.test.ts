import { anyCharacter } from '@cairn/test/support/any-character';
import { SubjectTable } from '@cairn/test/support/memory';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  assertSubject,
  isReplySubject,
  REPLY_SUBJECT_BYTES_MAX,
} from '../../src/bus/arrival-gate.ts';

test.each([
  '_INBOX.x',
  '_INBOX.client.QN2A9SM8LK3ZKYA3N3NGPT.QN2A9SM8LK3ZKYA3N3NGTY',
  '_INBOX.orderer1.5f0c.17',
  '_R_.aVVBJb.lVGXnb',
  `_INBOX.${'a'.repeat(REPLY_SUBJECT_BYTES_MAX - '_INBOX.'.length)}`,
])('%s is a valid reply subject', (subject) => {
  expect(isReplySubject(subject)).toBe(true);
});

test.each([
  ['', '_INBOX', '_INBOX.', '_INBOX..x', '_INBOX.x.', 'x._INBOX.x', '_inbox.x', '_R_', '_R_.'],
  ['_INBOX.*', '_INBOX.>', '_INBOX.x.>', '_INBOX.a*b', '_INBOX.a>'],
  [
    '_INBOX.\v',
    '_INBOX.a b',
    '_INBOX.a\r\nPUB x 0\r\n',
    '_INBOX.a\n',
    '_INBOX.\u00e9',
    '_INBOX.\0',
  ],
  [`_INBOX.${'a'.repeat(REPLY_SUBJECT_BYTES_MAX - '_INBOX.'.length + 1)}`],
  ['cairn.mychannel.submit', '$SRV.PING', '$JS.API.INFO', '_INBOXES.x'],
])('%j and similar subjects are not valid reply subjects', (...subjects) => {
  expect(subjects.filter(isReplySubject)).toEqual([]);
});

/** Characters that are special to NATS or to regular expressions, and arbitrary others. */
const character = fc.oneof(
  fc.constantFrom('.', '*', '>', ' ', '\t', '\v', '\r', '\n', '\0', '\u0085', '\u00a0', '\ufeff'),
  fc.string({ minLength: 1, maxLength: 1 }),
  anyCharacter,
);
const nearlyInboxes = fc
  .tuple(fc.constantFrom('_INBOX.', '_R_.', '_INBOX', ''), fc.array(character, { maxLength: 12 }))
  .map(([start, rest]) => start + rest.join(''));

test('every valid reply subject is a valid bus subject that matches only itself', async () => {
  await fc.assert(
    fc.property(nearlyInboxes, (subject) => {
      if (!isReplySubject(subject)) return;
      assertSubject(subject);
      const table = new SubjectTable<number>();
      table.add(subject, 1);
      expect(table.find(subject)).toEqual([1]);
      expect(subject.split('.').every((token) => /^[!-~]+$/.test(token))).toBe(true);
      expect(subject).not.toMatch(/[*>]/);
    }),
    { numRuns: 5_000 },
  );
});

test('a subject that is designed to be slow is validated quickly', () => {
  const subject = `_INBOX${'.a'.repeat(500_000)}.`;
  expect(isReplySubject(subject)).toBe(false);
  expect(isReplySubject(subject.slice(0, REPLY_SUBJECT_BYTES_MAX))).toBe(true);
});
