import { utf8 } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { discover } from '../../src/routing/discovery.ts';
import { slowNetwork } from '../support/slow-network.ts';

function start(delaysMs: Record<string, number>) {
  const { time, clientBus, orderers } = slowNetwork(delaysMs);
  const advertise = (at: number) => {
    const service = utf8(JSON.stringify({ metadata: { orderer: `orderer${at + 1}` } }));
    orderers[at]!.subscribe('$SRV.PING.cairn', ({ reply }) =>
      orderers[at]!.publish(reply!, service),
    );
  };
  advertise(0);
  return { time, advertise, ports: { bus: clientBus, clock: time } };
}

test.each([
  [{ orderer1: 600, orderer2: 1_000 }, []],
  [{ orderer1: 1, orderer2: 550 }, ['orderer2']],
])('finds orderers with the round trips %j if it expects %j', async (delaysMs, expected) => {
  const { time, advertise, ports } = start(delaysMs);
  advertise(1);
  const found = discover(ports, expected);
  await time.pass(2_000);
  expect(await found).toHaveLength(2);
});

test('a caller does not get the result of a discovery that began before its call', async () => {
  const { time, advertise, ports } = start({});
  const earlier = discover(ports);
  advertise(1);
  const later = discover(ports);
  await time.pass(1_000);
  expect([(await earlier).length, (await later).length]).toEqual([1, 2]);
});
