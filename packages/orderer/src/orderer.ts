/**
 * One orderer: its channels, their turns and ticks, its links to the other orderers, its endpoints.
 *
 * Everything that happens comes in through the four ports, and no JavaScript promise decides the
 * order of events, so a simulator can run any number of orderers in one thread. A fault in one
 * channel stops that channel; a fault of the disk stops the process.
 */
import { type Crypto, encodeKey, type Genesis, type KeyPair } from '@cairn/ledger';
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
import type { ChannelCuts } from './archive/cutting/channel-cuts.ts';
import { Cutting } from './archive/cutting/cutting.ts';
import { Archives } from './archive/reading/archives.ts';
import { Room } from './archive/reading/room.ts';
import { signaturesHere } from './blocks/author-signatures.ts';
import { SignaturesOnce } from './blocks/signatures-once.ts';
import { Certifier } from './certify/certifier.ts';
import { CatchUp } from './channel/catch-up.ts';
import type { Channel } from './channel/channel.ts';
import { Founding, toCreate } from './channel/founding.ts';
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
  /** What other orderers have to know of this release; `thisRelease` if it is left out. */
  readonly release?: Release;
  readonly crypto: Crypto;
  readonly signer: KeyPair;
  /** Returns the number of a new data directory; it is random if this is left out. */
  readonly newDirectory?: () => number;
  /** Returns the secret hash key of a new id index. Defaults to random bytes. */
  readonly newIndexKey?: (length: number) => Uint8Array;
  /** When damaged data was set aside here, in ms since 1970; null or left out: never. */
  readonly dataLostMs?: number | null;
  /** Copies the data directory; `done` gets the path of the copy, or why there is none. Left out: it cannot be copied. */
  readonly backUp?: ((done: (outcome: BackupOutcome) => void) => void) | undefined;
  /** Explains the data file's size limit if that, and not the disk, is what runs out. */
  readonly sizeLimitMessage?: () => string | null;
  /** Left out: all blocks stay on this disk. */
  readonly archive?: ArchiveSettings;
  readonly limits: ChannelLimits & {
    readonly deliverStreamsMax: number;
    readonly diskReserveBytes: number;
  };
}

/** A planned stop waits this long for a successor, then stops anyway. */
export const HAND_OVER_MS = 1_000;
/** Time for open work to end when the orderer stops, and before a channel is deleted. */
const OPEN_WORK_MS = 500;
const STOP_POLL_MS = 5;

