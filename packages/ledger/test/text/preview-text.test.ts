import { expect, test } from 'vitest';
import { abbreviate, showSeparators } from '../../src/text/preview-text.ts';

test.each(['196379', '-1250', '12.50', '1,250.00', '1 250 000', "1'250", '1.5e-7', '١٢٥٠'])(
  'an abbreviation never cuts through the number %s',
  (number) => {
    const text = `pay ${number} to bob`;
    for (let length = 4; length < 4 + number.length; length++) {
      expect(abbreviate(text, length)).toBe('pay  …');
    }
    expect(abbreviate(text, 4 + number.length)).toBe(`pay ${number} …`);
  },
);

test('an abbreviation counts characters, and leaves short text unchanged', () => {
  expect([abbreviate('😀😀😀', 2), abbreviate('😀😀', 2)]).toEqual(['😀😀 …', '😀😀']);
});

test('empty columns remain visible', () => {
  expect(showSeparators('rent\t\t900\r\nfuel\t900\t\n')).toBe('rent⇥⇥900⇤↵fuel⇥900⇥↵');
});
