/**
 * Clients that continually fetch random blocks from random orderers. A block must never change, and
 * an orderer that has served it must still have it, even after a restart.
 */

import { decodeBlockHead, orThrow, toHex } from '@cairn/ledger';
import type { MemoryBus } from '@cairn/testing/memory';
import type { FailureReporter, Observer } from '../oracle/observer.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import type { FinalChain } from './guarantees.ts';
import { repeat } from './repeat.ts';

const ATTEMPT_MS = 1_000;

export class Readers {
  served = 0;
  readonly #cluster: Cluster;
  readonly #channel: string;
  readonly #rng: Rng;
  readonly #observer: Observer;
  readonly #reporter: FailureReporter;
  readonly #bus: MemoryBus;
  readonly #hasLostData: (node: string) => boolean;
  readonly #seen = new Map<number, string>();
  /** The highest block number that each orderer has served. */
  readonly #servedBy = new Map<string, number>();

  constructor(
    cluster: Cluster,
    channel: string,
    rng: Rng,
    watch: {
      readonly observer: Observer;
      readonly reporter: FailureReporter;
      /**
       * Whether the node's data directory was wiped or rolled back, which exempts the node from the
       * check.
       */
      readonly hasLostData: (node: string) => boolean;
    },
  ) {
    this.#cluster = cluster;
    this.#hasLostData = watch.hasLostData;
    this.#channel = channel;
    this.#rng = rng;
    this.#observer = watch.observer;
    this.#reporter = watch.reporter;
    this.#bus = cluster.connectClient(`${channel}-reader`);
  }

  runUntil(untilMs: number, everyMs: number): void {
    repeat(this.#cluster.world, this.#rng, { untilMs, everyMs }, () => this.#request());
  }

  #request(): void {
    const node = this.#rng.pick(this.#cluster.nodes);
    const channel = node.channel(this.#channel);
    const height = channel?.height ?? 0;
    const served = this.#servedBy.get(node.name) ?? -1;
    if (
      channel !== undefined &&
      channel.visible.height <= served &&
      !this.#hasLostData(node.name)
    ) {
      const text = `${node.name} has shown block ${served} and now shows only ${channel.visible.height}`;
      this.#reporter.fail('promise 6', text);
      return;
    }
    // Fetch the next block, the latest block, or a random one.
    const back = this.#rng.happens(0.25) ? this.#rng.below(height + 1) : this.#rng.below(2);
    this.#fetch(node.name, Math.max(0, height - back));
  }

  #fetch(node: string, number: number): void {
    const headers = { 'Cairn-Wait-Ms': '300', Accept: 'application/octet-stream' };
    const payload = Buffer.from(String(number));
    const subject = subjects.fetchFrom(this.#channel, node);
    this.#bus.request(subject, payload, { timeoutMs: ATTEMPT_MS, headers }, (outcome) => {
      if (outcome.kind !== 'reply') return;
      const { message } = outcome;
      if (message.header('Content-Type') !== 'application/octet-stream') return;
      this.#remember(node, number, message.payload);
    });
  }

  #remember(node: string, number: number, bytes: Uint8Array): void {
    this.served += 1;
    const head = orThrow(decodeBlockHead(this.#cluster.crypto, bytes));
    const hash = toHex(head.hash);
    this.#observer.served({ node, channel: this.#channel, number, hash });
    const seen = this.#seen.get(number) ?? hash;
    if (head.header.number !== number || seen !== hash) {
      this.#reporter.fail(
        'promise 3',
        `${node} shows another block ${number} than was shown before`,
      );
    }
    this.#seen.set(number, hash);
    this.#servedBy.set(node, Math.max(number, this.#servedBy.get(node) ?? 0));
  }

  check({ blocks }: FinalChain): void {
    for (const [number, hash] of this.#seen) {
      const block = blocks[number];
      if (block !== undefined && toHex(block.hash) === hash) continue;
      this.#reporter.fail(
        'promise 3',
        `block ${number} was shown and is ${block ? 'another' : 'gone'}`,
      );
    }
  }
}
