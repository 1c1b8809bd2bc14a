/**
 * A channel as hosted by this orderer: the channel itself, its endpoints, and the services that it
 * needs from the process (`ChannelHost`).
 *
 * The host's constructor creates the channel. Until the channel is open, it uses only the host's
 * clocks, randomness and logger.
 */
import type { Crypto, Signer } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { Index, MemberId, Message, RaftEvent } from '@cairn/raft';
import type { ChannelStore, ChannelWrite } from '@cairn/store';
import type { Archives } from './archive/reading/archives.ts';
import type { BlockCache } from './archive/reading/block-cache.ts';
import type { BackgroundWork } from './background-work.ts';
import type { Channel } from './channel/channel.ts';
import { openChannel } from './channel/open.ts';
import type { DiskGrowth } from './disk-growth.ts';
import type { DiskReserve } from './disk-reserve.ts';
import { ChannelEndpoints } from './endpoints/channel-endpoints.ts';
import type { ChannelServices } from './endpoints/context.ts';
import type { LiveStates } from './endpoints/live-states.ts';
import type { CommitNotice, Head } from './frames/index.ts';
import type { Turns } from './group-commit.ts';
import type { LeaderSpread } from './leader-spread.ts';
import { catchUpBytesOf } from './peers/catch-up-share.ts';
import type { OrdererRecord } from './peers/orderer-record.ts';
import type { Peers } from './peers/peers.ts';
import type { Random, Signatures } from './ports.ts';
import type { ChannelHost, ChannelLimits } from './record/orderer-services.ts';
import { problemOf } from './record/problem.ts';
import type { Identity } from './record/record.ts';
import type { SigningPace } from './record/signing-pace.ts';
import type { OtherReleases } from './release.ts';
import {
  type ChannelObserver,
  type Logger,
  type OrdererTelemetry,
  silentChannelObserver,
  silentLogger,
} from './telemetry.ts';
import type { Ticker } from './ticker.ts';

/** Dependencies shared by all channels of an orderer. */
export interface HostNeeds {
  readonly orderer: OrdererRecord;
  readonly identity: Identity;
  readonly limits: ChannelLimits;
  readonly telemetry: OrdererTelemetry;
  readonly turns: Turns;
  readonly ticker: Ticker;
  readonly background: BackgroundWork;
  readonly peers: Peers;
  readonly liveStates: LiveStates;
  readonly signatures: Signatures;
  readonly pace: SigningPace;
  readonly diskGrowth: DiskGrowth;
  readonly cache: BlockCache;
  readonly archives: Archives;
  readonly served: Omit<ChannelServices, 'channel' | 'guard' | 'readFailed' | 'oldBlocks'>;
  /** Reports which of a channel's blocks are pruned and archived. */
  oldBlocksOf(channel: Channel, store: ChannelStore): ReturnType<ChannelServices['oldBlocks']>;
}

export class HostedChannel implements ChannelHost {
  readonly channel: Channel;
  readonly endpoints: ChannelEndpoints;
  readonly limits: ChannelLimits;
  readonly crypto: Crypto;
  readonly signer: Signer;
  readonly pace: SigningPace;
  readonly random: Random;
  readonly diskReserve: DiskReserve;
  readonly spread: LeaderSpread;
  readonly versions: OtherReleases;
  readonly diskGrowth: DiskGrowth;
  readonly prunedBlocks: ChannelHost['prunedBlocks'];
  readonly logger: Logger;
  readonly observer: ChannelObserver;
  readonly #needs: HostNeeds;
  readonly #name: string;
  #hasEnded = false;

  constructor(store: ChannelStore, needs: HostNeeds) {
    const { orderer, peers, telemetry, turns } = needs;
    const { name } = store;
    this.#needs = needs;
    this.#name = name;
    this.limits = needs.limits;
    this.crypto = orderer.crypto;
    this.signer = orderer.signer;
    this.pace = needs.pace;
    this.random = orderer.ports.random;
    this.diskReserve = orderer.diskReserve;
    this.spread = orderer.spread;
    this.versions = peers.versions;
    this.diskGrowth = needs.diskGrowth;
    this.prunedBlocks = {
      clock: orderer.ports.clock,
      cache: needs.cache,
      archives: needs.archives,
      askMember: (member, number, done) =>
        peers.fetchBlock({ orderer: member, channel: name, number }, done),
      guard: (work) => turns.guard(this.channel, work),
    };
    this.logger = telemetry.logOf?.(name) ?? silentLogger;
    this.observer = telemetry.channelObserver?.(name) ?? silentChannelObserver;
    const identity = { ...needs.identity, directory: store.directory };
    this.channel = openChannel({ store, identity, host: this });
    this.endpoints = new ChannelEndpoints({
      ...needs.served,
      channel: this.channel,
      guard: (work) => turns.guard(this.channel, work),
      readFailed: (error) => {
        const { code, message } = problemOf(error);
        this.logger.error({ code }, message);
      },
      oldBlocks: () => needs.oldBlocksOf(this.channel, store),
    });
  }

