/**
 * The channels in an orderer's data directory. Opens and closes them, and registers each open
 * channel with the orderer-wide components.
 */

import { equalBytes, type Genesis } from '@cairn/ledger';
import type { ChannelStore } from '@cairn/store';
import type { ServiceRequest } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { UnopenedChannels } from '../endpoints/unopened-channels.ts';
import { StartError } from '../errors.ts';
import { channelToCreateOf } from '../joining/bootstrap.ts';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import type { Clock } from '../ports.ts';
import { problemOf } from '../state/problem.ts';
import { HostedChannel, type SharedComponents } from './hosted-channel.ts';
import { updateYielding } from './leader-transfers.ts';

/** Grace period for pending work when the orderer stops and before a channel is deleted. */
export const PENDING_WORK_GRACE_MS = 500;
const POLL_MS = 5;

export class ChannelRegistry {
  readonly unopened: UnopenedChannels;
  /** Set when the orderer begins to shut down. */
  isStopping = false;
  readonly #orderer: OrdererRecord;
  readonly #shared: SharedComponents;
  readonly #open = new Map<string, HostedChannel>();
  /** The channels in `#open`, cached as an array because they are iterated very often. */
  #channels: readonly Channel[] = [];

  constructor(orderer: OrdererRecord, shared: SharedComponents) {
    this.#orderer = orderer;
    this.#shared = shared;
    this.unopened = new UnopenedChannels(orderer);
  }

  get channels(): readonly Channel[] {
    return this.#channels;
  }

  channel(name: string): Channel | undefined {
    return this.#open.get(name)?.channel;
  }

  /** Returns the code of the problem that keeps a channel from running here, if there is one. */
  problemOf(name: string): string | undefined {
    return (this.channel(name)?.problem ?? this.unopened.problemOf(name))?.code;
  }

  /** Handles an `info` request. Returns false if the channel is not in this data directory. */
  handleInfo(name: string, request: ServiceRequest): boolean {
    const endpoints = this.#open.get(name)?.endpoints;
    return endpoints?.handleInfo(request) ?? this.unopened.handleInfo(name, request);
  }

  /** Stores a new channel and opens it. */
  create(genesis: Genesis, done: () => void): void {
    this.#orderer.store.createChannel(channelToCreateOf(genesis), (store) => {
      this.#start(store);
      done();
    });
  }

  /** Opens a stored channel, unless it is withdrawn. Damage keeps only this channel closed. */
  open(channelId: Uint8Array): void {
    const { store, logOf } = this.#orderer;
    const catalogEntry = store.channels().find((each) => equalBytes(each.channelId, channelId))!;
    if (store.isWithdrawn(catalogEntry)) return;
    try {
      this.#start(store.channel(channelId));
    } catch (error) {
      if (error instanceof StartError && error.code !== 'DATA_DAMAGED') throw error;
      const problem = problemOf(error);
      logOf(catalogEntry.name).error({ code: problem.code }, problem.message);
      this.unopened.add(catalogEntry, problem);
    }
  }

  #start(store: ChannelStore): void {
    const { turns, spread } = this.#orderer;
    const { peers, ticker, pruner } = this.#shared;
    const hosted = new HostedChannel(store, this.#orderer, this.#shared);
    const { channel } = hosted;
    this.#open.set(channel.name, hosted);
    this.#channels = [...this.#channels, channel];
    peers.add(channel);
    ticker.add(channel, channel.config.raft.tickMs);
    if (spread.actsDrained) turns.runOrFail(channel, updateYielding);
    pruner.add(channel, store);
    turns.runOrFail(channel, () => channel.start());
  }

  /**
   * Closes a channel. Calls `done` after its last write completes, unless the process stops first.
   */
  close(name: string, done: () => void): void {
    const hosted = this.#open.get(name);
    if (this.unopened.remove(name) || hosted === undefined) return done();
    const { ports, turns, telemetry } = this.#orderer;
    const { peers, ticker, pruner } = this.#shared;
    const { channel } = hosted;
    hosted.end();
    this.#open.delete(name);
    this.#channels = this.#channels.filter((each) => each !== channel);
    peers.remove(channel);
    ticker.remove(channel);
    pruner.remove(channel);
    ports.clock.after(PENDING_WORK_GRACE_MS, () => {
      const isWritten = (): boolean => !turns.isWriting(channel);
      waitUntil(ports.clock, isWritten, Number.POSITIVE_INFINITY, () => {
        if (this.isStopping) return;
        telemetry.channelLeft?.(name);
        done();
      });
    });
  }

  /** Ends the pending requests of every channel, and closes their endpoints. */
  closeAll(): void {
    for (const { channel, endpoints } of this.#open.values()) {
      channel.endAll();
      channel.fence.checks.close();
      endpoints.close();
    }
    this.unopened.close();
  }
}

/** Calls `then` once the condition holds or the timeout has passed. */
export function waitUntil(
  clock: Pick<Clock, 'after'>,
  condition: () => boolean,
  timeoutMs: number,
  then: () => void,
): void {
  if (condition() || timeoutMs <= 0) return then();
  clock.after(POLL_MS, () => waitUntil(clock, condition, timeoutMs - POLL_MS, then));
}
