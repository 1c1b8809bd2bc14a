/** A simulated process that uses the real client library, with its own link and a wrong clock. */
import { type ChannelClient, type Client, createClient, type Place } from '@cairn/client';
import type { MemoryBus } from '@cairn/testing/memory';
import type { Trace } from '../trace/trace.ts';
import type { Cluster } from '../world/cluster.ts';
import { Link } from '../world/link.ts';
import { clockOf } from '../world/node-clock.ts';
import { createRng, type Rng } from '../world/random.ts';

/** Below five minutes, beyond which a light client rightly takes every checkpoint for stale. */
const CLOCK_OFFSETS_MS = [0, 5_000, -5_000, 120_000, -120_000];

export class Application {
  readonly name: string;
  readonly rng: Rng;
  readonly link: Link;
  readonly bus: MemoryBus;
  readonly client: Client;
  readonly channel: ChannelClient;
  /** The ids for which this application has a receipt. */
  readonly committedIds = new Set<string>();
  /** The keys that this application writes. */
  keys: readonly string[];
  /** The last position that a stream delivered, from which a later stream resumes. */
  position: Place | null = null;

  constructor(name: string, seed: number, cluster: Cluster, trace: Trace) {
    const { world, crypto, channels, genesis, writer, administrator } = cluster;
    this.name = name;
    this.keys = [`${name}-a`, `${name}-b`];
    this.rng = createRng(seed, name);
    this.link = new Link(world, (delivery) => trace.carried(delivery));
    this.bus = cluster.connectClient(name, this.link);
    const wallAheadMs = this.rng.pick(CLOCK_OFFSETS_MS);
    const clock = clockOf(world, { rate: 1, wallAheadMs }, (run) => run());
    const random = createRng(seed, `library of ${name}`);
    this.client = createClient(this.bus, { clock, random, crypto, administrator });
    this.channel = this.client.channel(channels[0]!, {
      genesis: this.rng.happens(0.5) ? genesis[0]!.bytes : undefined,
      author: writer ?? undefined,
    });
  }
}
