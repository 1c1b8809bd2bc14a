/** Coverage marks: situations that must occur at least once in a thousand seeds. */
import type {
  ChannelView,
  DiskTransaction,
  Garbage,
  LifeEvent,
  NodeName,
  Observer,
  SentMessage,
  Submission,
  SubmissionReply,
} from '../oracle/observer.ts';

export const markNames = [
  'leader elected',
  'leader changed',
  'two leaders alive in different terms',
  'conflict truncated',
  'conflict of 100 entries truncated',
  'configuration entry truncated',
  'crash kept unacknowledged writes',
  'crash lost undurable writes',
  'leader crashed with an undurable tail',
  'candidate crashed with its own vote undurable',
  'vote answered after the candidate crashed',
  'pre-vote refused by a lease',
  'pre-vote refused by a member',
  'transfer done',
  'transfer aborted',
  'joint configuration entered',
  'append refused',
  'quorum inactive: leader stepped down',
  'removed leader stepped down',
  'disk error ended a process',
  'damaged record found',
  'data directory became another node',
  'leader exit noticed',
  'rolled back voter refused',
  'garbage delivered',
  'hostile number delivered',
  'paused leader resumed',
  'outcome unknown',
  'id conflict',
  'duplicate answered with its receipt',
  'submission refused without a leader',
  'refusal proved by a majority',
  'refusal without proof ended as unknown',
  'refusal of an orderer that does not lead ended as unknown',
  'id made by an orderer refused',
  'blocks pruned',
  'file of an archive found damaged',
] as const;

export type MarkName = (typeof markNames)[number];
type Entries = DiskTransaction['channels'][number]['entries'];

/** The state of one channel on one node, derived from its writes and status changes. */
interface ChannelState {
  last: number;
  configs: number[];
  role: ChannelView['role'] | null;
  term: number;
  isDown: boolean;
}

export class Coverage implements Partial<Observer> {
  readonly hit = new Map<MarkName, number>();
  readonly #states = new Map<NodeName, Map<string, ChannelState>>();
  readonly #pausedLeaders = new Set<NodeName>();

  mark(name: MarkName): void {
    this.hit.set(name, (this.hit.get(name) ?? 0) + 1);
  }

