/**
 * One orderer: its channels with their turns and ticks, its links to other orderers, and its
 * endpoints.
 *
 * All input arrives through the ports, and no promise determines the order of events, so a
 * simulator can run any number of orderers in one thread. A fault in one channel stops only that
 * channel. A disk fault stops the process.
 */
import {
  type Crypto,
  decodeGenesis,
  encodeKey,
  equalBytes,
  type Genesis,
  type KeyPair,
  orThrow,
} from '@cairn/ledger';
import { type ChannelPlace, type ChannelStore, drawDirectory, Store } from '@cairn/store';
import {
  Allowance,
  BEHIND_MAX,
  type DiskOutlook,
  type DrainReply,
  type InfoReply,
  type Subjects,
  type Subscription,
  subjectsOf,
} from '@cairn/transport';
import type { ChannelPruner } from './archive/pruning/channel-pruner.ts';
import { Pruner } from './archive/pruning/pruner.ts';
import { Archives } from './archive/reading/archives.ts';
import { BlockCache } from './archive/reading/block-cache.ts';
import { BackgroundWork } from './background-work.ts';
import { signaturesHere } from './blocks/author-signatures.ts';
import { SignaturesOnce } from './blocks/signatures-once.ts';
import { Certifier } from './certify/certifier.ts';
import { ChannelBootstrap, toCreate } from './channel/bootstrap.ts';
import { CatchUp } from './channel/catch-up.ts';
import type { Channel } from './channel/channel.ts';
import { checkPins, type Pin } from './channel/pins.ts';
import { DiskGrowth } from './disk-growth.ts';
import { DiskReserve, type DiskState } from './disk-reserve.ts';
import { LiveStates } from './endpoints/live-states.ts';
import { type BackupOutcome, serveOrderer } from './endpoints/orderer-endpoints.ts';
import { RequestSlices } from './endpoints/request-slices.ts';
import { Traces } from './endpoints/traces.ts';
import { UnopenedChannels } from './endpoints/unopened-channels.ts';
import { StartError } from './errors.ts';
import { Turns } from './group-commit.ts';
import { HostedChannel, type HostNeeds } from './hosted-channel.ts';
import { LeaderSpread } from './leader-spread.ts';
import { LeaderTransfers } from './leader-transfers.ts';
import type { OrdererRecord } from './peers/orderer-record.ts';
import { Peers } from './peers/peers.ts';
import { Traffic } from './peers/traffic.ts';
import type { ArchiveSettings, Clock, Ports, Signatures } from './ports.ts';
import type { ChannelLimits } from './record/orderer-services.ts';
import { type ChannelProblem, problemOf } from './record/problem.ts';
import type { Identity } from './record/record.ts';
import { type Release, thisRelease } from './release.ts';
import {
  type Logger,
  type OrdererTelemetry,
  silentLogger,
  silentStoreObserver,
} from './telemetry.ts';
import { Ticker } from './ticker.ts';

export interface OrdererOptions {
  readonly name: string;
  readonly prefix: string;
  readonly version: string;
  /**
   * The frame versions and configuration fields that this orderer supports. Defaults to
   * `thisRelease`.
   */
  readonly release?: Release;
  readonly crypto: Crypto;
  readonly signer: KeyPair;
  /** Returns the number for a new data directory. Defaults to a random number. */
  readonly newDirectory?: () => number;
  /** Returns the secret hash key of a new id index. Defaults to random bytes. */
  readonly newIndexKey?: (length: number) => Uint8Array;
  /**
   * When damaged data was last set aside, in Unix milliseconds. Null or omitted if that never
   * happened.
   */
  readonly dataLostMs?: number | null;
  /**
   * Copies the data directory and calls `done` with the copy's path or an error. If omitted,
   * backups are not supported.
   */
  readonly backUp?: ((done: (outcome: BackupOutcome) => void) => void) | undefined;
  /** Explains the data file's size limit if that, and not the disk, is what runs out. */
  readonly sizeLimitMessage?: () => string | null;
  /** If omitted, blocks are never pruned. */
  readonly archive?: ArchiveSettings;
  readonly limits: ChannelLimits & {
    readonly deliverStreamsMax: number;
    readonly diskReserveBytes: number;
  };
}

