/**
 * Checks that resource usage is bounded (I-19), even without a quorum.
 *
 * It checks each node's message rate, the size of appends, and a leader's in-flight appends and
 * queue. The limits are the orderer's configured ones. The rate limit is four times the highest
 * rate observed, which was a leader sending hundreds of small blocks to four followers after an
 * outage.
 */
import type { Checker, Model } from './model.ts';
import type { ChannelView, FailureReporter, NodeName, SentMessage } from './observer.ts';

export const MESSAGES_PER_SECOND_MAX = 20_000;
/** These match the orderer's Raft configuration. */
export const INFLIGHT_APPENDS_MAX = 64;
export const APPEND_BYTES_MAX = 512 * 1024;
const CHANGES_PER_CHECK = 8;

export function bounds(model: Model, reporter: FailureReporter): Checker {
  return new Bounds(model, reporter);
}

class Bounds implements Checker {
  readonly #model: Model;
  readonly #reporter: FailureReporter;
  readonly #sent = new Map<NodeName, number>();
  #second = 0;
  #changes = 0;

  constructor(model: Model, reporter: FailureReporter) {
    this.#model = model;
    this.#reporter = reporter;
  }

  messageSent({ from, sentAtMs, channel, message }: SentMessage): void {
    const second = Math.floor(sentAtMs / 1_000);
    if (second !== this.#second) {
      this.#second = second;
      this.#sent.clear();
    }
    const count = (this.#sent.get(from) ?? 0) + 1;
    this.#sent.set(from, count);
    if (count > MESSAGES_PER_SECOND_MAX) {
      const text = `${from} has sent ${count} messages in second ${second}`;
      this.#reporter.fail('I-19', `${text}: at most ${MESSAGES_PER_SECOND_MAX}`);
    }
    if (message.type !== 'append' || message.entries.length < 2) return;
    const bytes = message.entries.reduce((sum, { data }) => sum + data.length, 0);
    if (bytes <= APPEND_BYTES_MAX) return;
    const text = `${from} sends ${bytes} bytes of entries of ${channel} in one append`;
    this.#reporter.fail('I-19', `${text}: at most ${APPEND_BYTES_MAX}, or one entry`);
  }

  channelChanged(node: NodeName, channel: string, { role }: ChannelView): void {
    if (role !== 'leader' || ++this.#changes % CHANGES_PER_CHECK !== 0) return;
    const { cluster } = this.#model;
    const status = cluster.statusOf(node, channel);
    for (const { id, inflight } of status?.progress ?? []) {
      if (inflight <= INFLIGHT_APPENDS_MAX) continue;
      const text = `${node} has ${inflight} appends on their way to member ${id} of ${channel}`;
      this.#reporter.fail('I-19', `${text}: at most ${INFLIGHT_APPENDS_MAX}`);
    }
    const load = cluster.loadOf(node, channel);
    if (load === undefined) return;
    const { queued, queuedMax, queuedBytes, queuedBytesMax } = load;
    if (queued <= queuedMax && queuedBytes <= queuedBytesMax) return;
    const text = `${queued} transactions of ${queuedBytes} bytes wait on ${node} for ${channel}`;
    this.#reporter.fail('I-19', `${text}: at most ${queuedMax}, ${queuedBytesMax} bytes`);
  }
}