export class Orderer {
  readonly name: string;
  readonly identity: Identity;
  readonly store: Store;
  /** Creates and deletes the channels of this data directory. */
  readonly founding: Founding;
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
  readonly #room: Room;
  readonly #archives: Archives;
  /** Null: all blocks stay on this disk. */
  readonly #cutting: Cutting | null;
  readonly #peers: Peers;
  readonly #open = new Map<string, HostedChannel>();
  readonly #unopened: UnopenedChannels;
  /** The channels in `#open`, as a list because it is read very often. */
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
    this.store = Store.open(ports.disk, { directory: newDirectory, randomBytes: newIndexKey });
    this.identity = {
      ordererName: this.name,
      publicKey: encodeKey(signer.publicKey),
      directory: this.store.directory,
    };
    this.founding = this.#makeFounding(crypto);
    this.#turns = new Turns({
      clock,
      observer: telemetry.storeObserver ?? silentStoreObserver,
      store: this.store,
      endTurn: () => {
        // A receipt leaves before the news of the commit, which no client waits for.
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
      changed: (state, freeBytes) => this.#noteDisk(state, freeBytes),
    });
    this.#diskGrowth = new DiskGrowth({ clock, store: this.store });
    this.#room = new Room(clock);
    this.#archives = new Archives({
      archive: ports.archive,
      settings: options.archive,
      clock,
      random: ports.random,
      missed: (address, wanted) => this.#cutting?.missed(address, wanted),
    });
    this.#cutting = this.#makeCutting();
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
      founding: this.founding,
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
        // Looks at every channel, so once is enough after a sleep.
        this.#certifier.tick();
        // One write takes all messages of this tick along.
        this.#peers.outbound.flush();
      },
    });
    const served = {
      ...{
        ordererName: this.name,
        version: options.version,
        bus: ports.bus,
        clock,
        subjects,
        traces,
      },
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
      peers: this.#peers,
      liveStates: this.#liveStates,
      signatures: this.#signatures,
      served,
      diskGrowth: this.#diskGrowth,
      room: this.#room,
      archives: this.#archives,
      pace: this.#certifier.pace,
      oldBlocksOf: (channel, store) => this.#toldOf(channel, store),
    };
  }

  #tick(): void {
    this.#peers.tick();
    this.#liveStates.tick();
    this.#leaderTransfers.tick();
    this.#cutting?.tick();
    if (this.#record.diskReserve.isSpent) return;
    this.#diskGrowth.tick();
    this.store.maintainIndexes(this.#reportIndexError);
  }

  /** Damage only raises an alert, because lookups stay exact. Any other error stops the channel. */
  readonly #reportIndexError = ({ name }: ChannelStore, error: unknown): void => {
    const channel = this.channel(name);
    if (channel?.damage.note(error) === null) channel.fail(problemOf(error));
  };

  #makeCutting(): Cutting | null {
    const { keepMs = null, addresses = [], ...rest } = this.#options.archive ?? {};
    const { archive, clock, random } = this.#ports;
    if (archive === undefined || keepMs === null || addresses.length === 0) return null;
    return new Cutting({
      archive,
      clock,
      random,
      settings: { ...rest, addresses, keepMs },
      logOf: (channel) => this.#logOf(channel),
      guard: (channel, work) => this.#turns.guard(channel, work),
      left: (sinceMs, bytes) => this.#diskGrowth.left(sinceMs, bytes),
    });
  }

  /** How old blocks leave this disk; undefined if they stay. */
  cutsOf(channel: Channel): ChannelCuts | undefined {
    return this.#cutting?.of(channel);
  }

  #toldOf(
    channel: Channel,
    { kept }: ChannelStore,
  ): Pick<InfoReply, 'kept' | 'archivedHeight' | 'staying'> {
    const cuts = this.cutsOf(channel);
    const isReadable = (this.#options.archive?.addresses ?? []).length > 0;
    const staying = kept > 0 && !isReadable ? unreadable(kept) : cuts?.staying;
    return {
      kept,
      ...(staying !== undefined && { staying }),
      ...(cuts?.archivedHeight !== undefined && { archivedHeight: cuts.archivedHeight }),
    };
  }

  #problemOf(channel: string): string | undefined {
    return (this.channel(channel)?.problem ?? this.#unopened.problemOf(channel))?.code;
  }

  #makeFounding(crypto: Crypto): Founding {
    return new Founding({
      store: this.store,
      crypto,
      identity: this.identity,
      dataLostMs: this.#options.dataLostMs ?? null,
      channel: (name) => this.channel(name),
      problemOf: (channel) => this.#problemOf(channel),
      begin: (genesis, done) => this.begin(genesis, done),
      open: (store) => this.#start(store),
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

  /** Why the channel could not be opened; undefined: it is open, or not here. */
  whyUnopened(name: string): ChannelProblem | undefined {
    return this.#open.has(name) ? undefined : this.#unopened.whyMissing(name);
  }

  get unopened(): readonly string[] {
    return this.#unopened.names;
  }

  /** Committed blocks that this orderer does not have yet, as far as it knows. */
  blocksBehind(channel: Channel): number {
    return this.#record.catchUp.behind(channel);
  }

  /** Growth is not known while blocks of the last days may be missing here. */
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

  /** True once the channels on disk are open and administrators are answered. */
  get isOpen(): boolean {
    return this.#endpoints !== null;
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  /** Opens the channels in the data directory. `pins`: those that the configuration names. */
  open(pins: readonly Pin[] = []): void {
    const sentences = checkPins(pins, { ...this, crypto: this.#options.crypto });
    for (const sentence of sentences) this.#logOf(null).warn({}, sentence);
    this.#peers.begin();
    this.store.clearLeft();
    for (const place of this.store.channels()) this.#openIfSound(place);
    for (const { message } of this.store.unreadable) this.#logOf(null).error({}, message);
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

  /** A drained orderer leads only what no other voter can lead. */
  drain(isDrained: boolean): DrainReply {
    return this.#leaderTransfers.drain(isDrained);
  }

  /** Makes the copy count as older than this directory before its path is known. */
  #backUp(done: (outcome: BackupOutcome) => void): void {
    this.#options.backUp!((outcome) => {
      if ('fault' in outcome) done(outcome);
      else this.#peers.outdateCopies(() => done(outcome));
    });
  }

  /** Opens a channel. If its data is damaged, only this channel stays closed. */
  #openIfSound(place: ChannelPlace): void {
    try {
      this.#start(this.store.channel(place.channelId));
    } catch (error) {
      if (error instanceof StartError && error.code !== 'DATA_DAMAGED') throw error;
      const problem = problemOf(error);
      this.#logOf(place.name).error({ code: problem.code }, problem.message);
      this.#unopened.add(place, problem);
    }
  }

  #noteDisk(state: DiskState, freeBytes: number): void {
    // Nothing is free for a disk that has failed, which was logged, or that is being closed.
    if (!this.store.isOpen) return;
    const logger = this.#logOf(null);
    const free = `${Math.floor(freeBytes / 1024 ** 2)} MiB are free`;
    if (state === 'free') return logger.info({}, `The disk has room again: ${free}`);
    const what = state === 'low' ? 'another orderer leads' : 'this orderer only serves its blocks';
    const text = `The disk is nearly full, ${free}: until there are more, ${what}`;
    logger.error({ code: 'DISK_FULL' }, this.#options.sizeLimitMessage?.() ?? text);
  }

  /** Whether so little of the disk is free that nothing is written. */
  get isDiskFull(): boolean {
    return this.store.isOpen && this.#record.diskReserve.isSpent;
  }

  #logOf(channel: string | null): Logger {
    return this.#telemetry.logOf?.(channel) ?? silentLogger;
  }

  /** Creates and opens a channel. Called by `Founding`, which checks that it may begin. */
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
    this.#cutting?.add(channel, store);
    this.#turns.guard(channel, () => channel.start());
  }

  /** Calls `done` once the last write has ended, but not if the process stops before. */
  #end(name: string, done: () => void): void {
    if (this.#unopened.remove(name)) return done();
    const hosted = this.#open.get(name)!;
    const { channel } = hosted;
    hosted.end();
    this.#open.delete(name);
    this.#channels = this.#channels.filter((each) => each !== channel);
    this.#peers.remove(channel);
    this.#ticker.remove(channel);
    this.#cutting?.remove(channel);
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
   * Hands leadership over, answers open submissions, closes the endpoints and lets the last write
   * finish. `done` is called once, after at most about 1.5 s.
   */
  stop(done: () => void): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.store.close();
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
      this.#cutting?.close();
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
  patienceMs: number,
  then: () => void,
): void {
  if (condition() || patienceMs <= 0) return then();
  clock.after(STOP_POLL_MS, () => waitUntil(clock, condition, patienceMs - STOP_POLL_MS, then));
}
