/**
 * Checks pruning (I-28). An orderer deletes only blocks that it has read back intact from every
 * archive. After all faults are healed, every member serves the pruned blocks unchanged.
 */
import { equalBytes, TILE_WIDTH } from '@cairn/ledger';
import type { MemoryBus } from '@cairn/testing/memory';
import type { FinalChain } from '../clients/guarantees.ts';
import type { FailureReporter } from '../oracle/observer.ts';
import type { Archives } from '../world/archives.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';
import type { Rng } from '../world/random.ts';

const POLL_MS = 50;
/** How many pruned blocks to fetch from each member at the end of the run. */
const FETCHES_AT_END = 5;
const REPLY_MS = 5_000;
const RETRY_MS = 500;

export class PruningChecker {
  readonly #cluster: Cluster;
  readonly #archives: Archives;
  readonly #channel: string;
  readonly #reporter: FailureReporter;
  readonly #rng: Rng;
  readonly #bus: MemoryBus;
  readonly #kept = new Map<string, number>();
  readonly #onPruned: () => void;

  constructor(
    cluster: Cluster,
    archives: Archives,
    channel: string,
    watch: { readonly reporter: FailureReporter; readonly rng: Rng; readonly left: () => void },
  ) {
    this.#cluster = cluster;
    this.#archives = archives;
    this.#channel = channel;
    this.#reporter = watch.reporter;
    this.#rng = watch.rng;
    this.#onPruned = watch.left;
    this.#bus = cluster.connectClient(`${channel}-historian`);
  }

  watch(): void {
    for (const node of this.#cluster.nodes) this.#poll(node);
    this.#cluster.world.in(POLL_MS, () => this.watch());
  }

  #poll(node: SimulatedNode): void {
    const channel = node.channel(this.#channel);
    if (channel === undefined) return;
    const before = this.#kept.get(node.name) ?? 0;
    const now = node.firstKeptBlock(this.#channel);
    this.#kept.set(node.name, now);
    for (let number = before; number < now; number += TILE_WIDTH) {
      this.#onPruned();
      if (this.#archives.hasServed(node.name, channel.channelId, number / TILE_WIDTH)) continue;
      const text = `${node.name} has deleted the blocks from ${number} on`;
      this.#reporter.fail('I-28', `${text}, and some archive has never served them to it`);
    }
  }

  /** Checks that every member can serve the blocks that it has pruned. */
  check({ blocks }: FinalChain, core: readonly SimulatedNode[]): void {
    const { world } = this.#cluster;
    const requested = core.flatMap((node) => {
      const kept = node.firstKeptBlock(this.#channel);
      const numbers = Array.from({ length: FETCHES_AT_END }, () => this.#rng.below(kept + 1));
      return kept === 0 ? [] : numbers.map((number) => this.#query(node.name, number));
    });
    const isOver = () => requested.every(({ bytes }) => bytes !== null);
    if (world.runUntil(isOver, REPLY_MS) || world.stopped) {
      const wrong = requested.find(
        ({ number, bytes }) => !equalBytes(bytes!, blocks[number]!.bytes),
      );
      if (wrong === undefined) return;
      this.#reporter.fail(
        'I-28',
        `${wrong.node} shows another block ${wrong.number} than there was`,
      );
      return;
    }
    const { node, number, said } = requested.find(({ bytes }) => bytes === null)!;
    this.#reporter.fail('I-28', `${node} does not show the old block ${number}: ${said}`);
  }

  #query(node: string, number: number): Fetch {
    const requested: Fetch = { node, number, bytes: null, said: 'no answer' };
    this.#request(requested);
    return requested;
  }

  /**
   * Retries after an error, because an orderer briefly avoids an archive that failed to respond.
   */
  #request(requested: Fetch): void {
    const { node, number } = requested;
    const headers = { Accept: 'application/octet-stream' };
    const options = { timeoutMs: REPLY_MS, headers };
    const subject = subjects.fetchFrom(this.#channel, node);
    this.#bus.request(subject, Buffer.from(String(number)), options, (outcome) => {
      if (outcome.kind !== 'reply') return;
      const { message } = outcome;
      if (message.header('Content-Type') === headers.Accept) requested.bytes = message.payload;
      else {
        requested.said = Buffer.from(message.payload).toString();
        this.#cluster.world.in(RETRY_MS, () => this.#request(requested));
      }
    });
  }
}

interface Fetch {
  readonly node: string;
  readonly number: number;
  bytes: Uint8Array | null;
  said: string;
}
