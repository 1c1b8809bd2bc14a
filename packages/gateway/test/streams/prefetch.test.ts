import { expect, test, vi } from 'vitest';
import { Prefetch } from '../../src/streams/prefetch.ts';

test('interrupted waits attach nothing more to the pending step, and lose no value', async () => {
  let deliver = (_: IteratorResult<string>): void => {};
  const pending = new Promise<IteratorResult<string>>((resolve) => {
    deliver = resolve;
  });
  const attach = vi.spyOn(pending, 'then');
  const source = new Prefetch({ next: () => pending });
  for (let count = 0; count < 10; count++) {
    const step = source.next();
    source.interrupt();
    expect(await step).toBeNull();
  }
  deliver({ value: 'event' });
  expect(await source.next()).toEqual({ value: 'event' });
  expect(attach).toHaveBeenCalledOnce();
});
