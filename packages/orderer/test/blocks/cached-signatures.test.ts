import type { SignedMessage } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { CachedSignatures } from '../../src/blocks/cached-signatures.ts';

const signed = (text: string): SignedMessage => ({
  author: new Uint8Array(32).fill(1),
  message: Buffer.from(text),
  signature: new Uint8Array(64).fill(2),
});

test('a duplicate signature is not verified again, even while its first check is running', () => {
  const checks: string[][] = [];
  const replies: (() => void)[] = [];
  const once = new CachedSignatures({
    verify(messages, done) {
      const texts = messages.map(({ message }) => Buffer.from(message).toString());
      checks.push(texts);
      replies.push(() => done(texts.map((text) => text !== 'forged')));
    },
  });
  const found: (readonly boolean[])[] = [];
  const verify = (...texts: string[]) => {
    once.verify(texts.map(signed), (isValid) => found.push(isValid));
  };
  verify('a', 'forged', 'a');
  verify('forged', 'b', 'a');
  for (const respond of replies) respond();
  verify('b', 'forged');
  replies.at(-1)!();
  expect(checks).toEqual([['a', 'forged'], ['b'], []]);
  expect(found).toEqual([
    [true, false, true],
    [false, true, true],
    [true, false],
  ]);
});