  /** Stops the channel before it is deleted from this disk. */
  end(): void {
    this.channel.leave();
    this.endpoints.delete();
    this.#hasEnded = true;
  }

  runInBackground(step: () => void): void {
    this.#needs.background.add(() => {
      if (!this.#hasEnded) this.#needs.turns.guard(this.channel, step);
    });
  }

  // Time.

  wallMs(): number {
    return this.#needs.orderer.ports.clock.wallMs();
  }

  monotonicMs(): number {
    return this.#needs.orderer.ports.clock.monotonicMs();
  }

  after(delayMs: number, callback: () => void): Cancellable {
    return this.#needs.orderer.ports.clock.after(delayMs, callback);
  }

  ticksChanged(tickMs: number): void {
    this.#needs.ticker.retime(this.channel, tickMs);
  }

  // Turns and the disk.

  markDirty(): void {
    this.#needs.turns.markDirty(this.channel);
  }

  write(seq: number, write: ChannelWrite): void {
    this.#needs.turns.issue(this.channel, seq, write);
  }

  readonly verifySignatures: Signatures['verify'] = (signed, done) => {
    const { signatures, turns } = this.#needs;
    signatures.verify(signed, (isValid) => {
      turns.guard(this.channel, () => done(isValid));
      turns.markDirty(this.channel);
    });
  };

  // The other orderers.

  peerIdOf(orderer: string): string {
    return this.#needs.peers.table.idOf(this.channel, orderer);
  }

  wallMsOf(orderer: string): number | null {
    return this.#needs.peers.table.of(this.channel, orderer)?.clock.wallMs ?? null;
  }

  send(message: Message): void {
    this.#needs.peers.outbound.send(this.channel, message);
    this.#needs.turns.endSoon();
  }

  sendHeartbeat(to: MemberId, commit: Index): void {
    this.#needs.peers.outbound.sendHeartbeat(this.channel, to, commit);
    this.#needs.turns.endSoon();
  }

  sendCommitNotice(to: MemberId, notice: CommitNotice): void {
    this.#needs.peers.outbound.sendCommitNotice(this.channel, to, notice);
    this.#needs.turns.endSoon();
  }

  sendHead(to: string, head: Head): void {
    this.#needs.peers.outbound.addHead(this.channel, to, head);
    this.#needs.turns.endSoon();
  }

  catchUpBytesMax(): number {
    return catchUpBytesOf(this.#needs.orderer.channels().length);
  }

  // Clients and operators.

  publishEvent(payload: Uint8Array): void {
    const { ports, subjects } = this.#needs.orderer;
    ports.bus.publish(subjects.events(this.#name), payload);
  }

  noticed(event: RaftEvent): void {
    if (event.type === 'leader') this.#needs.peers.leaderChanged();
    this.#needs.liveStates.noticed(this.channel, event);
  }

  leadershipChanged(leads: boolean): void {
    if (!this.#hasEnded) this.endpoints.setLeading(leads);
    if (!leads) return;
    const { height, term } = this.channel;
    this.logger.info({ term }, `Start accepting requests as Raft leader at block [${height - 1}]`);
  }

  leaveSharedEndpoints(): void {
    if (!this.#hasEnded) this.endpoints.leave();
  }

  standingChanged(): void {
    if (!this.#hasEnded) this.endpoints.standingChanged();
  }

  keepEvidence(reason: string, block: Uint8Array): void {
    this.#needs.telemetry.keepEvidence?.(this.#name, reason, block);
  }

  keepContradiction(evidence: string): void {
    this.#needs.telemetry.keepContradiction?.(this.#name, evidence);
  }
}
