/** Lets the checkers query the few facts about a cluster that events do not provide. */
import { configOf, decodeBlock, decodeBlockHead, idsOf, orThrow, toHex } from '@cairn/ledger';
import { type Cluster, standardLimits } from '../world/cluster.ts';
import { RecordReader } from '../world/record-reader.ts';
import type { ClusterProbe } from './model.ts';

export function probeOf(cluster: Cluster): ClusterProbe {
  const { crypto, world } = cluster;
  const hashOf = memoize((block) => toHex(orThrow(decodeBlockHead(crypto, block)).hash));
  const idsIn = memoize((block) => idsOf(orThrow(decodeBlock(crypto, block)).body));
  return {
    eventNumber: () => world.events,
    nowMs: () => world.nowMs,
    statusOf: (node, channel) => cluster.node(node).channel(channel)?.status,
    stored: (node) => {
      const { content } = cluster.node(node).disk;
      const operations = content.keys().map((text) => {
        const key = Uint8Array.from(Buffer.from(text, 'latin1'));
        return { type: 'put' as const, key, value: content.get(key)! };
      });
      return new RecordReader().read(0, operations);
    },
    configIn: (block) => orThrow(configOf(orThrow(decodeBlock(crypto, block)))),
    directoryOf: (node, channel) => cluster.node(node).directoryIn(channel),
    hashOf,
    idsIn,
    timestampIn: (block) => orThrow(decodeBlockHead(crypto, block)).header.timestampMs,
    clocksAheadMs: () => cluster.nodes.map(({ name, clock }) => [name, clock.wallAheadMs] as const),
    loadOf: (node, channel) => {
      const queue = cluster.node(node).channel(channel)?.submissions.queue;
      if (queue === undefined) return undefined;
      const { transactionsMax, bytesMax } = standardLimits.queue;
      return {
        queued: queue.count,
        queuedBytes: queue.bytes,
        queuedMax: transactionsMax,
        queuedBytesMax: bytesMax,
      };
    },
  };
}

/** Memoizes a decoder. The log tree holds each block once, and decodes it many times. */
function memoize<Value>(read: (block: Uint8Array) => Value): (block: Uint8Array) => Value {
  const known = new Map<Uint8Array, Value>();
  return (block) => {
    let found = known.get(block);
    if (found === undefined) {
      found = read(block);
      known.set(block, found);
    }
    return found;
  };
}