/** How long a graceful shutdown waits for a successor before it stops anyway. */
const HAND_OVER_MS = 1_000;
/** Grace period for pending work when the orderer stops and before a channel is deleted. */
const OPEN_WORK_MS = 500;
const STOP_POLL_MS = 5;

export class Orderer {
  readonly name: string;
  readonly identity: Identity;
  readonly store: Store;
  /** Creates and deletes the channels of this data directory. */
  readonly bootstrap: ChannelBootstrap;
  readonly traffic = new Traffic();
  readonly #options: OrdererOptions;
  readonly #ports: Ports;
  readonly #signatures: Signatures;
  readonly #telemetry: OrdererTelemetry;
  readonly #record: OrdererRecord;
  readonly #turns: Turns;
  readonly #ticker: Ticker;
  readonly #leaderTransfers: LeaderTransfers;
  readonly #diskGrowth: DiskGrowth;
  readonly #blockCache: BlockCache;
  readonly #archives: Archives;
  /** Null if pruning is disabled. */
  readonly #pruner: Pruner | null;
  readonly #peers: Peers;
  readonly #open = new Map<string, HostedChannel>();
  readonly #unopened: UnopenedChannels;
  /** The channels in `#open`, cached as an array because they are iterated very often. */
  #channels: readonly Channel[] = [];
  readonly #certifier: Certifier<Channel>;
  readonly #liveStates: LiveStates;
  readonly #hosting: HostNeeds;
  /** Null until the channels on disk are open. */
  #endpoints: Subscription | null = null;
  #stopping = false;

