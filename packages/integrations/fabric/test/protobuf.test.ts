import { expect, test } from 'vitest';
import { configGroup } from '../src/configuration/values.ts';
import { withGoFieldOrder } from '../src/envelopes.ts';
import { channelHeader } from '../src/messages.ts';
import { group } from './support/network.ts';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

test.each([
  ['an unknown field', '48 01'],
  ['a repeated field', '08 01 08 01'],
  ['a field of another type', '0a 01 00'],
  ['a number longer than necessary', '08 81 00'],
  ['a number above 2^64', '08 ff ff ff ff ff ff ff ff ff 02'],
  ['a number that is cut off', '08 80'],
  ['bytes that are cut off', '22 05 61'],
  ['text that is not UTF-8', '22 01 ff'],
])('%s is rejected', (_, bytes) => {
  expect(() => channelHeader.read(hex(bytes))).toThrow(
    expect.objectContaining({ name: 'MalformedMessage' }),
  );
});

test('a repeated field is rejected immediately, whatever follows', () => {
  // Otherwise a megabyte of repeated fields would block the process.
  expect(() => channelHeader.read(hex('08 01 08 01 48 01'))).toThrow('A field occurs twice.');
});

test('explicit zeros and the largest number are parsed', () => {
  const { type, epoch } = channelHeader.read(hex('08 00 30 ff ff ff ff ff ff ff ff ff 01'));
  expect([type, epoch]).toEqual([0n, 2n ** 64n - 1n]);
});

test('deeply nested groups cause an error message, not a stack overflow', () => {
  let groups = group({});
  for (let depth = 0; depth < 100; depth++) groups = group({ groups: new Map([['a', groups]]) });
  expect(() => configGroup.read(configGroup.write(groups))).toThrow('nested too deeply');
});

test('an envelope with its signature first is reordered as Go would write it', () => {
  expect(withGoFieldOrder(hex('12 01 02 0a 01 01'))).toEqual(hex('0a 01 01 12 01 02'));
});
