/** Guards the cost of a submission with counts, which do not depend on the machine's load. */
import { createHook } from 'node:async_hooks';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { infoOf, respondOn, serveGateway, subjects } from './support/served-gateway.ts';

const [channel, channelId, blockHash] = ['mychannel', 'ab'.repeat(32), 'cd'.repeat(32)];
const position = { block: 1, index: 0, blockHash, duplicate: false };
const receipt = { status: 200, channel, channelId, id: 'payment-17', ...position };

/** The counts include this test's client. Lower the limits when a change saves work. */
const PROMISES_MAX = 35;
/** Node.js 26.1 needs 9 ticks, and 26.15 needs 6. A flowing request body adds three. */
const TICKS_MAX = 10;

test('a submission stays within its budget of promises and ticks', async () => {
  const { orderers, url, close } = await serveGateway();
  respondOn(orderers, subjects.info(channel), () => infoOf(channel, channelId));
  respondOn(orderers, subjects.batch(channel), () => receipt);
  const socket = connect(Number(new URL(url).port), '127.0.0.1');
  let created: string[] = [];
  const hook = createHook({ init: (_, type) => void created.push(type) }).enable();
  onTestFinished(() => {
    hook.disable();
    socket.destroy();
    return close();
  });
  const samples: string[][] = [];
  for (let request = 0; request < 20; request++) {
    created = [];
    socket.write(
      `POST /v1/channels/${channel}/transactions HTTP/1.1\r\nHost: localhost\r\nIdempotency-Key: payment-17\r\nContent-Length: 5\r\n\r\npay 5`,
    );
    const response = await new Promise((resolve) => socket.once('data', resolve));
    samples.push([...created]);
    expect(String(response)).toMatch(/^HTTP\/1.1 200 /);
  }
  // Background work can only add to a sample, so the smallest one is the cost of the request.
  const countOf = (type: string): number =>
    Math.min(...samples.map((types) => types.filter((each) => each === type).length));
  expect.soft(countOf('PROMISE')).toBeLessThanOrEqual(PROMISES_MAX);
  expect.soft(countOf('TickObject')).toBeLessThanOrEqual(TICKS_MAX);
});
