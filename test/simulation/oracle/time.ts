/**
 * Checks that block timestamps tolerate a minority of wrong clocks (I-25).
 *
 * A committed block's timestamp is within ten seconds of its creation, provided that fewer than
 * half of the voters have recently had a wrong clock. For timestamps that are too early, a voter
 * that the leader has not heard from since starting also counts as having a wrong clock. A block
 * may always repeat the previous block's timestamp.
 */
import { raftConfOf } from '@cairn/ledger';
import { EPOCH_MS } from '../world/node-clock.ts';
import type { ChannelModel } from './channel-model.ts';
import type { LogEntry } from './log-tree.ts';
import type { Checker, Model } from './model.ts';
import type { FailureReporter, LifeEvent, NodeName, SentMessage } from './observer.ts';

export const OFF_MS_MAX = 10_000;
/** A clock with a larger offset counts as wrong. */
const WRONG_MS = 3_000;
/** Clock corrections and frames in flight reach the other nodes within this time. */
const RECENT_MS = 15_000;

/** The state of the clocks when a leader created a block. */
interface BlockCreation {
  readonly atMs: number;
  readonly wrong: ReadonlySet<NodeName>;
  readonly heard: ReadonlySet<NodeName>;
}

export function time(model: Model, reporter: FailureReporter): Checker {
  return new Time(model, reporter);
}

class Time implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;
  readonly #made = new Map<string, BlockCreation>();
  /** When each clock was last seen to be wrong. */
  readonly #wrongAtMs = new Map<NodeName, number>();
  /** The nodes that each process has heard from since it started. */
  readonly #heard = new Map<NodeName, Set<NodeName>>();
  #second = 0;

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  life(node: NodeName, event: LifeEvent): void {
    if (event.kind === 'started') this.#heard.set(node, new Set([node]));
  }

  messageDelivered({ from, to, sentAtMs, message }: SentMessage): void {
    if (message.type === 'heartbeat' || message.type === 'heartbeatResponse') {
      this.#heard.get(to)?.add(from);
    }
    const second = Math.floor(sentAtMs / 1_000);
    if (second === this.#second) return;
    this.#second = second;
    this.#sampleClocks();
  }

  #sampleClocks(): void {
    const { cluster } = this.#model;
    const nowMs = cluster.nowMs();
    for (const [node, aheadMs] of cluster.clocksAheadMs()) {
      if (Math.abs(aheadMs) > WRONG_MS) this.#wrongAtMs.set(node, nowMs);
    }
  }

  logged(node: NodeName, channel: string, term: number, text: string): void {
    if (!text.startsWith('Created block [')) return;
    this.#sampleClocks();
    const atMs = this.#model.cluster.nowMs();
    const lately = [...this.#wrongAtMs].filter(([, wrongMs]) => atMs - wrongMs < RECENT_MS);
    const number = Number.parseInt(text.slice('Created block ['.length), 10);
    this.#made.set(`${channel}/${term}/${number}`, {
      atMs,
      wrong: new Set(lately.map(([name]) => name)),
      heard: new Set(this.#heard.get(node)),
    });
  }

  committed: NonNullable<Checker['committed']> = (channel, entry) => {
    if (entry.block === null) return;
    const number = entry.blockCount - 1;
    const made = this.#made.get(`${channel.name}/${entry.term}/${number}`);
    if (made === undefined) return;
    const { cluster } = this.#model;
    const timestampMs = cluster.timestampIn(entry.block);
    const offMs = timestampMs - (EPOCH_MS + made.atMs);
    if (Math.abs(offMs) <= OFF_MS_MAX) return;
    const before = channel.committedBlocks[number - 1]?.block;
    if (offMs > 0 && before != null && cluster.timestampIn(before) === timestampMs) return;
    const isAmbiguous = (node: NodeName) => offMs < 0 && !made.heard.has(node);
    const isWrong = (node: NodeName) => made.wrong.has(node) || isAmbiguous(node);
    if (!this.#isMinority(channel, entry, isWrong)) return;
    const text = `block ${number} of ${channel.name} is dated ${offMs} ms off`;
    const wrong = made.wrong.size === 0 ? 'no clock' : `only the clock of ${[...made.wrong]}`;
    this.#reporter.fail('I-25', `${text}, and ${wrong} was wrong`);
  };

  /** Returns whether wrong clocks were a minority of each voter set when the block was created. */
  #isMinority(
    channel: ChannelModel,
    entry: LogEntry,
    isWrong: (node: NodeName) => boolean,
  ): boolean {
    const config = entry.parent?.config;
    if (config == null) return false;
    const { voters, outgoing } = raftConfOf(channel.configOf(config));
    return [voters, outgoing].every((ids) => {
      const wrong = ids.filter((id) => {
        const replica = channel.replicaOfNode(id);
        return replica === undefined || isWrong(replica.node);
      });
      return ids.length === 0 || wrong.length < ids.length / 2;
    });
  }
}
