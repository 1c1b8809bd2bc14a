import { expect, test } from 'vitest';
import { findIgnoredFilter } from '../../src/compat/ignored-filter.ts';

test.each([
  ['/channels/a/keys/b?since=2026-03-01T00:00:00Z', 'since'],
  ['/channels/a/keys/b?until=2026-03-01T00:00:00Z&from=3', 'from'],
  ['/channels/a/keys/b?until=2026-03-01T00:00:00Z', undefined],
  ['/channels/a/keys/b?from=3&order=asc', 'order'],
  ['/channels/a?since=2026-03-01T00:00:00Z', 'since'],
  ['/channels/a?from=3&until=2026-03-01T00:00:00Z', 'from'],
  ['/channels/a?from=3&from=4', 'from'],
  ['/channels/a?q=b', 'q'],
  ['/channels/a/blocks/3?Key=b', 'Key'],
  ['/?until=2026-03-01T00:00:00Z', 'until'],
  ['/channels/a?until=2026-03-01T00:00:00Z&utm_source=mail', undefined],
  ['/channels/a/keys/b?from=3', undefined],
  ['/channels/a/search?q=until', undefined],
  ['/channels/a', undefined],
])('in the URL %s, the ignored filter is %s', (address, name) => {
  expect(findIgnoredFilter(address)).toBe(name);
});
