import { expect, test } from 'vitest';
import { RequestMemory } from '../../src/resources/request-memory.ts';

const BUFFER_BYTES = 64 * 1024;

/** Returns payloads of ten bytes that were read from the socket together. */
function readTogether(count: number): Uint8Array[] {
  const buffer = new Uint8Array(BUFFER_BYTES);
  return Array.from({ length: count }, (_, at) => buffer.subarray(10 * at, 10 * at + 10));
}

test('a shared buffer is charged once, even if requests from other buffers come between', () => {
  const memory = new RequestMemory(3 * BUFFER_BYTES);
  const [one, other] = [readTogether(1_000), readTogether(1_000)];
  const payloads = one.flatMap((payload, at) => [payload, other[at]!]);
  expect(payloads.filter((payload) => !memory.take('app', payload))).toEqual([]);
});

test('a buffer stays charged until its last request has stopped waiting', () => {
  const memory = new RequestMemory(3 * BUFFER_BYTES, 100);
  const [first, second] = readTogether(2);
  memory.take('app', first!);
  memory.take('auditor', second!);
  memory.giveBack('app', first!);
  expect(memory.totalBytes).toBe(BUFFER_BYTES + 100);
  memory.giveBack('auditor', second!);
  expect(memory.totalBytes).toBe(0);
});

test('small requests that each retain a buffer reach the limit', () => {
  const memory = new RequestMemory(3.5 * BUFFER_BYTES);
  const outcomes = Array.from({ length: 4 }, () => memory.take('app', readTogether(1)[0]!));
  expect([outcomes, memory.totalBytes]).toEqual([[true, true, true, false], 3 * BUFFER_BYTES]);
});
