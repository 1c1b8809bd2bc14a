import { getEventListeners } from 'node:events';
import { describe, expect, test } from 'vitest';
import { eitherSignal } from '../../src/request/signals.ts';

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
