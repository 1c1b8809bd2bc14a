/**
 * The live state of one channel: its orderers and its latest blocks, which are verified here.
 *
 * `changed` is called at most five times a second, or twice a second at high block rates. A hidden
 * page sends no requests and uses no CPU time.
 */
import type { HeaderJson } from '@cairn/ledger';
import type { BlockFill, LiveStep } from '@cairn/transport';
import { byName } from '../text/format.ts';
import { type ApiError, type ChannelInfo, channelInfo, channelStatus, timedOut } from './api.ts';
import type { Certified } from './certification.ts';
import { Replay, type Role, type Scene } from './election.ts';
import { followLive } from './event-stream.ts';
import { StatusPoller } from './status-poller.ts';
import { ChannelVerification, type CheckedBlock, faultIn } from './verification.ts';

export interface OrdererState {
  readonly role: Role;
  readonly term: number;
  readonly leader: string | null;
  readonly height: number;
  /** When the orderer's last message arrived, by this page's clock. */
  readonly heardAtMs: number;
}

/** An orderer's state, with its own timestamp and the time since the gateway received it. */
type RoleEvent = Omit<OrdererState, 'heardAtMs'> & {
  readonly orderer: string;
  readonly atMs: number;
  readonly ageMs: number;
};

interface VoteEvent {
  readonly orderer: string;
  readonly steps: readonly LiveStep[];
  readonly atMs: number;
}

/** `fault` is null if the block passed verification. */
type Proof = { readonly fault: string | null };

export interface RecentEvent {
  readonly atMs: number;
  readonly text: string;
}

/** Only as many blocks as fit on the screen, because each one is fetched and verified. */
const SHOWN_BLOCKS_MAX = Math.min(24, Math.max(12, Math.ceil(screen.width / 140)));
/** The rate is computed over this many recent blocks, so that it adapts quickly. */
const RATE_WINDOW_BLOCKS = 12;
const RECENT_EVENTS_MAX = 40;
/** Above this rate, users cannot follow individual blocks, so the page does less work per block. */
const LOW_RATE = 3;
const REFRESH_INTERVAL_MS = 200;
const BUSY_REFRESH_INTERVAL_MS = 500;
/** Above this rate, not every block can be verified before it scrolls off the page. */
const VERIFY_ALL_RATE_MAX = 20;
const BUSY_VERIFY_INTERVAL_MS = 500;
const VERIFY_EVERY_MS = 20;
const FETCH_AGAIN_AFTER_MS = 1_000;
/**
 * After this much silence, an orderer is considered down, or the gateway unresponsive. Orderers
 * publish twice a second, and this page polls twice a second.
 */
const SILENCE_TIMEOUT_MS = 2_000;
/** Election steps are delayed this long, because steps from other orderers may be in transit. */
const ELECTION_STEP_DELAY_MS = 800;
const SCENE_DURATION_MS = 900;
const CERTIFIED_POLL_MS = 2_000;
/** Larger than the number of vote events in one response. */
const KNOWN_VOTES_MAX = 1_000;

const DISPUTE_CODES = new Set(['TWO_HISTORIES', 'RECOVERY_IGNORED']);
/** The problems whose members do not have the channel's history. */
const FORK_CODES = new Set(['CHANNEL_FORKED', ...DISPUTE_CODES]);

/** Props for components that display a channel. */
export interface WatchProps {
  readonly watch: ChannelWatch;
}

export interface CheckedProps extends WatchProps {
  readonly checked: CheckedBlock;
}

