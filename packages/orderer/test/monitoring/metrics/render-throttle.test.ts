import { expect, test } from 'vitest';
import { MetricsRenderThrottle } from '../../../src/monitoring/metrics/render-throttle.ts';

test('concurrent scrapes share one metrics page, and the next page is delayed by nine times the render time', async () => {
  let made = 0;
  const page = new MetricsRenderThrottle(async () => {
    const endsAtMs = performance.now() + 20;
    while (performance.now() < endsAtMs);
    made += 1;
    return `page ${made}`;
  });
  const scrapes = (count: number) => Promise.all(Array.from({ length: count }, () => page.text()));
  expect(new Set(await scrapes(30))).toEqual(new Set(['page 1']));
  const startedAtMs = performance.now();
  expect(new Set(await scrapes(30))).toEqual(new Set(['page 2']));
  expect(performance.now() - startedAtMs).toBeGreaterThan(9 * 20);
});

test('a page that fails to render does not prevent the next one', async () => {
  let made = 0;
  const page = new MetricsRenderThrottle(async () => {
    made += 1;
    if (made === 1) throw new Error('no page');
    return 'page';
  });
  await expect(page.text()).rejects.toThrow('no page');
  expect(await page.text()).toBe('page');
});
