/**
 * Linearizable reads of a channel's height. They are needed for the answers that would contradict a
 * receipt if this orderer were behind: that a transaction or block does not exist, which block is
 * the latest, and how long the chain is.
 *
 * Only the leader can answer, and it must first pass a quorum check (`state/quorum-checks.ts`)
 * that was started after the query arrived. Every other orderer asks the leader through its `info`
 * endpoint. Queries that arrive while a request is in flight share the next request, because the
 * pending reply may already be too old for them.
 *
 * Invariant: an answer covers every block whose receipt was issued before the query. The answer is
 * `null` if there is no leader or no quorum confirms it.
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
import { answerOrFetch } from './block-reads.ts';
import type { ChannelServices, LeaderAnswer, OnLeaderAnswer } from './context.ts';
import { respondRefusal, TOO_MANY } from './replies.ts';

/** Shorter than the client library's per-attempt timeout, after which it tries another orderer. */
const LEADER_TIMEOUT_MS = 500;
/** Maximum number of queries waiting for the leader, shared equally between users. */
export const LINEARIZABLE_READS_MAX = 4_000;

export class LinearizableReads {
  readonly #context: ChannelServices;
  readonly #shares = new SoftQuota(LINEARIZABLE_READS_MAX);
  #waiting: OnLeaderAnswer[] = [];
  /** The leader to which a request is in flight. */
  #asked: string | null = null;

  constructor(context: ChannelServices) {
    this.#context = context;
  }

  /**
   * Calls `done` in the user's time slice, or rejects the request if too many queries are waiting.
   */
  ask(request: ServiceRequest, user: string, done: OnLeaderAnswer): void {
    const { channel, slices } = this.#context;
    if (!this.#shares.take(user)) {
      const code = this.#shares.refusalFor(user);
      return respondRefusal(request, channel.identity, code, { message: TOO_MANY });
    }
    request.release();
    const onAnswer: OnLeaderAnswer = (answer) => {
      this.#shares.giveBack(user);
      slices.resume(user, () => answerOrFetch(this.#context, request, null, () => done(answer)));
    };
    this.#dispatch([onAnswer]);
  }

  #dispatch(callbacks: readonly OnLeaderAnswer[]): void {
    const { channel } = this.#context;
    const { isLeader, leaderName } = channel;
    const tell = (answer: LeaderAnswer | null): void => {
      for (const onAnswer of callbacks) onAnswer(answer);
    };
    if (isLeader)
      channel.checkQuorum((isConfirmed) => (isConfirmed ? this.#answerHere(tell) : tell(null)));
    else if (leaderName === null) tell(null);
    else {
      this.#waiting.push(...callbacks);
      // Ask a new leader immediately, even if a request to the previous leader is still pending.
      if (this.#asked !== leaderName) this.#askLeader(leaderName);
    }
  }

  /**
   * Answers once this leader has applied everything that was committed at the time of the quorum
   * check.
   */
  #answerHere(tell: OnLeaderAnswer): void {
    const { channel } = this.#context;
    const { committedHeight } = channel.quorum;
    if (channel.height >= committedHeight) return tell(answerOf(channel));
    const done = (isVisible: boolean) => tell(isVisible ? answerOf(channel) : null);
    const refusal = channel.visible.whenVisible(committedHeight - 1, LEADER_TIMEOUT_MS, done);
    if (refusal !== null) tell(null);
  }

  #askLeader(leader: string): void {
    const { bus, channel, ordererName, subjects } = this.#context;
    const asking = this.#waiting;
    this.#waiting = [];
    this.#asked = leader;
    const subject = subjectsOf(subjects.prefix, ordererName).infoFrom(channel.name, leader);
    const options = { timeoutMs: LEADER_TIMEOUT_MS };
    bus.request(subject, new Uint8Array(0), options, (outcome) => {
      const answer = outcome.kind === 'reply' ? answerIn(outcome.message, channel) : null;
      const isReplaced = answer === null && ![null, leader].includes(channel.leaderName);
      if (this.#asked === leader) this.#asked = null;
      const next = this.#asked === null ? this.#waiting.splice(0) : [];
      if (isReplaced) next.push(...asking);
      if (next.length > 0) this.#dispatch(next);
      if (!isReplaced) for (const onAnswer of asking) onAnswer(answer);
    });
    bus.flush();
  }
}

const answerOf = ({ height, log, configAt }: Channel): LeaderAnswer => ({
  height,
  logHeight: log.newest.state.number + 1,
  configNumber: configAt.number,
  info: null,
});

/**
 * Parses an `info` reply. Returns null unless it comes from this channel's confirmed leader. A
 * leader reports itself only after a quorum check.
 */
function answerIn(message: BusMessage, { identity, term }: Channel): LeaderAnswer | null {
  const info = Object(jsonIn(message)) as Readonly<Record<string, unknown>>;
  const { height, configNumber, state, leader, channelId } = info;
  const logHeight = Number(message.header(headerNames.logHeight));
  const leads = state === 'leader' && leader !== null && Number(info.term) >= term;
  if (!leads || channelId !== identity.channelId) return null;
  if (!isCount(height) || !isCount(logHeight) || !isCount(configNumber)) return null;
  return { height, logHeight, configNumber, info: message.payload };
}
