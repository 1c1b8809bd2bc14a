import { getEventListeners } from 'node:events';
import { isCollected } from '@cairn/test/support/garbage';
import { describe, expect, test } from 'vitest';
import { closeWhileReachable, eitherSignal } from '../../src/call/signals.ts';

describe('a combination of two signals', () => {
  test("is aborted as soon as either signal is, with that signal's reason", () => {
    for (const at of [0, 1]) {
      const sources = [new AbortController(), new AbortController()];
      const { signal } = eitherSignal(sources[0]!.signal, sources[1]!.signal);
      expect(signal.aborted).toBe(false);
      sources[at]!.abort('why');
      sources[1 - at]!.abort('too late');
      expect(signal.reason).toBe('why');
    }
    expect(eitherSignal(AbortSignal.abort('before'), AbortSignal.any([])).signal.reason).toBe(
      'before',
    );
  });

  test('leaves no listener on a long-lived signal', () => {
    const long = new AbortController().signal;
    for (let i = 0; i < 100; i++) eitherSignal(long, new AbortController().signal).release();
    expect(getEventListeners(long, 'abort')).toEqual([]);
  });
});

test('closing reaches an object that is still in use, and does not keep an unused one alive', async () => {
  const controller = new AbortController();
  const closed: object[] = [];
  const watch = (target: object) => {
    closeWhileReachable(controller.signal, target, (each) => closed.push(each));
    return new WeakRef(target);
  };
  const used = { name: 'used' };
  watch(used);
  expect(await isCollected(watch({ name: 'unused' }))).toBe(true);
  controller.abort();
  expect(closed).toEqual([used]);
});

test('a closed target is collected, even if the reason refers to it', async () => {
  const watchAndClose = (): WeakRef<object> => {
    const [controller, target] = [new AbortController(), {}];
    closeWhileReachable(controller.signal, target, Object.freeze);
    // The stack trace of an error refers to the client in the same way.
    controller.abort({ target });
    closeWhileReachable(controller.signal, target, Object.freeze);
    return new WeakRef(target);
  };
  expect(await isCollected(watchAndClose())).toBe(true);
});