  constructor(options: OrdererOptions, ports: Ports, telemetry: OrdererTelemetry = {}) {
    const { clock } = ports;
    const { crypto, signer } = options;
    this.name = options.name;
    this.#options = options;
    this.#ports = ports;
    this.#signatures = new SignaturesOnce(ports.signatures ?? signaturesHere(crypto));
    this.#telemetry = telemetry;
    const { newDirectory = () => drawDirectory(ports.random.bytes(8)) } = options;
    const { newIndexKey = (length) => ports.random.bytes(length) } = options;
    this.store = Store.open(ports.disk, {
      directory: newDirectory,
      randomBytes: newIndexKey,
      isSpaceLow: () => this.#record.diskReserve.isLow,
    });
    this.identity = {
      ordererName: this.name,
      publicKey: encodeKey(signer.publicKey),
      directory: this.store.directory,
    };
    this.bootstrap = this.#createBootstrap(crypto);
    this.#turns = new Turns({
      clock,
      observer: telemetry.storeObserver ?? silentStoreObserver,
      store: this.store,
      endTurn: () => {
        // Send receipts before commit notifications, because no client is waiting for the latter.
        ports.bus.flush();
        this.#peers.outbound.flush();
      },
      fail: (channel, error) => channel.fail(problemOf(error)),
    });
    const diskReserve = new DiskReserve({
      reserveBytes: options.limits.diskReserveBytes,
      clock,
      freeBytes: () => this.store.freeBytes(),
      reusableBytes: () => this.store.reusableBytes(),
      changed: (state, freeBytes) => this.#logDiskState(state, freeBytes),
    });
    this.#diskGrowth = new DiskGrowth({ clock, store: this.store });
    this.#blockCache = new BlockCache(clock);
    this.#archives = new Archives({
      archive: ports.archive,
      settings: options.archive,
      clock,
      random: ports.random,
      missed: (address, wanted) => this.#pruner?.missed(address, wanted),
    });
    this.#pruner = this.#createPruner();
    const traces = new Traces({
      logOf: (channel) => this.#logOf(channel.name),
      monotonicMs: () => clock.monotonicMs(),
      notify: (channel, notice) => this.#peers.outbound.sendTraceNotice(channel, notice),
    });
    const subjects = subjectsOf(options.prefix);
    this.#record = {
      ordererName: this.name,
      crypto,
      signer,
      ports,
      subjects,
      diskReserve,
      traces,
      store: this.store,
      bootstrap: this.bootstrap,
      turns: this.#turns,
      traffic: this.traffic,
      spread: new LeaderSpread(),
      release: options.release ?? thisRelease,
      catchUp: new CatchUp(() => clock.monotonicMs()),
      channels: () => this.#channels,
      leads: () => this.#leaderTransfers.leads,
      problemOf: (channel) => this.#problemOf(channel),
    };
    this.#unopened = new UnopenedChannels(this.#record, options.version);
    this.#leaderTransfers = new LeaderTransfers(this.#record, this.#turns, this.#logOf(null));
    this.#peers = new Peers(this.#record);
    this.#liveStates = new LiveStates(this.#record);
    this.#certifier = new Certifier({
      ordererName: this.name,
      fetch: (orderer, channel, request, done) =>
        this.#peers.fetch(orderer, channel, request, done),
      channels: () => this.#channels,
      monotonicMs: () => clock.monotonicMs(),
      guard: (channel, work) => this.#turns.guard(channel, work),
    });
    this.#ticker = new Ticker({
      clock,
      isIdle: () => this.#turns.isIdle,
      onTick: (channel) => this.#turns.guard(channel, () => channel.tick()),
      onTime: (lateMs, steps) => {
        telemetry.ticked?.(lateMs);
        for (let step = 0; step < steps; step++) this.#tick();
        // Each call visits every channel, so one call is enough even if the orderer slept through
        // several ticks.
        this.#certifier.tick();
        // Send all messages from this tick in one write.
        this.#peers.outbound.flush();
      },
    });
    const served = {
      ordererName: this.name,
      version: options.version,
      bus: ports.bus,
      clock,
      subjects,
      traces,
      slices: new RequestSlices(clock),
      streams: new Allowance(options.limits.deliverStreamsMax),
      unacknowledged: new Allowance(Number.POSITIVE_INFINITY),
      diskOutlook: () => this.diskOutlook,
    };
    this.#hosting = {
      orderer: this.#record,
      identity: this.identity,
      limits: options.limits,
      telemetry,
      turns: this.#turns,
      ticker: this.#ticker,
      background: new BackgroundWork(clock),
      peers: this.#peers,
      liveStates: this.#liveStates,
      signatures: this.#signatures,
      served,
      diskGrowth: this.#diskGrowth,
      cache: this.#blockCache,
      archives: this.#archives,
      pace: this.#certifier.pace,
      oldBlocksOf: (channel, store) => this.#pruningInfoOf(channel, store),
    };
  }

  #tick(): void {
    this.#peers.tick();
    this.#liveStates.tick();
    this.#leaderTransfers.tick();
    this.#pruner?.tick();
    if (this.#record.diskReserve.isSpent) return;
    this.#diskGrowth.tick();
    this.store.maintainIndexes(this.#reportIndexError);
  }

  /** Damage starts a repair, during which lookups stay exact. Any other error stops the channel. */
  readonly #reportIndexError = ({ name }: ChannelStore, error: unknown): void => {
    const channel = this.channel(name);
    if (channel?.damage.note(error) === null) channel.fail(problemOf(error));
  };

  #createPruner(): Pruner | null {
    const { keepMs = null, addresses = [], ...rest } = this.#options.archive ?? {};
    const { archive, clock, random } = this.#ports;
    if (archive === undefined || keepMs === null || addresses.length === 0) return null;
    return new Pruner({
      archive,
      clock,
      random,
      settings: { ...rest, addresses, keepMs },
      logOf: (channel) => this.#logOf(channel),
      guard: (channel, work) => this.#turns.guard(channel, work),
      left: (sinceMs, bytes) => this.#diskGrowth.left(sinceMs, bytes),
    });
  }

  /** Returns the channel's pruning state, or undefined if pruning is disabled. */
  prunerOf(channel: Channel): ChannelPruner | undefined {
    return this.#pruner?.of(channel);
  }

  #pruningInfoOf(
    channel: Channel,
    { kept }: ChannelStore,
  ): Pick<InfoReply, 'kept' | 'archivedHeight' | 'staying'> {
    const pruner = this.prunerOf(channel);
    const isReadable = (this.#options.archive?.addresses ?? []).length > 0;
    const staying = kept > 0 && !isReadable ? unreadable(kept) : pruner?.staying;
    return {
      kept,
      ...(staying !== undefined && { staying }),
      ...(pruner?.archivedHeight !== undefined && { archivedHeight: pruner.archivedHeight }),
    };
  }

  #problemOf(channel: string): string | undefined {
    return (this.channel(channel)?.problem ?? this.#unopened.problemOf(channel))?.code;
  }

  #createBootstrap(crypto: Crypto): ChannelBootstrap {
    return new ChannelBootstrap({
      store: this.store,
      crypto,
      identity: this.identity,
      dataLostMs: this.#options.dataLostMs ?? null,
      channel: (name) => this.channel(name),
      problemOf: (channel) => this.#problemOf(channel),
      begin: (genesis, done) => this.begin(genesis, done),
      open: (id) =>
        this.#tryOpen(this.store.channels().find((it) => equalBytes(it.channelId, id))!),
      end: (channel, done) => this.#end(channel, done),
      fetchBlock: (from, done) => this.#peers.fetchBlock(from, done),
    });
  }

  get channels(): readonly Channel[] {
    return this.#channels;
  }

  channel(name: string): Channel | undefined {
    return this.#open.get(name)?.channel;
  }

  /** Returns why a channel could not be opened, or undefined if it is open or not on this disk. */
  whyUnopened(name: string): ChannelProblem | undefined {
    return this.#open.has(name) ? undefined : this.#unopened.whyMissing(name);
  }

  get unopened(): readonly string[] {
    return this.#unopened.names;
  }

  /** Returns how many committed blocks this orderer is known to be missing. */
  blocksBehind(channel: Channel): number {
    return this.#record.catchUp.behind(channel);
  }

  /**
   * Free space and growth rate. The rate is unknown during catch-up, when recent blocks may be
   * missing.
   */
  get diskOutlook(): DiskOutlook {
    const isCatchingUp = this.#channels.some((channel) => this.blocksBehind(channel) > BEHIND_MAX);
    const bytesPerDay = isCatchingUp ? null : this.#diskGrowth.bytesPerDay;
    return { roomBytes: this.#record.diskReserve.roomBytes, bytesPerDay };
  }

  get subjects(): Subjects {
    return this.#record.subjects;
  }

  get connected(): boolean {
    return this.#ports.bus.connected && this.#ports.memberBus.connected;
  }

  /** True once the channels on disk are open and the administrative endpoints are being served. */
  get isOpen(): boolean {
    return this.#endpoints !== null;
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  /**
   * Opens the channels in the data directory. `pins` are the channels listed in the configuration.
   */
  open(pins: readonly Pin[] = []): void {
    const { crypto } = this.#options;
    for (const { message } of this.store.unreadable) this.#logOf(null).error({}, message);
    this.store.repairChannelRecords((genesis) => {
      const { name, channelId } = toCreate(orThrow(decodeGenesis(crypto, genesis)));
      return { name, channelId };
    });
    const warnings = checkPins(pins, { ...this, crypto });
    for (const warning of warnings) this.#logOf(null).warn({}, warning);
    this.#peers.begin();
    this.store.clearLeft();
    for (const place of this.store.channels()) this.#tryOpen(place);
    this.#endpoints = serveOrderer({
      ...this.#record,
      version: this.#options.version,
      transfer: (channel, to) => this.#leaderTransfers.transfer(channel, to),
      drain: (isDrained) => this.drain(isDrained),
      backUp: this.#options.backUp === undefined ? null : (done) => this.#backUp(done),
      answerInfo: (channel, request) =>
        this.#open.get(channel)?.endpoints.answerInfo(request) ??
        this.#unopened.answerInfo(channel, request),
    });
    this.#ports.bus.flush();
  }

  /** Sets the drained state. A drained orderer leads only channels that no other voter can lead. */
  drain(isDrained: boolean): DrainReply {
    return this.#leaderTransfers.drain(isDrained);
  }

  /**
   * Takes a backup, and ensures that it is recognized as older than this directory before returning
   * its path.
   */
  #backUp(done: (outcome: BackupOutcome) => void): void {
    this.#options.backUp!((outcome) => {
      if ('fault' in outcome) done(outcome);
      else this.#peers.outdateCopies(() => done(outcome));
    });
  }

  /** Opens a channel. If its data is damaged, only this channel stays closed. */
  #tryOpen(place: ChannelPlace): void {
    try {
      this.#start(this.store.channel(place.channelId));
    } catch (error) {
      if (error instanceof StartError && error.code !== 'DATA_DAMAGED') throw error;
      const problem = problemOf(error);
      this.#logOf(place.name).error({ code: problem.code }, problem.message);
      this.#unopened.add(place, problem);
    }
  }

  #logDiskState(state: DiskState, freeBytes: number): void {
    // A disk that is closing, or whose failure was already logged, reports no free space.
    if (!this.store.isOpen) return;
    const logger = this.#logOf(null);
    const free = `${Math.floor(freeBytes / 1024 ** 2)} MiB are free`;
    if (state === 'free') return logger.info({}, `The disk has free space again: ${free}`);
    const what = state === 'low' ? 'another orderer leads' : 'this orderer only serves its blocks';
    const text = `The disk is nearly full, ${free}: until space is freed, ${what}`;
    logger.error({ code: 'DISK_FULL' }, this.#options.sizeLimitMessage?.() ?? text);
  }

  /** Whether free disk space is so low that all writes are suspended. */
  get isDiskFull(): boolean {
    return this.store.isOpen && this.#record.diskReserve.isSpent;
  }

  #logOf(channel: string | null): Logger {
    return this.#telemetry.logOf?.(channel) ?? silentLogger;
  }

  /**
   * Creates and opens a channel. Called by `ChannelBootstrap`, which first checks that the channel
   * may start.
   */
  begin(genesis: Genesis, done: () => void): void {
    this.store.createChannel(toCreate(genesis), (store) => {
      this.#start(store);
      done();
    });
  }

  #start(store: ChannelStore): void {
    const hosted = new HostedChannel(store, this.#hosting);
    const { channel } = hosted;
    this.#open.set(channel.name, hosted);
    this.#channels = [...this.#channels, channel];
    this.#peers.add(channel);
    this.#ticker.add(channel, channel.config.raft.tickMs);
    this.#leaderTransfers.add(channel);
    this.#pruner?.add(channel, store);
    this.#turns.guard(channel, () => channel.start());
  }

  /**
   * Closes a channel. Calls `done` after its last write completes, unless the process stops first.
   */
  #end(name: string, done: () => void): void {
    if (this.#unopened.remove(name)) return done();
    const hosted = this.#open.get(name)!;
    const { channel } = hosted;
    hosted.end();
    this.#open.delete(name);
    this.#channels = this.#channels.filter((each) => each !== channel);
    this.#peers.remove(channel);
    this.#ticker.remove(channel);
    this.#pruner?.remove(channel);
    this.#ports.clock.after(OPEN_WORK_MS, () => {
      const isWritten = (): boolean => !this.#turns.isWriting(channel);
      waitUntil(this.#ports.clock, isWritten, Number.POSITIVE_INFINITY, () => {
        if (this.#stopping) return;
        this.#telemetry.channelLeft?.(name);
        done();
      });
    });
  }

  /**
   * Shuts down gracefully: transfers leadership, answers pending submissions, closes the endpoints
   * and waits for the last write. Calls `done` once, within about 1.5 s.
   */
  stop(done: () => void): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.store.close();
    this.#hosting.background.close();
    waitUntil(
      this.#ports.clock,
      () => this.#leaderTransfers.leaveAll(),
      HAND_OVER_MS,
      () => this.#finishOpenWork(done),
    );
  }

  #finishOpenWork(done: () => void): void {
    const isAllAnswered = () =>
      this.channels.every(({ submissions }) => submissions.openRequests === 0);
    waitUntil(this.#ports.clock, isAllAnswered, OPEN_WORK_MS, () => {
      this.#ticker.stop();
      for (const { channel, endpoints } of this.#open.values()) {
        channel.endAll();
        endpoints.close();
      }
      this.#unopened.close();
      this.#endpoints?.close();
      this.#hosting.served.slices.close();
      this.#liveStates.close();
      this.#peers.close();
      this.#pruner?.close();
      this.#ports.bus.flush();
      if (!this.#record.diskReserve.isSpent) this.#diskGrowth.store();
      this.#turns.end(done);
    });
  }
}

const unreadable = (kept: number): string =>
  `its configuration has no "archive" where it can read the blocks before ${kept}. Add it, and restart the orderer.`;

function waitUntil(
  clock: Pick<Clock, 'after'>,
  condition: () => boolean,
  timeoutMs: number,
  then: () => void,
): void {
  if (condition() || timeoutMs <= 0) return then();
  clock.after(STOP_POLL_MS, () => waitUntil(clock, condition, timeoutMs - STOP_POLL_MS, then));
}
