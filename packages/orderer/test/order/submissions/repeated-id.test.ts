/**
 * Followers check ids only within a block. This tests what happens if a leader repeats an earlier
 * id.
 */
import { expect, test, vi } from 'vitest';
import { MemoryCluster, subjects } from '../../support/memory-cluster.ts';

test("if a faulty leader repeats an id, followers accept the block and still return the id's first receipt", () => {
  const cluster = new MemoryCluster({ seed: 5, orderers: 3 });
  const submit = (payload: string, id: string) =>
    cluster.call(subjects.submit('mychannel'), payload, { 'Nats-Msg-Id': id });
  cluster.start();
  const faulty = cluster.awaitLeader();
  const first = submit('pay 5', 'payment-17').json;
  cluster.world.runFor(3_000);
  vi.spyOn(cluster.channelOf(faulty).transactions, 'findAt').mockReturnValueOnce(null);
  expect(submit('pay 500', 'payment-17').json).toMatchObject({ status: 200, block: 2 });
  cluster.world.runFor(3_000);
  cluster.kill(faulty);
  cluster.awaitLeader();
  expect(submit('pay 5', 'payment-17').json).toMatchObject({ ...first, duplicate: true });
  expect(submit('pay 500', 'payment-17').status).toBe(409);
  expect(submit('pay 6', 'payment-18').status).toBe(200);
  expect(cluster.alive.flatMap(({ name }) => cluster.problemsOf(name))).toEqual([]);
});
