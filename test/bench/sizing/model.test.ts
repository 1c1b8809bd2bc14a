import { expect, test } from 'vitest';
import { blockAmongMany, coefficientsFrom, coresFor, predict, predictAmongMany } from './model.ts';

const costs = { transaction: 4, kibibyte: 5, block: 300 };
const points = [
  { sizeBytes: 256, transactionsInBlock: 2000 },
  { sizeBytes: 1024, transactionsInBlock: 500 },
  { sizeBytes: 256, transactionsInBlock: 50 },
] as const;

test('the coefficients can be recovered from the costs that they predict', () => {
  const [a, b, c] = points.map((point) => predict(costs, point)) as [number, number, number];
  const found = coefficientsFrom(points, [a, b, c]);
  expect(found.transaction).toBeCloseTo(costs.transaction);
  expect(found.kibibyte).toBeCloseTo(costs.kibibyte);
  expect(found.block).toBeCloseTo(costs.block);
});

test('ten times the load needs ten times the cores, excluding the cost of idle channels', () => {
  const all = {
    leader: costs,
    follower: costs,
    broker: costs,
    idleChannel: 0,
    blockAmongMany: { orderers: 1_000, broker: 100 },
  };
  const load = { channels: 1, sizeBytes: 256, replicas: 3, blocksEveryMs: 1000 };
  const one = coresFor(all, { ...load, transactionsPerSecond: 10_000 });
  const ten = coresFor(all, { ...load, transactionsPerSecond: 100_000 });
  expect(ten.orderers / one.orderers).toBeCloseTo(10);
  expect(ten.brokers / one.brokers).toBeCloseTo(10);
});

test('the same load over more channels needs more cores, because their blocks are smaller', () => {
  const all = {
    leader: costs,
    follower: costs,
    broker: costs,
    idleChannel: 0,
    blockAmongMany: { orderers: 1_000, broker: 100 },
  };
  const load = { transactionsPerSecond: 100_000, sizeBytes: 256, replicas: 3, blocksEveryMs: 50 };
  const few = coresFor(all, { ...load, channels: 10 });
  const many = coresFor(all, { ...load, channels: 1_000 });
  expect(many.orderers).toBeGreaterThan(2 * few.orderers);
  expect(many.channelMax).toBe(few.channelMax);
});

test('the cost of a block with many busy channels can be recovered from the predicted cost', () => {
  const roles = { leader: costs, follower: costs, broker: costs };
  const shares = { orderers: 1_000, broker: 100 };
  const point = { sizeBytes: 256, transactionsInBlock: 70 };
  const measured = predictAmongMany({ ...roles, blockAmongMany: shares }, point);
  const found = blockAmongMany(roles, point, measured);
  expect(found.orderers).toBeCloseTo(shares.orderers);
  expect(found.broker).toBeCloseTo(shares.broker);
});
