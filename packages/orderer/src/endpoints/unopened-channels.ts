/**
 * Tracks the channels in the data directory that cannot be opened because their data is damaged.
 *
 * The orderer keeps serving its other channels. For a damaged channel, it neither votes nor
 * acknowledges, and it responds only to requests addressed to it by name: `info` reports the
 * problem and everything else is rejected.
 *
 * If the record that holds a channel's name is damaged, that channel could have any name, so every
 * unknown name is also reported as damaged. Otherwise, an administrator could create the channel a
 * second time.
 */

import { toHex, utf8 } from '@cairn/ledger';
import type { CatalogEntry } from '@cairn/store';
import type { InfoReply, ServiceRequest, Subscription } from '@cairn/transport';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import { forAllSenders } from '../requests/context.ts';
import { respondRejection } from '../requests/replies.ts';
import { type ChannelProblem, problemOf } from '../state/problem.ts';

interface UnopenedChannel {
  readonly catalogEntry: CatalogEntry;
  readonly problem: ChannelProblem;
  readonly service: Subscription;
}

export class UnopenedChannels {
  readonly #orderer;
  readonly #byName = new Map<string, UnopenedChannel>();

  constructor(
    orderer: Pick<OrdererRecord, 'ordererName' | 'version' | 'ports' | 'subjects' | 'store'>,
  ) {
    this.#orderer = orderer;
  }

  get names(): readonly string[] {
    return [...this.#byName.keys()];
  }

  /** Returns why the named channel cannot be opened, or undefined if no such channel is known. */
  problemOf(name: string): ChannelProblem | undefined {
    return this.#byName.get(name)?.problem;
  }

  /**
   * Like `problemOf`, but also reports a problem for an unknown name if the store has a channel
   * whose name is unreadable.
   */
  whyMissing(name: string): ChannelProblem | undefined {
    const [unreadable] = this.#orderer.store.unreadable;
    return this.problemOf(name) ?? (unreadable && problemOf(unreadable));
  }

  add(catalogEntry: CatalogEntry, problem: ChannelProblem): void {
    const { ports, subjects, ordererName: orderer, version } = this.#orderer;
    const { name } = catalogEntry;
    const identity = { channel: name, channelId: toHex(catalogEntry.channelId) };
    const handle = (request: ServiceRequest): void =>
      respondRejection(request, identity, 'DATA_DAMAGED', { message: problem.message });
    const endpoints = forAllSenders(subjects, (ofSender) => [
      { name: 'fetch-here', subject: ofSender.fetchFrom(name, orderer), handle },
      { name: 'submit-here', subject: ofSender.submitTo(name, orderer), handle },
      { name: 'batch-here', subject: ofSender.batchTo(name, orderer), handle },
    ]);
    const description = 'Cairn: a channel whose data is damaged';
    const metadata = { channel: name, orderer };
    const service = ports.bus.serve({ version, description, metadata, endpoints });
    this.#byName.set(name, { catalogEntry, problem, service });
  }

  remove(name: string): boolean {
    this.#byName.get(name)?.service.close();
    return this.#byName.delete(name);
  }

  /** Handles `info` for a damaged channel. Returns false if no problem is known for this name. */
  handleInfo(name: string, request: ServiceRequest): boolean {
    const channel = this.#byName.get(name);
    const why = this.whyMissing(name);
    if (channel !== undefined) request.respond(utf8(JSON.stringify(infoOf(channel))));
    else if (why !== undefined) {
      respondRejection(request, { channel: name }, 'DATA_DAMAGED', { message: why.message });
    }
    return why !== undefined;
  }

  close(): void {
    for (const { service } of this.#byName.values()) service.close();
  }
}

const infoOf = ({ catalogEntry, problem }: UnopenedChannel): InfoReply => ({
  status: 200,
  channel: catalogEntry.name,
  channelId: toHex(catalogEntry.channelId),
  height: 0,
  newestHash: '0'.repeat(64),
  newestTimestampMs: 0,
  timeAheadMs: 0,
  leader: null,
  state: 'stopped',
  term: 0,
  configNumber: 0,
  settledBy: '0'.repeat(64),
  frozen: false,
  removed: false,
  members: [],
  voters: [],
  node: 0,
  problem,
});
