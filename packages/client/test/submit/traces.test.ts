/** Traces never limit the throughput, or fail the calls that share their frame. */
import { expect, test } from 'vitest';
import { CHANNEL } from '../support/sample-channel.ts';
import { serveBatch, stage } from '../support/scripted-orderer.ts';
import { accept, submit } from '../support/submitting.ts';

const traceOf = (at: number, flags = '01') => ({
  traceparent: `00-${String(at).padStart(32, 'a')}-00f067aa0ba902b7-${flags}`,
});

test.each(['00', '01'])('a burst with the trace flags %s takes one round trip', async (flags) => {
  const world = stage();
  const heard = serveBatch(world, () => 'silence');
  const channel = world.client.channel(CHANNEL);
  for (let at = 0; at < 250; at++) {
    const trace = traceOf(at, flags);
    submit(world, { trace });
    void channel.submitMany([{ payload: 'x' }], { trace, ordered: true }).next();
  }
  await world.time.pass(10);
  expect(heard.flatMap(({ ids }) => ids)).toHaveLength(500);
});

test('a few concurrent calls all keep their traces', async () => {
  const world = stage();
  const heard = serveBatch(world, accept);
  const traces = Array.from({ length: 8 }, (_, at) => traceOf(at));
  for (const trace of traces) submit(world, { trace });
  await world.time.pass(10);
  expect(heard.map(({ message }) => ({ traceparent: message.header('traceparent') }))).toEqual(
    traces,
  );
});

test('a shared frame carries its first sampled trace, and no invalid value', async () => {
  const world = stage();
  const heard = serveBatch(world, accept);
  submit(world, { trace: { traceparent: 'two\nlines' } });
  for (let at = 0; at < 20; at++) {
    submit(world, { trace: { ...traceOf(at, at < 7 ? '00' : '01'), tracestate: 'two\nlines' } });
  }
  await world.time.pass(10);
  expect(
    heard.map(({ message }) => [message.header('traceparent'), message.header('tracestate')]),
  ).toEqual([[traceOf(7).traceparent, undefined]]);
});
