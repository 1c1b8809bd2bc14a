/** Ends a chaos run by committing one more transaction and waiting for every orderer to have it. */
import type { ChannelClient } from '@cairn/client';
import type { TestCluster } from '../support/cluster.ts';
import { type History, payloadOf } from './history.ts';

/** The id of the final transaction, which is submitted after the load has ended. */
export const LAST_ID = 'the-last';

/** Returns the height that all members have reached. */
export async function settle(
  cluster: TestCluster,
  sdk: ChannelClient,
  history: History,
  members: readonly string[] = cluster.names,
): Promise<number> {
  const attempt = history.begin(LAST_ID);
  const receipt = await sdk.submit(payloadOf(LAST_ID), { id: LAST_ID, timeoutMs: 60_000 });
  const { block, index, blockHash } = receipt;
  history.end(attempt, { kind: 'acknowledged', place: { block, index, blockHash } });
  await cluster.waitForHeight(block + 1, members);
  return block + 1;
}
