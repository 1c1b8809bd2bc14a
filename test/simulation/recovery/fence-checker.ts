/**
 * Checks that a recovery ends the old history.
 *
 *   I-31  An orderer that has reached a recovery (see `reach.ts`) confirms no block outside that
 *         recovery's history, denies no receipt in it, and takes no part in an election or a
 *         replication on another history.
 */
import type { Message } from '@cairn/raft';
import type {
  ChannelView,
  FailureReporter,
  NodeName,
  Observer,
  SentMessage,
} from '../oracle/observer.ts';
import { type Histories, isInHistory, type Timeline, type TreeBlock } from './histories.ts';
import type { Reach } from './reach.ts';

/** An orderer's definite reply to a client's question about a receipt. */
interface Answer {
  readonly node: NodeName;
  readonly question: string;
  readonly askedAtMs: number;
  /** The block in the receipt. */
  readonly receipt: TreeBlock;
  /** The block in the reply, or null if the orderer replied that there is none. */
  readonly found: TreeBlock | null;
}

export class FenceChecker implements Partial<Observer> {
  readonly #histories: Histories;
  readonly #reach: Reach;
  readonly #reporter: FailureReporter;
  /** The timeline of each candidate's or leader's log, by its name and term. */
  readonly #campaigns = new Map<string, Timeline>();

  constructor(histories: Histories, reach: Reach, reporter: FailureReporter) {
    this.#histories = histories;
    this.#reach = reach;
    this.#reporter = reporter;
  }

  answered({ node, question, askedAtMs, receipt, found }: Answer): void {
    const explains = (timeline: Timeline): boolean =>
      (found === null || isInHistory(found, timeline)) &&
      (found === receipt || !this.#histories.isBinding(receipt, timeline));
    if (this.#reach.permittedFor(node, askedAtMs).some(explains)) return;
    const reply = found === null ? 'a denial' : describe(found);
    const text = `replies to ${question} at ${askedAtMs} ms with ${reply}`;
    this.#fail(node, `${text}, and the receipt is for ${describe(receipt)}`);
  }

  channelChanged(node: NodeName, _channel: string, { role, term }: ChannelView): void {
    if (role !== 'candidate' && role !== 'leader') return;
    const { block } = this.#histories.copyOf(node).entries.at(-1)!;
    this.#campaigns.set(`${node} ${term}`, block.timeline);
  }

  messageSent({ from, to, message }: SentMessage): void {
    const helped = whoIsHelpedBy(message);
    if (helped === null) return;
    const leader = helped === 'sender' ? from : to;
    const timeline = this.#campaigns.get(`${leader} ${message.term}`);
    if (timeline === undefined || this.#reach.permittedFor(from).includes(timeline)) return;
    const text = `sends ${message.type} to ${to} in term ${message.term} of ${timeline.name}`;
    this.#fail(from, text);
  }

  #fail(node: NodeName, text: string): void {
    const reached = new Set(this.#reach.reachedBy(node));
    const names = [...reached].map(({ name }) => name).join(' and ') || 'no recovery';
    this.#reporter.fail('I-31', `${node} has reached ${names}, but ${text}`);
  }
}

const describe = ({ number, timeline }: TreeBlock): string => `block ${number} of ${timeline.name}`;

/** Returns which side of the message it helps to become leader or to commit, if any. */
function whoIsHelpedBy(message: Message): 'sender' | 'receiver' | null {
  switch (message.type) {
    case 'vote':
      return message.pre ? null : 'sender';
    case 'append':
      return 'sender';
    case 'voteResponse':
      return message.granted && !message.pre ? 'receiver' : null;
    case 'appendResponse':
      return message.reject ? null : 'receiver';
    default:
      return null;
  }
}
