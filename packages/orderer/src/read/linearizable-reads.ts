/**
 * Linearizable reads of a channel's height. They are needed for the replies that would contradict a
 * receipt if this orderer were behind: that a transaction or block does not exist, which block is
 * the latest, and how long the chain is.
 *
 * Only the leader can reply, and it must first pass a quorum check (`state/quorum-checks.ts`)
 * that was started after the query arrived. Every other orderer queries the leader through its
 * `info` endpoint. Queries that arrive while a request is in flight share the next request, because
 * the pending reply may already be too old for them. That request is sent when the reply arrives,
 * or within a tick if the leader is distant.
 *
 * Invariant: a reply covers every block whose receipt was issued before the query. The reply is
 * `null` if there is no leader, if no quorum confirms it, or if this copy is fenced.
 */
import {
  type BusMessage,
  headerNames,
  isCount,
  jsonIn,
  type ServiceRequest,
  SoftQuota,
  subjectsOf,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { ChannelServices, LeaderState, LeaderStateCallback } from '../requests/context.ts';
import { respondRejection, TOO_MANY_WAITING_MESSAGE } from '../requests/replies.ts';
import { respondOrFetch } from './block-reads.ts';

/**
 * A leader's reply takes two round trips and may wait for its disk. A channel that has a leader
 * completes a round trip within one election timeout.
 */
const REPLY_ROUND_TRIPS = 2;
/** Maximum number of queries waiting for the leader, shared equally between users. */
export const LINEARIZABLE_READS_MAX = 4_000;

interface LeaderRequest {
  readonly leader: string;
  readonly callbacks: readonly LeaderStateCallback[];
}

export class LinearizableReads {
  readonly #context: ChannelServices;
  readonly #shares = new SoftQuota(LINEARIZABLE_READS_MAX);
  /** The requests in flight, oldest first. */
  readonly #requests: LeaderRequest[] = [];
  /** Queries that arrived after the latest request was sent. */
  readonly #queued: LeaderStateCallback[] = [];
  #isWatching = false;

  constructor(context: ChannelServices) {
    this.#context = context;
  }

  /**
   * Calls `done` in the user's time slice. Rejects the request instead if too many queries are
   * waiting.
   */
  query(request: ServiceRequest, user: string, done: LeaderStateCallback): void {
    const { channel, slices } = this.#context;
    if (!this.#shares.take(user)) {
      const code = this.#shares.rejectionFor(user);
      return respondRejection(request, channel.identity, code, {
        message: TOO_MANY_WAITING_MESSAGE,
      });
    }
    request.release();
    const callback: LeaderStateCallback = (leaderState) => {
      this.#shares.giveBack(user);
      slices.resume(user, () =>
        respondOrFetch(this.#context, request, null, () =>
          done(channel.fence.isFenced ? null : leaderState),
        ),
      );
    };
    this.#dispatch([callback]);
  }

  #dispatch(callbacks: readonly LeaderStateCallback[]): void {
    const { channel } = this.#context;
    const { isLeader, leaderName } = channel;
    const tell = (leaderState: LeaderState | null): void => {
      for (const callback of callbacks) callback(leaderState);
    };
    if (isLeader)
      channel.checkQuorum((isConfirmed) => (isConfirmed ? this.#respondLocally(tell) : tell(null)));
    else if (leaderName === null) tell(null);
    else if (this.#requests.at(-1)?.leader === leaderName) this.#queued.push(...callbacks);
    else this.#queryLeader(leaderName, callbacks);
  }

  /**
   * Replies once this leader has applied everything that was committed at the time of the quorum
   * check.
   */
  #respondLocally(tell: LeaderStateCallback): void {
    const { channel } = this.#context;
    const { committedHeight } = channel.quorum;
    if (channel.height >= committedHeight) return tell(leaderStateOf(channel));
    const done = (isVisible: boolean) => tell(isVisible ? leaderStateOf(channel) : null);
    const { peers, nodeId } = channel;
    const timeoutMs = peers.electionsToWrite(nodeId) * peers.electionTimeoutMs;
    const rejection = channel.visible.whenVisible(committedHeight - 1, timeoutMs, done);
    if (rejection !== null) tell(null);
  }

  #queryLeader(leader: string, callbacks: readonly LeaderStateCallback[]): void {
    const { bus, channel, ordererName, subjects } = this.#context;
    const request = { leader, callbacks: [...this.#queued.splice(0), ...callbacks] };
    this.#requests.push(request);
    const subject = subjectsOf(subjects.prefix, ordererName).infoFrom(channel.name, leader);
    const { peers, statusSummary } = channel;
    const elections = REPLY_ROUND_TRIPS + peers.electionsToWrite(statusSummary.leader);
    const options = { timeoutMs: elections * peers.electionTimeoutMs };
    bus.request(subject, new Uint8Array(0), options, (outcome) =>
      this.#settle(
        request,
        outcome.kind === 'reply' ? leaderStateIn(outcome.message, channel) : null,
      ),
    );
    bus.flush();
    this.#watchLeader();
  }

  /** Ends a request and all earlier ones, because its reply is recent enough for them too. */
  #settle(request: LeaderRequest, leaderState: LeaderState | null): void {
    const { leaderName } = this.#context.channel;
    const ended = this.#requests.splice(0, this.#requests.indexOf(request) + 1);
    const callbacks = ended.flatMap((each) => each.callbacks);
    const isReplaced = leaderState === null && leaderName !== null && leaderName !== request.leader;
    const next = this.#requests.length === 0 ? this.#queued.splice(0) : [];
    if (isReplaced) next.push(...callbacks);
    if (next.length > 0) this.#dispatch(next);
    if (!isReplaced) for (const callback of callbacks) callback(leaderState);
  }

  /** Once per tick, gives up on a silent or replaced leader, or sends the queued queries. */
  #watchLeader(): void {
    if (this.#isWatching || this.#requests.length === 0) return;
    const { channel, clock } = this.#context;
    this.#isWatching = true;
    clock.after(channel.config.raft.tickMs, () => {
      this.#isWatching = false;
      const latest = this.#requests.at(-1);
      if (latest === undefined) return;
      const isSilent = channel.leader.isMissingFor(0, channel.peers);
      if (isSilent || latest.leader !== channel.leaderName) this.#settle(latest, null);
      else if (this.#queued.length > 0) this.#queryLeader(latest.leader, []);
      this.#watchLeader();
    });
  }
}

const leaderStateOf = ({ height, log, configAt }: Channel): LeaderState => ({
  height,
  logHeight: log.newest.state.number + 1,
  configNumber: configAt.number,
  info: null,
});

/**
 * Parses an `info` reply. Returns null unless it comes from this channel's confirmed leader. A
 * leader reports itself only after a quorum check.
 */
export function leaderStateIn(
  message: BusMessage,
  { identity, term }: Channel,
): LeaderState | null {
  const info = Object(jsonIn(message)) as Readonly<Record<string, unknown>>;
  const { height, configNumber, state, leader, channelId } = info;
  const logHeight = Number(message.header(headerNames.logHeight));
  const leads = state === 'leader' && leader !== null && Number(info.term) >= term;
  if (!leads || channelId !== identity.channelId) return null;
  if (!isCount(height) || !isCount(logHeight) || !isCount(configNumber)) return null;
  return { height, logHeight, configNumber, info: message.payload };
}
