/** Load generation, timing and number formatting for the parts of the `scale` benchmark. */
import { type ChannelClient, isReceipt, type Submission } from '@cairn/client';
import { createChannel } from '../peers/cairn-cluster.ts';
import { payloadOf } from '../peers/payload.ts';
import type { ScaleCluster } from './cluster.ts';

export async function addChannel(
  cluster: ScaleCluster,
  channel: string,
  { batch = {}, voters }: { batch?: { maxTransactions?: number }; voters?: string[] } = {},
): Promise<void> {
  await createChannel(cluster.broker.url, { channel, batch, policies: {} }, voters);
  const members = cluster.orderers.filter(({ name }) => voters?.includes(name) ?? true);
  await Promise.all(members.map((orderer) => orderer.waitForProbe('/readyz')));
}

/** Commits `count` transactions. Without `nextId`, the library generates ascending ids. */
export async function submitAll(
  channel: ChannelClient,
  count: number,
  sizeBytes: number,
  nextId?: () => string,
  ordered?: true,
): Promise<void> {
  const payload = payloadOf(sizeBytes);
  function* submissions(): Generator<Submission> {
    for (let sent = 0; sent < count; sent++) {
      yield nextId === undefined ? { payload } : { id: nextId(), payload };
    }
  }
  const options = { untilCommitted: true, ordered };
  for await (const { outcome } of channel.submitMany(submissions(), options)) {
    if (!isReceipt(outcome))
      throw new Error(`A transaction was rejected: ${JSON.stringify(outcome)}`);
  }
}

export async function timeSeconds(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1_000;
}

/** Reverses the order in every other round, so that drift does not favor one candidate. */
export function alternate<Item>(items: readonly Item[], round: number): readonly Item[] {
  return round % 2 === 1 ? items : items.toReversed();
}

export function format(value: number, digits = 0): string {
  const options = { minimumFractionDigits: digits, maximumFractionDigits: digits };
  return Number.isFinite(value) ? value.toLocaleString('en-US', options) : 'n/a';
}