  #of(node: NodeName): Map<string, ChannelState> {
    let channels = this.#states.get(node);
    if (channels === undefined) {
      channels = new Map();
      this.#states.set(node, channels);
    }
    return channels;
  }

  #at(node: NodeName, channel: string): ChannelState {
    const channels = this.#of(node);
    let state = channels.get(channel);
    if (state === undefined) {
      state = { last: 0, configs: [], role: null, term: 0, isDown: true };
      channels.set(channel, state);
    }
    return state;
  }

  messageSent({ message, to, channel }: SentMessage): void {
    if (message.type === 'appendResponse' && message.reject) this.mark('append refused');
    if (message.type !== 'voteResponse' || message.pre) return;
    const candidate = this.#at(to, channel);
    if (candidate.isDown && candidate.role === 'candidate') {
      this.mark('vote answered after the candidate crashed');
    }
  }

  garbageDelivered(_to: NodeName, _what: string, kind: Garbage): void {
    this.mark(kind === 'hostile' ? 'hostile number delivered' : 'garbage delivered');
  }

  diskIssued(node: NodeName, { channels }: DiskTransaction): void {
    for (const { channel, last, entries } of channels) {
      const state = this.#at(node, channel);
      this.#noteTruncation(state, entries);
      for (const { kind, index } of entries) if (kind === 'config') state.configs.push(index);
      state.last = last;
    }
  }

  #noteTruncation(state: ChannelState, [first]: Entries): void {
    if (first === undefined || first.index > state.last) return;
    this.mark('conflict truncated');
    if (state.last - first.index >= 100) this.mark('conflict of 100 entries truncated');
    const kept = state.configs.filter((index) => index < first.index);
    if (kept.length < state.configs.length) this.mark('configuration entry truncated');
    state.configs = kept;
  }

  diskCrashed(
    node: NodeName,
    survived: readonly DiskTransaction[],
    lost: readonly DiskTransaction[],
  ): void {
    if (survived.length > 0) this.mark('crash kept unacknowledged writes');
    if (lost.length > 0) this.mark('crash lost undurable writes');
    for (const { channels } of lost) {
      for (const { channel, entries } of channels) this.#noteLoss(this.#at(node, channel), entries);
    }
    // The next write reveals where the log ends after the crash.
    for (const state of this.#of(node).values()) state.last = 0;
  }

  #noteLoss({ role }: ChannelState, entries: Entries): void {
    if (role === 'leader' && entries.length > 0) this.mark('leader crashed with an undurable tail');
    if (role === 'candidate') this.mark('candidate crashed with its own vote undurable');
  }

  life(node: NodeName, event: LifeEvent): void {
    switch (event.kind) {
      case 'fatal':
        this.#noteExit(event.code);
        this.#noteDown(node);
        break;
      case 'crashed':
      case 'stopped':
        this.#noteDown(node);
        break;
      case 'channelFailed':
        this.#noteExit(event.code);
        break;
      case 'paused':
        if (this.#leads(node)) this.#pausedLeaders.add(node);
        break;
      case 'resumed':
        if (this.#pausedLeaders.delete(node)) this.mark('paused leader resumed');
        break;
      default:
        break;
    }
  }

  #leads(node: NodeName): boolean {
    return [...this.#of(node).values()].some(({ role, isDown }) => role === 'leader' && !isDown);
  }

  #noteDown(node: NodeName): void {
    for (const state of this.#of(node).values()) state.isDown = true;
    this.#pausedLeaders.delete(node);
  }

  #noteExit(code: string): void {
    const name = marksOfCodes[code];
    if (name !== undefined) this.mark(name);
  }

  channelChanged(
    node: NodeName,
    channel: string,
    now: ChannelView,
    before: ChannelView | null,
  ): void {
    const state = this.#at(node, channel);
    state.isDown = false;
    state.role = now.role;
    state.term = now.term;
    if (now.role !== 'leader' || before?.role === 'leader') return;
    this.mark('leader elected');
    for (const [, channels] of this.#states) {
      const other = channels.get(channel);
      if (other?.role !== 'leader' || other.isDown || other.term === now.term) continue;
      this.mark('two leaders alive in different terms');
    }
  }

  logged(_node: NodeName, _channel: string, _term: number, text: string): void {
    if (blockLogLine.test(text)) return;
    for (const [pattern, name] of marksOfLogLines) if (pattern.test(text)) this.mark(name);
  }

  replied({ id }: Submission, reply: SubmissionReply): void {
    const { status, code, duplicate, cause = null, isOfId } = reply;
    if (isOfId && code !== null && needProof.has(code)) {
      this.mark(isUuid(id) ? 'id made by an orderer refused' : 'refusal proved by a majority');
    }
    if (cause !== null) {
      const isOfLeader = needProof.has(cause);
      if (isOfLeader) this.mark('refusal without proof ended as unknown');
      else this.mark('refusal of an orderer that does not lead ended as unknown');
    }
    if (code === 'OUTCOME_UNKNOWN') this.mark('outcome unknown');
    if (status === 409) this.mark('id conflict');
    if (status === 200 && duplicate) this.mark('duplicate answered with its receipt');
    if (status === 503) this.mark('submission refused without a leader');
  }
}

/** Rejections that only a leader can issue, after a majority has confirmed its leadership. */
const needProof = new Set(['DEADLINE_PASSED', 'TRANSACTION_TOO_LARGE', 'FROZEN', 'OVERLOADED']);

const isUuid = (id: string): boolean => /^[0-9a-f]{8}-[0-9a-f]{4}-7/.test(id);

const marksOfCodes: Readonly<Record<string, MarkName>> = {
  WRITE_FAILED: 'disk error ended a process',
  RECORD_DAMAGED: 'damaged record found',
  DATA_DAMAGED: 'damaged record found',
  DATA_OLDER_THAN_ACKNOWLEDGED: 'rolled back voter refused',
};

/** Matches the most common log lines, which are skipped because none indicates a coverage mark. */
const blockLogLine = /^(?:Writing|Created) block /;

const marksOfLogLines: readonly (readonly [RegExp, MarkName])[] = [
  [/^This data directory is node/, 'data directory became another node'],
  [/^The process of leader \d+ has exited/, 'leader exit noticed'],
  [/^Raft leader changed: \d+ -> [1-9]/, 'leader changed'],
  [/ignored MsgPreVote .*lease is not expired/, 'pre-vote refused by a lease'],
  [/received MsgPreVoteResp rejection/, 'pre-vote refused by a member'],
  [/since quorum is not active/, 'quorum inactive: leader stepped down'],
  [/since it is no longer a voter/, 'removed leader stepped down'],
  [/^Pruning is suspended/, 'file of an archive found damaged'],
  [/handed leadership over/, 'transfer done'],
  [/gave up transferring/, 'transfer aborted'],
  [/switched to configuration .*&&/, 'joint configuration entered'],
];