export class ChannelWatch {
  info: ChannelInfo;
  readonly verification: ChannelVerification;
  readonly status = new StatusPoller(() => channelStatus(this.info));
  readonly orderers = new Map<string, OrdererState>();
  /** The roles in the slow-motion replay of an election. */
  readonly #replayedRoles = new Map<string, Role>();
  readonly proofs = new Map<number, Proof>();
  blocks: readonly HeaderJson[] = [];
  fill: BlockFill | null = null;
  certified: Certified = { height: null, fault: null, evidence: null };
  scene: Scene | null = null;
  recentEvents: readonly RecentEvent[] = [];
  /** False until the first response arrives. */
  hasResponded = false;
  /**
   * Why this page receives nothing from the orderers, which may themselves be healthy: the gateway
   * is unresponsive or disconnected from NATS. Null if there is no outage.
   */
  outage: ApiError | null = null;
  readonly #changed: () => void;
  readonly #replay = new Replay();
  /** Vote events already seen, by orderer and time. Responses repeat them for a few seconds. */
  readonly #knownVotes = new Set<string>();
  /** Stops polling and the related timers. Null while not polling. */
  #end: (() => void) | null = null;
  #refreshTimer: ReturnType<typeof setTimeout> | undefined;
  #sceneUntilMs = 0;
  #isVerifying = false;
  #startedAtMs = 0;
  #respondedAtMs = 0;
  /**
   * False while the incoming vote events belong to elections that happened before the page was
   * opened or while it was hidden.
   */
  #showsVotes = false;
  #isCaughtUp = false;
  #isCatchingUp = false;
  /**
   * True while a page shows `blocks`. At other times, those blocks are not fetched, which leaves
   * the browser's connections free for the current page.
   */
  #showsBlocks = false;
  /** How far the browser's clock is ahead of the orderers' clocks. */
  #aheadMs = 0;

  constructor(info: ChannelInfo, changed: () => void) {
    this.info = info;
    this.verification = new ChannelVerification(info);
    this.#changed = changed;
  }

  /** Follows the channel while the page is visible. Returns a function that stops following. */
  start(): () => void {
    const follow = (): void => {
      if (document.hidden) this.#disconnect();
      else if (this.#end === null) this.#connect();
    };
    document.addEventListener('visibilitychange', follow);
    follow();
    return () => {
      document.removeEventListener('visibilitychange', follow);
      this.#disconnect();
    };
  }

  /** Fetches and verifies the latest blocks until the returned function is called. */
  showBlocks(): () => void {
    this.#showsBlocks = true;
    this.#isCaughtUp = false;
    return () => {
      this.#showsBlocks = false;
    };
  }

  get members(): ChannelInfo['members'] {
    return this.info.members.toSorted((one, other) => byName(one.name, other.name));
  }

  get voters(): readonly string[] {
    return this.members.filter(({ role }) => role === 'voter').map(({ name }) => name);
  }

  isUp(name: string): boolean {
    const heardAtMs = this.orderers.get(name)?.heardAtMs ?? this.#startedAtMs;
    // Measure the orderer's silence up to the gateway's last response, so that a slow gateway does
    // not make the orderer appear down.
    return this.#respondedAtMs - heardAtMs < SILENCE_TIMEOUT_MS;
  }

  /** Returns `unknown` until a role has been received, and during an outage. */
  roleOf(name: string): Role | 'down' | 'unknown' {
    if (this.outage !== null) return 'unknown';
    if (!this.isUp(name)) return 'down';
    return this.orderers.get(name)?.role ?? 'unknown';
  }

  /**
   * The current leader. Until a state message from that orderer arrives, this is the leader that
   * the gateway reported.
   */
  get leader(): string | null {
    const found = this.voters.find(
      (name) => this.roleOf(name) === 'leader' && !this.isForked(name),
    );
    const named = this.info.leader;
    const isUnheard = named !== null && this.roleOf(named) === 'unknown' && !this.isForked(named);
    return found ?? (isUnheard && this.outage === null ? named : null);
  }

  /** Like `roleOf`, but reflects the election replay while one is running. */
  replayedRoleOf(name: string): Role | 'down' | 'unknown' {
    const role = this.roleOf(name);
    if (!this.isReplaying || role === 'down' || role === 'unknown') return role;
    return this.#replayedRoles.get(name) ?? role;
  }

  get replayedLeader(): string | null {
    if (!this.isReplaying) return this.leader;
    return this.voters.find((name) => this.replayedRoleOf(name) === 'leader') ?? null;
  }

  isForked(name: string): boolean {
    const { problems = [] } = this.status.current ?? {};
    return problems.some(({ code, members }) => FORK_CODES.has(code) && members.includes(name));
  }

  /** A stopped copy may have a longer history than the channel. Release 0.13 reports it as a follower. */
  get #participants(): readonly OrdererState[] {
    return [...this.orderers].flatMap(([name, state]) =>
      state.role === 'stopped' || this.isForked(name) ? [] : state,
    );
  }

