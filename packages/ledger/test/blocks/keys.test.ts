import { expect, test } from 'vitest';
import { findFirstVersion, parseVersionId, VERSION_MAX } from '../../src/index.ts';

function findNewest(exists: (version: number) => boolean) {
  const search = findFirstVersion({ after: 0, before: VERSION_MAX + 1, reverse: true });
  let probes = 0;
  let step = search.next();
  for (; step.done !== true; probes++) step = search.next(exists(step.value.version));
  return { version: step.value, probes };
}

test.each([0, 1, 2, 3, 1_024, 10_000, VERSION_MAX - 1])(
  'finds the newest of %i versions',
  (count) => {
    expect(findNewest((version) => version <= count).version).toBe(count);
  },
);

test('ignores stray versions, and stays logarithmic however many there are', () => {
  const { version, probes } = findNewest((each) => each <= 6 || each % 2 === 0);
  expect(version).toBe(6);
  expect(probes).toBeLessThan(200);
});

test('only an id that a history would read is parsed as a version', () => {
  expect(parseVersionId('account-7@12')).toEqual({ key: 'account-7', version: 12 });
  expect(parseVersionId(`a@${VERSION_MAX}`)).toEqual({ key: 'a', version: VERSION_MAX });
  const plain = ['a', 'a@', '@1', 'a@0', 'a@01', 'a@1x', 'a@1@2', 'a/b@1', '-a@1', 'a@example.com'];
  for (const id of [...plain, `a@${VERSION_MAX + 1}`, `${'a'.repeat(53)}@1`]) {
    expect(parseVersionId(id), id).toBeNull();
  }
});
