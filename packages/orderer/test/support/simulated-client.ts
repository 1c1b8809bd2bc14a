/** Runs the client library against a `MemoryCluster`, in the cluster's simulated time. */
import { setImmediate } from 'node:timers/promises';
import { type Client, type ClientPorts, createClient } from '@cairn/client';
import { nodeCrypto } from '@cairn/platform';
import type { Bus } from '@cairn/transport';
import type { MemoryCluster } from './memory-cluster.ts';

export function simulatedClient(
  { world }: MemoryCluster,
  bus: Bus,
  ports: Partial<ClientPorts> = {},
): Client {
  const clock = world.clockOf(() => true);
  return createClient(bus, { clock, random: world.random, crypto: nodeCrypto, ...ports });
}

/** Advances simulated time until `isDone` returns true. Promises settle between the steps. */
export async function advanceUntil({ world }: MemoryCluster, isDone: () => boolean): Promise<void> {
  const deadlineMs = world.nowMs + 120_000;
  for (await setImmediate(); !isDone(); await setImmediate()) {
    if (world.nowMs > deadlineMs) throw new Error('still waiting after two simulated minutes');
    world.runFor(5);
  }
}

/** Advances simulated time until the promise settles, and returns its result. */
export async function settle<T>(cluster: MemoryCluster, promise: PromiseLike<T>): Promise<T> {
  let isSettled = false;
  const end = () => {
    isSettled = true;
  };
  promise.then(end, end);
  await advanceUntil(cluster, () => isSettled);
  return await promise;
}
