/**
 * Checks each reply to a submission at the moment it arrives.
 *
 *   I-16  A receipt gives the correct hash and position of the id in a committed block, and no id
 *         is committed twice.
 *   I-24  A rejection that names an id is final. The id may commit later only through an attempt
 *         that was still open at the time, or that started afterward.
 *
 * An attempt that got 504 or no reply may commit until a later attempt is rejected. A rejection
 * without an id, or with a `cause`, ends only its own attempt. A leader that exits during the event
 * in which it commits notifies only its clients, so entries that a majority held at that time count
 * as committed. `clients/guarantees.ts` checks the replies again at the end of the run.
 */
import type { ChannelModel } from './channel-model.ts';
import { describeEntry, type LogEntry } from './log-tree.ts';
import type { Checker, Model } from './model.ts';
import type {
  FailureReporter,
  LifeEvent,
  NodeName,
  Submission,
  SubmissionReply,
} from './observer.ts';
import type { Replica } from './replica.ts';

const UNKNOWN = 504;
const CONFLICT = 409;

interface Attempt {
  readonly key: string;
  readonly begunAt: number;
  /** When the attempt ended with an unknown outcome, or null if it is still pending. */
  endedAt: number | null;
}

/** The submission history of one id. */
interface IdHistory {
  /** The attempts that may still commit. */
  open: Attempt[];
  wasTried: boolean;
  lastRejection: string;
  /** The log index at which the id was committed, or 0. */
  index: number;
}

export function replies(model: Model, reporter: FailureReporter): Checker {
  return new Replies(model, reporter);
}

class Replies implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;
  /** Keyed by channel and then by id, which is faster than hashing a combined key each time. */
  readonly #known = new Map<string, Map<string, IdHistory>>();
  #moments = 0;
  /** For each channel, the latest entry that a leader may have committed as it exited. */
  readonly #unreportedCommits = new Map<string, LogEntry>();

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  #of(channel: string, id: string): IdHistory {
    let ids = this.#known.get(channel);
    if (ids === undefined) {
      ids = new Map();
      this.#known.set(channel, ids);
    }
    let known = ids.get(id);
    if (known === undefined) {
      known = { open: [], wasTried: false, lastRejection: '', index: 0 };
      ids.set(id, known);
    }
    return known;
  }

  submitted(submission: Submission): void {
    const known = this.#of(submission.channel, submission.id);
    known.wasTried = true;
    known.open.push({ key: keyOf(submission), begunAt: ++this.#moments, endedAt: null });
  }

  replied(submission: Submission, reply: SubmissionReply): void {
    const { status, code, place, cause = null, isOfId = true } = reply;
    if (place !== null) return this.#checkReceipt(submission, place);
    if (status === CONFLICT) return;
    const known = this.#of(submission.channel, submission.id);
    const own = known.open.find(({ key }) => key === keyOf(submission));
    if (own === undefined) return;
    const isUnknown = status === UNKNOWN && code !== 'DEADLINE_PASSED';
    if (isUnknown && cause === null) {
      own.endedAt = ++this.#moments;
      return;
    }
    const isFinalRejection = isOfId && !isUnknown;
    known.open = known.open.filter(
      (each) =>
        each !== own && !(isFinalRejection && each.endedAt !== null && each.endedAt < own.begunAt),
    );
    known.lastRejection = `${status} ${cause ?? code ?? ''}`;
  }

  life(node: NodeName, event: LifeEvent): void {
    if (event.kind !== 'crashed' && event.kind !== 'fatal' && event.kind !== 'stopped') return;
    for (const channel of this.#model.channels.values()) {
      const entry = lastReplicatedEntry(channel, channel.replica(node));
      if (entry !== undefined) this.#unreportedCommits.set(channel.name, entry);
    }
  }

  #blockAt(channel: ChannelModel, number: number): LogEntry | undefined {
    const committed = channel.committedBlocks[number];
    if (committed !== undefined) return committed;
    const unreported: LogEntry[] = [];
    let entry = this.#unreportedCommits.get(channel.name) ?? null;
    for (; entry !== null && entry.index > channel.commit; entry = entry.parent) {
      if (entry.block !== null) unreported.unshift(entry);
    }
    if (entry === null || channel.committed[entry.index] !== entry) return undefined;
    return unreported[number - channel.committedBlocks.length];
  }

  #checkReceipt(
    { channel: name, id }: Submission,
    place: NonNullable<SubmissionReply['place']>,
  ): void {
    const { cluster } = this.#model;
    const entry = this.#blockAt(this.#model.channel(name), place.block);
    const isTrue =
      entry !== undefined &&
      cluster.hashOf(entry.block!) === place.blockHash &&
      cluster.idsIn(entry.block!)[place.index] === id;
    if (isTrue) return;
    const text = `${id} of ${name} was acknowledged at ${place.block}/${place.index}`;
    if (entry === undefined) {
      this.#reporter.fail('I-16', `${text}, and that block is not committed`);
    } else if (cluster.hashOf(entry.block!) !== place.blockHash) {
      this.#reporter.fail(
        'I-16',
        `${text} in ${place.blockHash}, and that is not ${describeEntry(entry)}`,
      );
    } else if (cluster.idsIn(entry.block!)[place.index] !== id) {
      const other = cluster.idsIn(entry.block!)[place.index];
      this.#reporter.fail('I-16', `${text}, where ${other ?? 'nothing'} stands`);
    }
  }

  committed: NonNullable<Checker['committed']> = ({ name }, { kind, block, index }) => {
    if (kind !== 'data') return;
    for (const id of this.#model.cluster.idsIn(block!)) {
      const known = this.#of(name, id);
      const { index: before, wasTried, open, lastRejection } = known;
      known.index = index;
      if (before !== 0) {
        const text = `${id} of ${name} is committed at log indexes ${before} and ${index}`;
        this.#reporter.fail('I-16', text);
      }
      if (!wasTried || open.length > 0) continue;
      const text = `${id} of ${name} is committed at log index ${index}`;
      const rejected = `every attempt that could commit it was refused before, last with ${lastRejection}`;
      this.#reporter.fail('I-24', `${text}, and ${rejected}`);
    }
  };
}

const keyOf = ({ client, attempt, request = 0 }: Submission): string =>
  `${client}/${request}/${attempt}`;

/**
 * Returns the latest entry that this node created as leader and that a quorum has stored, but that
 * has not been reported as committed.
 */
function lastReplicatedEntry(
  channel: ChannelModel,
  { node, durable }: Replica,
): LogEntry | undefined {
  const holds = (entry: LogEntry) => (id: number) =>
    channel.replicaOfNode(id)?.holds(entry) === true;
  return durable.entries.findLast(
    (entry) =>
      entry.index > channel.commit &&
      channel.leaders.get(entry.term)?.node === node &&
      channel
        .configsBetween(entry.parent!, durable.hard.commit)
        .some((config) => channel.isQuorum(config, holds(entry))),
  );
}
