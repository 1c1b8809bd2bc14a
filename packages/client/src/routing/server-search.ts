/**
 * Moves a client to another NATS server if its own server has no route to a channel's leader.
 *
 * A move fails all pending requests and restarts all streams, so it needs evidence: a leader that
 * responds through the other server, and not through this one before or afterward. Members are
 * addressed by name, because any follower can relay the leader's reply to an unaddressed request.
 *
 * Invariants:
 * - One search runs at a time, and only after a request has failed.
 * - Every move increases the number of reachable leaders among the channels that have had
 *   failures. A client whose leaders are on opposite sides of a broken link therefore settles.
 */
import { isName } from '@cairn/ledger';
import type { Cancellable, Clock, Random } from '@cairn/platform/clock';
import type { Bus, InfoReply, RequestOutcome, ServerPool, Subjects } from '@cairn/transport';
import { infoIn } from '../call/replies.ts';
import { onAbort } from '../call/signals.ts';
import type { ChannelPin } from '../pin.ts';
import { isDenied, probe } from './discovery.ts';

/** Longer than an election. */
const FIRST_DELAY_MS = 2_000;
const DELAY_MS_MAX = 30_000;
/** The wait for a reply grows with each fruitless search, because the leader may be far away. */
const REPLY_TIMEOUT_MS = 1_000;
const REPLY_TIMEOUT_MS_MAX = 2_000;
/** Only the channels with the latest failures are considered. */
const WATCHED_CHANNELS_MAX = 32;
/** A load balancer may send the connection back to the server that it has just left. */
const SERVER_MOVES_MAX = 4;

interface SearchPorts {
  readonly bus: Bus;
  readonly pool: ServerPool;
  readonly subjects: Subjects;
  readonly clock: Clock;
  readonly random: Random;
  readonly closed: AbortSignal;
}

interface WatchedChannel {
  readonly pin: ChannelPin;
  readonly members: Set<string>;
}

/** The leaders and members that respond through one server. */
interface Reachability {
  leaders: number;
  members: number;
  /** Set if a channel has silent members, and no leader among the others. */
  isIncomplete: boolean;
}

export class ServerSearch {
  readonly #ports: SearchPorts;
  readonly #channels = new Map<string, WatchedChannel>();
  /** The channels that have had failures since the last search. */
  readonly #failing = new Set<string>();
  /** Set from when a search is scheduled until it ends. */
  #timer: Cancellable | null = null;
  #searches = 0;
  #searchedAtMs = 0;

  constructor(ports: SearchPorts) {
    this.#ports = ports;
    onAbort(ports.closed, () => this.#timer?.cancel());
  }

  /** Called when a request to the channel finds no leader or gets no reply. */
  suspect(pin: ChannelPin): void {
    const { clock, random, closed } = this.#ports;
    if (closed.aborted || this.#failing.has(pin.channel)) return;
    const members = this.#channels.get(pin.channel)?.members ?? new Set();
    this.#channels.delete(pin.channel);
    this.#channels.set(pin.channel, { pin, members });
    if (this.#channels.size > WATCHED_CHANNELS_MAX)
      this.#channels.delete([...this.#channels.keys()][0]!);
    this.#failing.add(pin.channel);
    if (this.#timer !== null) return;
    if (clock.monotonicMs() - this.#searchedAtMs > DELAY_MS_MAX) this.#searches = 0;
    const halfMs = Math.min(FIRST_DELAY_MS * 2 ** this.#searches, DELAY_MS_MAX) / 2;
    const delayMs = this.#searches === 0 ? FIRST_DELAY_MS : halfMs + random.below(halfMs);
    this.#timer = clock.after(delayMs, async () => {
      this.#searches = (await this.#search()) ? this.#searches + 1 : 0;
      this.#searchedAtMs = clock.monotonicMs();
      this.#failing.clear();
      this.#timer = null;
    });
  }

  /** Resolves to whether other servers were probed. */
  async #search(): Promise<boolean> {
    const { bus, pool, random } = this.#ports;
    const { server } = bus;
    const all = [...this.#channels.values()];
    const failing = all.filter(({ pin }) => this.#failing.has(pin.channel));
    if (!server || !(await this.#survey(bus, failing)).isIncomplete) return false;
    const probes = pool.addresses.map((address) =>
      pool.probe(address, async (other) => {
        const isSameServer = other.server?.name === server.name;
        const rank = random.below(2 ** 30);
        return { address, isSameServer, rank, ...(await this.#survey(other, all)) };
      }),
    );
    const found = (await Promise.all(probes)).filter((each) => each !== null);
    const [best] = found.sort(
      (one, other) =>
        other.leaders - one.leaders || other.members - one.members || other.rank - one.rank,
    );
    // If a new connection to the same server does as well, this connection is merely congested.
    const toBeat = Math.max(0, ...found.map((each) => (each.isSameServer ? each.leaders : 0)));
    if (best === undefined || best.leaders <= toBeat) return true;
    // An election may have ended since the first survey.
    const { leaders } = await this.#survey(bus, all);
    if (leaders >= best.leaders) return true;
    for (let moves = 0; moves < SERVER_MOVES_MAX && bus.server?.name === server.name; moves++) {
      await pool.moveTo(best.address);
    }
    return true;
  }

  async #survey(bus: Bus, channels: readonly WatchedChannel[]): Promise<Reachability> {
    const reach = { leaders: 0, members: 0, isIncomplete: false };
    await Promise.all(channels.map((channel) => this.#surveyChannel(bus, channel, reach)));
    return reach;
  }

  async #surveyChannel(
    bus: Bus,
    { pin, members }: WatchedChannel,
    reach: Reachability,
  ): Promise<void> {
    const { subjects } = this.#ports;
    const queried = new Set<string>();
    let [responding, hasLeader] = [0, false];
    const query = async (name: string | null): Promise<void> => {
      if (name !== null) queried.add(name);
      const subject =
        name === null ? subjects.info(pin.channel) : subjects.infoFrom(pin.channel, name);
      const timeoutMs = Math.min(REPLY_TIMEOUT_MS * (this.#searches + 1), REPLY_TIMEOUT_MS_MAX);
      const info = await requestInfo(bus, subject, pin, timeoutMs);
      // A login that may not query them has no evidence, so it stays.
      if (info === 'denied') hasLeader = true;
      if (info === null || info === 'denied') return;
      if (name !== null) responding++;
      if (name !== null && info.leader === name) hasLeader = true;
      for (const member of info.members) members.add(member.name);
      await queryOthers();
    };
    const queryOthers = () =>
      Promise.all([...members].filter((name) => !queried.has(name)).map(query));
    await Promise.all([query(null), queryOthers()]);
    reach.leaders += Number(hasLeader);
    reach.members += responding;
    reach.isIncomplete ||= !hasLeader && responding < Math.max(1, queried.size);
  }
}

async function requestInfo(
  bus: Bus,
  subject: string,
  pin: ChannelPin,
  timeoutMs: number,
): Promise<InfoReply | 'denied' | null> {
  const outcome = await new Promise<RequestOutcome>((done) => probe(bus, subject, timeoutMs, done));
  if (isDenied(outcome)) return 'denied';
  if (outcome.kind !== 'reply') return null;
  try {
    const info = infoIn(outcome.message, pin);
    // The names become subjects.
    return info.members.every(({ name }) => isName(name)) ? info : null;
  } catch {
    return null;
  }
}
