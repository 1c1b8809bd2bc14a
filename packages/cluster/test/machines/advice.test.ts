import { expect, test } from 'vitest';
import { adviseFlag, withoutAdviceOn } from '../../src/machines/advice.ts';

test('a command that lacks a flag refers to "cairn deploy"', () => {
  expect(adviseFlag('--overwrite', false)).toBe('add --overwrite');
  expect(adviseFlag('--overwrite', undefined)).toBe('run "cairn deploy --overwrite"');
});

test("another command's message keeps its cause, but not its advice on a flag", () => {
  const message = 'data.mdb is damaged. To restore it anyway, add --force. Nothing was restored.';
  expect(withoutAdviceOn('--force', message)).toBe('data.mdb is damaged. Nothing was restored.');
});
