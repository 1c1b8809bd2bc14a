/**
 * Wires together the components that communicate with other orderers.
 *
 * `inbound.ts` and `outbound.ts` route frames to and from channels. Each of the other modules in
 * this folder handles one concern, such as detecting a lost data directory. Work on a channel runs
 * inside `TurnScheduler.runOrFail`, so a fault stops only that channel.
 */

import { utf8 } from '@cairn/ledger';
import { contentTypes, headerNames } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { type FetchCallback, toFetchResult } from '../fetch-result.ts';
import { AcknowledgementSeal } from '../joining/acknowledgements.ts';
import { Invitations } from '../joining/invitations.ts';
import { LostData } from '../joining/lost-data.ts';
import { Starts } from '../joining/starts.ts';
import { ClockExchange } from './clock-exchange.ts';
import { FOLLOWER_POLLS, HistoryPolls, OUT_OF_STEP_POLLS } from './history-polls.ts';
import { Inbound } from './inbound.ts';
import type { OrdererRecord } from './orderer-record.ts';
import { Outbound } from './outbound.ts';
import type { Peer } from './peer.ts';
import { PeerTable } from './peer-table.ts';
import { PeerVersions } from './peer-versions.ts';
import { Probes } from './probes.ts';
import { StalledJoins } from './stalled-joins.ts';
import { UnknownPeerKeys } from './unknown-peer-keys.ts';

const FETCH_TIMEOUT_MS_MIN = 2_000;
const FETCH_TIMEOUT_MS_MAX = 8_000;

/**
 * A large block takes several round trips on an idle TCP connection, so the timeout grows for a
 * peer that is slow. It stays short for a silent peer, because another member may have the block.
 */
function fetchTimeoutMsOf(peer: Peer | null): number {
  if (peer === null || !peer.isHeard) return FETCH_TIMEOUT_MS_MIN;
  return Math.min(FETCH_TIMEOUT_MS_MAX, Math.max(FETCH_TIMEOUT_MS_MIN, 2 * peer.lastFetchMs));
}

export class Peers {
  readonly versions: PeerVersions;
  readonly table: PeerTable;
  readonly outbound: Outbound;
  readonly probes: Probes;
  readonly #orderer: OrdererRecord;
  readonly #clockExchange: ClockExchange;
  readonly #starts: Starts<Peer>;
  readonly #inbound: Inbound;
  /** The components that have periodic work, in the order in which it runs. */
  readonly #ticking: readonly { tick(): void }[];

  constructor(orderer: OrdererRecord) {
    this.#orderer = orderer;
    const { crypto, signer } = orderer;
    this.versions = new PeerVersions(orderer.release, orderer.ordererName);
    this.table = new PeerTable(orderer);
    const seal = new AcknowledgementSeal(crypto, signer);
    this.#starts = new Starts(orderer, {
      seal,
      confirmStart: (to) => {
        outbound.heartbeats.sendClock(to, false);
        orderer.turns.endSoon();
      },
      startStoredBy: (by) => outbound.release(by, false),
      outdated: () => {
        // Flush queued messages first, because a stopped channel sends nothing.
        outbound.flush();
        lostData.outdated();
      },
    });
    const common = { versions: this.versions, table: this.table, starts: this.#starts };
    const outbound = new Outbound(orderer, { ...common, seal });
    const lostData = new LostData(orderer, seal, outbound);
    this.outbound = outbound;
    const invitations = new Invitations(orderer, outbound);
    const unknownPeerKeys = new UnknownPeerKeys(orderer, this.table, this.fetch.bind(this));
    const probes = new Probes(orderer);
    const clocks = new ClockExchange(orderer, this.table, outbound.heartbeats);
    const receivers = { outbound, lostData, clocks, probes, invitations, unknownPeerKeys };
    this.probes = probes;
    this.#clockExchange = clocks;
    this.#inbound = new Inbound(orderer, { ...common, ...receivers });
    this.#ticking = [
      outbound,
      this.versions,
      this.table,
      clocks,
      this.#inbound,
      invitations,
      new HistoryPolls(orderer, this.table, OUT_OF_STEP_POLLS),
      new HistoryPolls(orderer, this.table, FOLLOWER_POLLS),
      new StalledJoins(orderer),
      probes,
      this.#starts,
      unknownPeerKeys,
    ];
  }

  /**
   * Records on disk that this orderer has started, then announces the start to the other orderers.
   */
  begin(): void {
    this.#starts.begin(() => this.#clockExchange.requestAll());
  }

  /** Ensures that any earlier copy of the data directory will be recognized as stale. */
  outdateCopies(done: () => void): void {
    this.#starts.raise(done);
  }

  add(channel: Channel): void {
    this.#inbound.add(channel);
    this.table.changed();
    this.#clockExchange.joined(channel);
  }

  remove(channel: Channel): void {
    this.#inbound.remove(channel);
    this.table.changed();
  }

  tick(): void {
    for (const component of this.#ticking) component.tick();
  }

  close(): void {
    this.#inbound.close();
  }

  /** Sends a `fetch` request to another orderer. The reply has up to `blocksMax` blocks. */
  fetch(
    orderer: string,
    channel: string,
    request: string,
    done: FetchCallback,
    blocksMax = 1,
  ): void {
    const { ports, subjects } = this.#orderer;
    const headers = {
      [headerNames.accept]: contentTypes.bytes,
      [headerNames.peer]: 'true',
      ...(blocksMax > 1 && { [headerNames.blocksMax]: `${blocksMax}` }),
    };
    const open = this.#orderer.channel(channel);
    const peer = open === undefined ? null : this.table.of(open, orderer);
    const sentAtMs = ports.clock.monotonicMs();
    const options = { timeoutMs: fetchTimeoutMsOf(peer), headers };
    const subject = subjects.fetchFrom(channel, orderer);
    ports.bus.request(subject, utf8(request), options, (outcome) => {
      const tookMs = Math.ceil(ports.clock.monotonicMs() - sentAtMs);
      if (outcome.kind === 'reply') peer?.noteSignOfLife();
      // A config block is small, so its time says little about that of a large block.
      if (peer !== null && request !== 'config') peer.lastFetchMs = tookMs;
      else if (outcome.kind === 'reply') peer?.noteRoundTrip(tookMs);
      done(toFetchResult(outcome.kind === 'reply' ? outcome.message.payload : null));
    });
    // A start checks every channel at once, so those requests share one write.
    if (request === 'config') this.#orderer.turns.endSoon();
    else ports.bus.flush();
  }
}
