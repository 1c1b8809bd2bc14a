import { expect, test } from 'vitest';
import { examineNode } from '../../src/doctor/programs.ts';

test('a missing libsodium causes a warning that states its requirements', () => {
  const remedy = expect.stringContaining('2.33 or later');
  expect(examineNode(null)).toMatchObject({ check: 'node', state: 'warning', remedy });
});
