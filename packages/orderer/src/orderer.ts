/**
 * One orderer: creates its components, and starts, ticks and stops them in the right order.
 *
 * All input arrives through the ports, and no promise determines the order of events, so a
 * simulator can run any number of orderers in one thread. A fault in one channel stops only that
 * channel. A disk fault stops the process.
 */

import {
  type Crypto,
  decodeGenesis,
  encodeKey,
  type Genesis,
  type KeyPair,
  orThrow,
} from '@cairn/ledger';
import { type ChannelStore, deriveDirectoryId, type KeepBlocks, Store } from '@cairn/store';
import {
  type DiskOutlook,
  type DrainReply,
  NORMAL_LAG_MAX,
  SoftQuota,
  type Subjects,
  type Subscription,
  subjectsOf,
} from '@cairn/transport';
import { Archives } from './blocks/archive/archives.ts';
import { BlockCache } from './blocks/archive/block-cache.ts';
import { inlineSignatures } from './blocks/author-signatures.ts';
import { CachedSignatures } from './blocks/cached-signatures.ts';
import { Certifier } from './certify/certifier.ts';
import { CatchUp } from './channel/catch-up.ts';
import type { Channel } from './channel/channel.ts';
import { TurnScheduler } from './channel/turn-scheduler.ts';
import { HELD_REQUEST_BYTES_MAX, HELD_REQUEST_OVERHEAD_BYTES } from './endpoints/held-requests.ts';
import { Operators } from './endpoints/operators.ts';
import { serveOrderer } from './endpoints/orderer-endpoints.ts';
import { RaftStatusPublisher } from './endpoints/raft-status-publisher.ts';
import { ChannelRegistry, PENDING_WORK_GRACE_MS, waitUntil } from './hosting/channel-registry.ts';
import type { SharedComponents } from './hosting/hosted-channel.ts';
import { KeepAlive } from './hosting/keep-alive.ts';
import { LeaderTransfers } from './hosting/leader-transfers.ts';
import { Ticker } from './hosting/ticker.ts';
import { ChannelBootstrap, channelToCreateOf } from './joining/bootstrap.ts';
import { Consent } from './joining/consent.ts';
import type { Backups } from './maintenance/backup.ts';
import type { ChannelPruner } from './maintenance/pruning/channel-pruner.ts';
import { Pruner } from './maintenance/pruning/pruner.ts';
import { Repairs } from './maintenance/repairs.ts';
import { Scrub } from './maintenance/scrub.ts';
import { checkPins, type Pin } from './membership/pins.ts';
import { HealthMonitor, type HealthReading } from './monitoring/health/monitor.ts';
import { HealthSummaries } from './peers/health-summaries.ts';
import type { OrdererRecord } from './peers/orderer-record.ts';
import { Peers } from './peers/peers.ts';
import { Traffic } from './peers/traffic.ts';
import type { ArchiveSettings, Ports } from './ports.ts';
import { OPEN_KEY_PAGES_MAX } from './read/key-reads.ts';
import { type Release, thisRelease } from './release.ts';
import type { EndpointServices } from './requests/context.ts';
import { Traces } from './requests/traces.ts';
import { BatchPause } from './resources/batch-pause.ts';
import { DiskGrowth } from './resources/disk-growth.ts';
import { DiskReserve, logDiskState } from './resources/disk-reserve.ts';
import { DiskWatch } from './resources/disk-watch.ts';
import { LeaderSpread } from './resources/leader-spread.ts';
import { Pacer } from './resources/pacer.ts';
import { Prefetcher } from './resources/prefetcher.ts';
import { RequestMemory } from './resources/request-memory.ts';
import { RequestSlices } from './resources/request-slices.ts';
import { createSigningPaces } from './resources/signing-pace.ts';
import type { Identity } from './state/channel-record.ts';
import type { ChannelLimits } from './state/orderer-services.ts';
import { type ChannelProblem, problemOf } from './state/problem.ts';
import { type OrdererTelemetry, silentLogger, silentStoreObserver } from './telemetry.ts';

