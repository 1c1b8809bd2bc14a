import { encodeSeed } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { readFileOrFail } from '@cairn/toolkit';
import { expect, test } from 'vitest';

test.each(['writer', 'admin'])('cairn %s add does not echo a seed', async (command) => {
  const seed = encodeSeed(new Uint8Array(32).fill(7));
  const words = [command, 'add', seed, '-c', 'mychannel', '--dir', temporaryFolder()];
  const { exitCode, out, notes } = await cairn(words);
  expect(exitCode).toBe(exitCodes.usage);
  expect(notes).toContain('Pass the corresponding public key');
  expect(out + notes).not.toContain(seed);
});

test('a seed passed instead of a path is not echoed', async () => {
  const seed = encodeSeed(new Uint8Array(32).fill(7));
  const sentence = 'a seed was given instead of its path';
  expect(() => readFileOrFail(seed)).toThrow(sentence);
  const words = ['submit', 'x', '-c', 'mychannel', '--nkey', seed, '--dir', temporaryFolder()];
  const { out, notes } = await cairn(words);
  expect(notes).toContain(sentence);
  expect(out + notes).not.toContain(seed);
});