  /** While two histories run, `info` and the blocks come from either one, so only the status counts. */
  get #disputedStatus() {
    const status = this.status.current;
    return status?.problems.some(({ code }) => DISPUTE_CODES.has(code)) ? status : null;
  }

  get term(): number {
    if (this.#disputedStatus !== null) return this.#disputedStatus.term;
    const terms = this.#participants.map(({ term }) => term);
    return Math.max(this.info.term, ...terms);
  }

  get height(): number {
    if (this.#disputedStatus !== null) return this.#disputedStatus.height;
    const heights = this.#participants.map(({ height }) => height);
    return Math.max(this.info.height, (this.blocks.at(-1)?.number ?? 0) + 1, ...heights);
  }

  /** Milliseconds since the newest block; null if there is none. */
  get ageMs(): number | null {
    const newest = this.blocks.at(-1);
    return newest === undefined ? null : Math.max(0, this.#nowMs - newest.timestampMs);
  }

  /** The current time by the orderers' clocks. */
  get #nowMs(): number {
    return Date.now() - this.#aheadMs;
  }

  /** The recent rate in blocks per second. It decays while no blocks arrive. */
  get rate(): number {
    const recent = this.blocks.slice(-RATE_WINDOW_BLOCKS);
    const spanMs = (recent.at(-1)?.timestampMs ?? 0) - (recent[0]?.timestampMs ?? 0);
    if (spanMs <= 0) return 0;
    const usualMs = spanMs / (recent.length - 1);
    const pauseMs = (this.ageMs ?? 0) > SILENCE_TIMEOUT_MS + 2 * usualMs ? (this.ageMs ?? 0) : 0;
    return (1000 * (recent.length - 1)) / (spanMs + pauseMs);
  }

  /** True if blocks arrive slowly enough for the slide-in animation to be worth its cost. */
  get isLowRate(): boolean {
    return this.rate < LOW_RATE;
  }

  #connect(): void {
    this.#startedAtMs = performance.now();
    this.#respondedAtMs = this.#startedAtMs;
    this.#showsVotes = false;
    this.#refresh();
    void this.#updateCertified();
    const certifying = setInterval(() => void this.#updateCertified(), CERTIFIED_POLL_MS);
    const stopPolling = followLive(this.info, {
      event: (name, data) => this.#receive(name, data),
      connected: (isNew) => this.#connected(isNew),
      interrupted: (error) => {
        this.hasResponded = true;
        this.outage = error;
      },
    });
    const stopStatus = this.status.start();
    this.#end = () => {
      stopStatus();
      stopPolling();
      clearTimeout(this.#refreshTimer);
      clearInterval(certifying);
    };
  }

  #connected(isNew: boolean): void {
    this.#respondedAtMs = performance.now();
    this.outage = null;
    if (isNew) {
      this.#startedAtMs = this.#respondedAtMs;
      this.#isCaughtUp = false;
    }
    // The first response also contains earlier elections.
    this.#showsVotes = this.hasResponded && !isNew;
    this.hasResponded = true;
    if (!this.#isCaughtUp) void this.#catchUp();
  }

  #receive(name: string, data: string): void {
    switch (name) {
      case 'block':
        return this.#onBlock((JSON.parse(data) as { block: HeaderJson }).block);
      case 'fill':
        this.fill = JSON.parse(data) as BlockFill;
        return;
      case 'vote': {
        const { orderer, steps, atMs } = JSON.parse(data) as VoteEvent;
        const key = `${orderer} ${atMs}`;
        if (this.#knownVotes.has(key)) return;
        if (this.#knownVotes.size === KNOWN_VOTES_MAX) this.#knownVotes.clear();
        this.#knownVotes.add(key);
        if (this.#showsVotes) this.#replay.add(orderer, steps);
        return;
      }
      case 'role': {
        const { orderer, atMs, ageMs, ...state } = JSON.parse(data) as RoleEvent;
        this.#aheadMs = Date.now() - ageMs - atMs;
        this.orderers.set(orderer, { ...state, heardAtMs: performance.now() - ageMs });
      }
    }
  }

  #disconnect(): void {
    this.#end?.();
    this.#end = null;
    this.#replay.clear();
    this.scene = null;
  }

  /** Checks only the latest certified block, because all earlier blocks are hash-linked to it. */
  async #updateCertified(): Promise<void> {
    if (this.outage !== null) return;
    const before = this.certified.height;
    this.certified = await this.verification.certification.update();
    const height = this.certified.height ?? 0;
    const newest = this.blocks.findLast(({ number }) => number < height);
    if (height === before || newest === undefined || !this.#showsBlocks) return;
    const { checks } = await this.verification.checkCertified(newest.number);
    const fault = checks.find(({ name }) => name === 'certified')?.fault ?? null;
    if (fault !== null) this.proofs.set(newest.number, { fault });
  }

  /** Reloads the channel info and the blocks missed before polling started or during an outage. */
  async #catchUp(): Promise<void> {
    if (this.#isCatchingUp) return;
    this.#isCatchingUp = true;
    const showsBlocks = this.#showsBlocks;
    try {
      this.info = await channelInfo(this.info.channel);
      const newest = this.info.height - 1;
      const first = Math.max(0, newest - SHOWN_BLOCKS_MAX + 1);
      for (let number = newest; showsBlocks && number >= first; number--) {
        if (this.blocks.some((block) => block.number === number)) continue;
        const { header } = await this.verification.check(number);
        if (header !== null) this.#addBlock(header);
      }
      this.#isCaughtUp = showsBlocks === this.#showsBlocks;
      void this.#verifyNext();
    } catch {
      // The next poll response triggers a retry.
    } finally {
      this.#isCatchingUp = false;
    }
  }

  #onBlock(block: HeaderJson): void {
    this.#addBlock(block);
    if (block.kind === 'config') this.#isCaughtUp = false;
    void this.#verifyNext();
  }

  #addBlock(block: HeaderJson): void {
    const others = this.blocks.filter(({ number }) => number !== block.number);
    const blocks = [...others, block].sort((one, other) => one.number - other.number);
    this.blocks = blocks.slice(-SHOWN_BLOCKS_MAX);
    const [first] = this.blocks;
    for (const number of this.proofs.keys()) {
      if (number < first!.number) this.proofs.delete(number);
    }
  }

  /**
   * Verifies the latest block first, because under load older blocks scroll off the page before
   * they can be verified.
   */
  async #verifyNext(): Promise<void> {
    if (this.#isVerifying || this.#end === null || !this.#showsBlocks) return;
    const next = this.blocks.findLast(({ number }) => !this.proofs.has(number));
    if (next === undefined) return;
    this.#isVerifying = true;
    const { number, hash } = next;
    let pauseMs = this.rate > VERIFY_ALL_RATE_MAX ? BUSY_VERIFY_INTERVAL_MS : VERIFY_EVERY_MS;
    try {
      const checked = await this.verification.check(number);
      const isOther = checked.header !== null && checked.header.hash !== hash;
      const fault = isOther
        ? 'The hash differs from that of the announced block.'
        : faultIn(checked);
      this.proofs.set(number, { fault });
    } catch {
      // The block could not be fetched.
      pauseMs = FETCH_AGAIN_AFTER_MS;
    }
    setTimeout(() => {
      this.#isVerifying = false;
      void this.#verifyNext();
    }, pauseMs);
  }

  /** Redraws on a timer, which also advances the election replay and reveals silent orderers. */
  #refresh(): void {
    const nowMs = performance.now();
    if (nowMs - this.#respondedAtMs > SILENCE_TIMEOUT_MS) this.outage ??= timedOut();
    if (nowMs >= this.#sceneUntilMs) {
      const scene = this.#replay.next(this.#nowMs - ELECTION_STEP_DELAY_MS);
      const hasText = scene !== null && scene.text !== '';
      this.scene = scene;
      for (const [name, role] of scene?.roles ?? []) this.#replayedRoles.set(name, role);
      // Remember the current roles as the starting point of the next replay.
      if (!this.isReplaying) {
        for (const [name, { role }] of this.orderers) this.#replayedRoles.set(name, role);
      }
      if (hasText) {
        this.#sceneUntilMs = nowMs + SCENE_DURATION_MS;
        const recentEvent = { atMs: scene.atMs, text: scene.text };
        this.recentEvents = [recentEvent, ...this.recentEvents].slice(0, RECENT_EVENTS_MAX);
      }
    }
    this.#changed();
    const isClose = this.isLowRate || this.isReplaying;
    this.#refreshTimer = setTimeout(
      () => this.#refresh(),
      isClose ? REFRESH_INTERVAL_MS : BUSY_REFRESH_INTERVAL_MS,
    );
  }

  /** True while an election is being replayed or is queued for replay. */
  get isReplaying(): boolean {
    return this.scene !== null || !this.#replay.isOver;
  }
}