export interface OrdererOptions {
  readonly name: string;
  readonly site?: string | undefined;
  /** The keys that must sign administrative requests. If omitted, a NATS login is enough. */
  readonly operators?: readonly string[] | undefined;
  readonly prefix: string;
  readonly version: string;
  /**
   * The frame versions and configuration fields that this orderer supports. Defaults to
   * `thisRelease`.
   */
  readonly release?: Release;
  readonly crypto: Crypto;
  readonly signer: KeyPair;
  /** Returns the number that identifies a new data directory. Defaults to a random number. */
  readonly newDirectory?: () => number;
  /** Returns the secret hash key of a new id index. Defaults to random bytes. */
  readonly newIndexKey?: (length: number) => Uint8Array;
  /**
   * When a damaged data file was last moved aside and replaced, in Unix milliseconds. Null or
   * omitted if that never happened.
   */
  readonly dataLostMs?: number | null;
  /** Undefined if backups are not supported. */
  readonly backups?: Backups | undefined;
  /**
   * Explains the data file's size limit, if the file will reach that limit before the disk is full.
   */
  readonly sizeLimitMessage?: () => string | null;
  /** If omitted, blocks are never pruned. */
  readonly archive?: ArchiveSettings;
  readonly limits: ChannelLimits & {
    readonly deliverStreamsMax: number;
    readonly diskReserveBytes: number;
  };
}

/** How long a graceful shutdown waits for a successor before it stops anyway. */
const TRANSFER_WAIT_MS = 1_000;

const STATE_REBUILT_MESSAGE =
  'The Raft state was rebuilt from the stored blocks, and this orderer rejoins the channel as a new node. If the channel has no quorum without it, run "cairn recover".';

export class Orderer {
  readonly name: string;
  readonly identity: Identity;
  readonly store: Store;
  /** Creates and deletes the channels of this data directory. */
  readonly bootstrap: ChannelBootstrap;
  readonly consent: Consent;
  readonly traffic = new Traffic();
  readonly #options: OrdererOptions;
  readonly #record: OrdererRecord & Pick<EndpointServices, 'traces'>;
  readonly #keepAlive: KeepAlive;
  readonly #shared: SharedComponents;
  readonly #registry: ChannelRegistry;
  readonly #leaderTransfers: LeaderTransfers;
  readonly #certifier: Certifier<Channel>;
  readonly #health: HealthMonitor;
  readonly #scrub: Scrub<Channel>;
  readonly #repairs = new Repairs(() => this.channels);
  /** Null until the channels on disk are open. */
  #endpoints: Subscription | null = null;
  /** Cached for one tick, because every `info` reply needs it, and it depends on all channels. */
  #isCatchingUp: boolean | null = null;

  constructor(options: OrdererOptions, ports: Ports, telemetry: OrdererTelemetry = {}) {
    this.name = options.name;
    this.#options = options;
    const slices = new RequestSlices(ports.clock);
    const prefetcher = new Prefetcher(ports.disk, ports.clock, slices);
    this.store = Store.open(prefetcher.disk, {
      directory: options.newDirectory ?? (() => deriveDirectoryId(ports.random.bytes(8))),
      randomBytes: options.newIndexKey ?? ((length) => ports.random.bytes(length)),
      isSpaceLow: () => this.#record.diskReserve.isLow,
    });
    const publicKey = encodeKey(options.signer.publicKey);
    this.identity = { ordererName: this.name, publicKey, directory: this.store.directory };
    this.consent = new Consent(this.store, ports.clock, options.operators !== undefined);
    this.bootstrap = this.#createBootstrap();
    this.#keepAlive = new KeepAlive(ports);
    this.#record = { ...this.#createRecord(ports, telemetry), slices, prefetcher };
    this.#shared = this.#createSharedComponents();
    this.#registry = new ChannelRegistry(this.#record, this.#shared);
    this.#leaderTransfers = new LeaderTransfers(this.#record);
    this.#health = new HealthMonitor(this.#record, this.#shared.peers, this.#shared.pruner);
    this.#scrub = new Scrub({
      clock: ports.clock,
      disk: ports.disk,
      pacer: this.#shared.pacer,
      store: this.store,
      diskReserve: this.#record.diskReserve,
      channels: () => this.channels,
      channel: (name) => this.channel(name),
      runOrFail: (channel, work) => this.#record.turns.runOrFail(channel, work),
    });
    this.#certifier = new Certifier({
      ordererName: this.name,
      fetch: (...request) => this.#shared.peers.fetch(...request),
      channels: () => this.channels,
      monotonicMs: () => ports.clock.monotonicMs(),
      runOrFail: (channel, work) => this.#record.turns.runOrFail(channel, work),
    });
  }

  // Wiring. Callbacks may refer to components that are created later.

  #createRecord(ports: Ports, telemetry: OrdererTelemetry) {
    const { store, identity, bootstrap, traffic } = this;
    const { crypto, signer, limits, version, archive, release = thisRelease } = this.#options;
    const { clock } = ports;
    const logOf = (channel: string | null) => telemetry.logOf?.(channel) ?? silentLogger;
    return {
      ordererName: this.name,
      site: this.#options.site,
      identity,
      version,
      release,
      crypto,
      signer,
      limits,
      ports,
      store,
      traffic,
      telemetry,
      logOf,
      keepAbandoned: (channel: string, number: number, block: Uint8Array) =>
        this.#keepBlocks(channel, number, [block], 'abandoned'),
      subjects: subjectsOf(this.#options.prefix),
      bootstrap,
      turns: new TurnScheduler({
        clock,
        store,
        observer: telemetry.storeObserver ?? silentStoreObserver,
        onStep: () => this.#keepAlive.noteStep(),
        endTurn: () => {
          // Send receipts before commit notifications, because no client is waiting for the latter.
          ports.bus.flush();
          this.#shared.peers.outbound.flush();
        },
      }),
      diskReserve: new DiskReserve({
        reserveBytes: limits.diskReserveBytes,
        clock,
        freeBytes: () => ports.disk.freeBytes(),
        reusableBytes: () => ports.disk.reusableBytes(),
        diskBytes: () => ports.disk.diskBytes(),
        changed: (state, freeBytes) => {
          // A disk that is closing or has failed reports no free space. That is not worth logging,
          // because any failure was already logged.
          if (!ports.disk.isOpen) return;
          logDiskState(logOf(null), state, freeBytes, this.#options.sizeLimitMessage);
        },
      }),
      diskWatch: new DiskWatch(),
      diskGrowth: new DiskGrowth({ clock, store, disk: ports.disk }),
      cache: new BlockCache(clock),
      archives: new Archives(ports, archive, (...miss) => this.#shared.pruner.missed(...miss)),
      traces: new Traces(clock, logOf, (channel, notice) =>
        this.#shared.peers.outbound.sendTraceNotice(channel, notice),
      ),
      paces: createSigningPaces(),
      batchPause: new BatchPause(clock),
      spread: new LeaderSpread(),
      healthSummaries: new HealthSummaries(clock),
      catchUp: new CatchUp(() => clock.monotonicMs()),
      channels: () => this.channels,
      channel: (name: string) => this.channel(name),
      problemOf: (name: string) => this.#registry.problemOf(name),
    };
  }

  #createBootstrap(): ChannelBootstrap {
    return new ChannelBootstrap({
      store: this.store,
      crypto: this.#options.crypto,
      identity: this.identity,
      dataLostMs: this.#options.dataLostMs ?? null,
      hasOperators: this.#options.operators !== undefined,
      consent: this.consent,
      channel: (name) => this.channel(name),
      problemOf: (name) => this.#registry.problemOf(name),
      begin: (genesis, done) => this.#registry.create(genesis, done),
      open: (channelId) => this.#registry.open(channelId),
      end: (name, done) => this.#registry.close(name, done),
      fetch: (...request) => this.#shared.peers.fetch(...request),
    });
  }

  #createSharedComponents(): SharedComponents {
    const record = this.#record;
    const { ports, turns, crypto, ordererName, version, subjects, traces } = record;
    const { bus, clock } = ports;
    const pacer = new Pacer(clock);
    return {
      signatures: new CachedSignatures(ports.signatures ?? inlineSignatures(crypto)),
      pacer,
      pruner: new Pruner(record, pacer, this.#options.archive),
      peers: new Peers(record),
      raftStatusPublisher: new RaftStatusPublisher(record),
      ticker: new Ticker({
        clock,
        isIdle: () => turns.isIdle,
        onTick: (channel) => turns.runOrFail(channel, () => channel.tick()),
        onTime: (lateMs, steps) => this.#tick(lateMs, steps),
      }),
      endpointServices: {
        ordererName,
        version,
        subjects,
        traces,
        bus,
        clock,
        slices: record.slices,
        prefetcher: record.prefetcher,
        streams: new SoftQuota(this.#options.limits.deliverStreamsMax),
        unacknowledged: new SoftQuota(Number.POSITIVE_INFINITY),
        keyPages: new SoftQuota(OPEN_KEY_PAGES_MAX),
        heldMemory: new RequestMemory(HELD_REQUEST_BYTES_MAX, HELD_REQUEST_OVERHEAD_BYTES),
        diskOutlook: () => this.diskOutlook,
        isUnheard: (channel) => this.#health.isUnheard(channel),
        healthOf: (channel) => this.#health.read(channel)?.health,
        networkView: (channel) => ({
          site: record.site,
          natsServer: ports.memberBus.server?.name,
          peerSilence: this.peerSilence([channel]),
        }),
      },
    };
  }

  // State.

  get channels(): readonly Channel[] {
    return this.#registry.channels;
  }

  channel(name: string): Channel | undefined {
    return this.#registry.channel(name);
  }

  /** Returns why a channel could not be opened, or undefined if it is open or not on this disk. */
  whyUnopened(name: string): ChannelProblem | undefined {
    return this.channel(name) === undefined ? this.#registry.unopened.whyMissing(name) : undefined;
  }

  get unopened(): readonly string[] {
    return this.#registry.unopened.names;
  }

  /** Returns this orderer's verdict on a channel, or null if it is not one of the members. */
  healthOf(name: string): HealthReading | null {
    const channel = this.channel(name);
    if (channel !== undefined) return this.#health.read(channel);
    const why = this.#registry.unopened.problemOf(name);
    if (why !== undefined) return this.#health.readUnopened(why);
    return this.consent.isOnlyPinned(name) ? this.#health.readMissing() : null;
  }

  /** Returns the channel's pruning state, or undefined if pruning is disabled. */
  prunerOf(channel: Channel): ChannelPruner | undefined {
    return this.#shared.pruner.of(channel);
  }

  /** Returns how many committed blocks this orderer is known to be missing. */
  blocksBehind(channel: Channel): number {
    return this.#record.catchUp.behind(channel);
  }

  /** Returns whether this orderer's copy of a ledger is as good a source for reads as any other. */
  hasCurrentCopy(name: string, channelId: string): boolean {
    const channel = this.channel(name);
    if (channel?.identity.channelId !== channelId || this.stopping) return false;
    const { membership, fence, takesPart, isDiskHung } = channel;
    const isMember = membership.isCurrent && membership.isConfirmed && membership.isInMembers;
    const isWorking = takesPart && !isDiskHung && !fence.isHeld;
    return isMember && isWorking && this.blocksBehind(channel) <= NORMAL_LAG_MAX;
  }

  /** Returns how many seconds each other member of these channels has been silent, by name. */
  peerSilence(channels = this.channels): ReadonlyMap<string, number> {
    const peers = channels
      .filter(({ membership }) => membership.isCurrent)
      .flatMap((channel) => this.#shared.peers.table.othersIn(channel, channel.config.members));
    return new Map(peers.map(({ name, silentSeconds }) => [name, silentSeconds]));
  }

  /**
   * Free space and growth rate. The rate is unknown during catch-up, when recent blocks may be
   * missing.
   */
  get diskOutlook(): DiskOutlook {
    const { diskGrowth, diskReserve } = this.#record;
    this.#isCatchingUp ??= this.channels.some(
      (channel) => this.blocksBehind(channel) > NORMAL_LAG_MAX,
    );
    const bytesPerDay = this.#isCatchingUp ? null : diskGrowth.bytesPerDay;
    return { roomBytes: diskReserve.roomBytes, bytesPerDay };
  }

  /** The size of the data file. */
  get diskBytes(): number {
    return this.#record.ports.disk.diskBytes();
  }

  /** The time since the scrub last completed a pass, or since this process started. */
  get scrubAgeMs(): number {
    return this.#scrub.ageMs;
  }

  /** Whether free disk space is so low that all writes are suspended. */
  get isDiskFull(): boolean {
    return this.#record.ports.disk.isOpen && this.#record.diskReserve.isSpent;
  }

  get subjects(): Subjects {
    return this.#record.subjects;
  }

  get connected(): boolean {
    const { bus, memberBus } = this.#record.ports;
    return bus.connected && memberBus.connected;
  }

  /** The NATS server of each of the two connections, or null while it is disconnected. */
  get natsServers() {
    const { bus, memberBus } = this.#record.ports;
    return { clients: bus.server ?? null, members: memberBus.server ?? null };
  }

  /** True once the channels on disk are open and the administrative endpoints are being served. */
  get isOpen(): boolean {
    return this.#endpoints !== null;
  }

  get stopping(): boolean {
    return this.#registry.isStopping;
  }

  // Lifecycle.

  /**
   * Opens the channels in the data directory. `pins` are the channels listed in the configuration.
   */
  open(pins: readonly Pin[] = []): void {
    const { crypto, store, ports, logOf } = this.#record;
    const { peers } = this.#shared;
    const { operators } = this.#options;
    for (const { message } of store.unreadable) logOf(null).error({}, message);
    store.repairChannelRecords((genesis) => {
      const { name, channelId } = channelToCreateOf(orThrow(decodeGenesis(crypto, genesis)));
      return { name, channelId };
    });
    for (const warning of checkPins(pins, this.#record)) logOf(null).warn({}, warning);
    for (const { name, genesis } of pins) {
      this.consent.pin(name, orThrow(decodeGenesis(crypto, genesis)).block.hash);
    }
    peers.begin();
    store.resumeDeletions();
    for (const catalogEntry of store.channels()) {
      this.#keepAlive.noteStep();
      this.#registry.open(catalogEntry.channelId);
      if (this.whyUnopened(catalogEntry.name)?.code !== 'DATA_DAMAGED') continue;
      this.bootstrap.rebuild(catalogEntry, () =>
        logOf(catalogEntry.name).warn({}, STATE_REBUILT_MESSAGE),
      );
    }
    this.#scrub.start();
    this.#endpoints = serveOrderer({
      orderer: this.#record,
      operators: operators && new Operators(operators, crypto, ports),
      peers,
      consent: this.consent,
      backups: this.#options.backups,
      transfers: this.#leaderTransfers,
      registry: this.#registry,
    });
    ports.bus.flush();
  }

  /** Creates and opens a channel without the checks of `ChannelBootstrap`, for in-memory tests. */
  begin(genesis: Genesis, done: () => void): void {
    this.#registry.create(genesis, done);
  }

  /** Sets the drained state. A drained orderer leads only channels that no other voter can lead. */
  drain(isDrained: boolean): DrainReply {
    return this.#leaderTransfers.drain(isDrained);
  }

  /** Runs the orderer-wide tasks for `steps` intervals of 100 ms. */
  #tick(lateMs: number, steps: number): void {
    const { telemetry, diskReserve, diskGrowth } = this.#record;
    const { peers, raftStatusPublisher, pruner, pacer } = this.#shared;
    telemetry.ticked?.(lateMs);
    this.#keepAlive.noteTick();
    this.#isCatchingUp = null;
    for (let step = 0; step < steps; step++) {
      peers.tick();
      raftStatusPublisher.tick();
      this.#leaderTransfers.tick();
      this.#repairs.tick();
      pruner.tick();
      if (diskReserve.isSpent) continue;
      diskGrowth.tick();
      this.store.maintainIndexes(this.#reportIndexError);
      this.store.clearReplaced(this.#keepBlocks, this.#reportKeptCopy);
    }
    // Each call visits every channel, so one call is enough even if the orderer slept through
    // several ticks.
    this.#certifier.tick();
    this.#health.tick();
    // Send all messages from this tick in one write.
    peers.outbound.flush();
    pacer.tick();
  }

  /**
   * Handles an error from the id index. Damaged data starts a repair, during which lookups still
   * return correct results. Any other error stops the channel.
   */
  readonly #reportIndexError = ({ name }: ChannelStore, error: unknown): void => {
    const channel = this.channel(name);
    if (channel?.damage.note(error) === null) channel.fail(problemOf(error));
  };

  /** Saves the blocks in one file, because a file for each would stall the other channels. */
  readonly #keepBlocks: KeepBlocks = (channel, number, blocks, why) => {
    const { telemetry, logOf } = this.#record;
    telemetry.keepEvidence?.(channel, `${why}-${number}`, ...blocks);
    const finding =
      why === 'unverified'
        ? `The old copy of block [${number}] could not be verified, and is probably damaged. It was`
        : blocks.length === 1
          ? `Block [${number}] of this orderer is not part of the channel's history. It was`
          : `${blocks.length} blocks of this orderer, starting with [${number}], are not part of the channel's history. They were`;
    logOf(channel).warn({}, `${finding} saved under evidence/ in the data directory.`);
  };

  readonly #reportKeptCopy = (channel: string, error: unknown): void => {
    const text = `The old copy of this channel stays on disk until the next start: ${problemOf(error).message}`;
    this.#record.logOf(channel).error({}, text);
  };

  /**
   * Shuts down gracefully: transfers leadership, replies to pending submissions, closes the
   * endpoints and waits for the last write. Calls `done` once, within about 1.5 s.
   */
  stop(done: () => void): void {
    if (this.stopping) return;
    this.#registry.isStopping = true;
    this.store.close();
    this.#shared.pacer.close();
    const { clock } = this.#record.ports;
    const isTransferred = () => this.#leaderTransfers.leaveAll();
    const isSettled = () => this.channels.every((each) => each.submissions.openRequests === 0);
    waitUntil(clock, isTransferred, TRANSFER_WAIT_MS, () =>
      waitUntil(clock, isSettled, PENDING_WORK_GRACE_MS, () => this.#close(done)),
    );
  }

  #close(done: () => void): void {
    const { ports, diskReserve, diskGrowth, turns, slices, prefetcher } = this.#record;
    const { ticker, raftStatusPublisher, peers } = this.#shared;
    ticker.stop();
    this.#registry.closeAll();
    this.#endpoints?.close();
    slices.close();
    prefetcher.close();
    raftStatusPublisher.close();
    peers.close();
    ports.bus.flush();
    if (!diskReserve.isSpent) diskGrowth.store();
    turns.end(done);
  }
}
