/**
 * Logs traced requests on every orderer involved.
 *
 * The orderer that receives the request logs "Received ..." and then "Answered ...", with the block
 * and duration or the rejection. The leader notifies the other members, which log "Block [n]
 * contains ..." once they have the block.
 *
 * Without a `traceparent` header, this costs one lookup per request. An unsampled trace is logged
 * at debug level, and the other members are not notified.
 */

import {
  type ErrorCode,
  headerNames,
  parseTraceparent,
  type ServiceRequest,
  type Trace,
  traceFields,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { TraceNotice } from '../frames/index.ts';
import type { Part } from '../order/submissions/reply-writer.ts';
import type { Clock } from '../ports.ts';
import type { Logger } from '../telemetry.ts';

type Notify = (channel: Channel, notice: TraceNotice) => void;

/** How long a member waits for the block that a notice refers to. */
const BLOCK_WAIT_MS = 10_000;
/**
 * Maximum number of awaited blocks across all channels, so that a flood of notices cannot exhaust
 * memory.
 */
const AWAITED_BLOCKS_MAX = 1_000;
/** Maximum number of notices logged per second, so that a flood cannot fill the log. */
const NOTICES_PER_SECOND_MAX = 100;

/** Called with a request's outcome, or with the error code if the whole request was rejected. */
export type ReplyTracer = (outcome: readonly Part[] | ErrorCode) => void;

const untraced = (): void => {};

export class Traces {
  readonly #clock: Clock;
  readonly #logOf: (channel: string) => Logger;
  readonly #notify: Notify;
  #waiting = 0;
  #second = 0;
  #noticesInSecond = 0;

  constructor(clock: Clock, logOf: (channel: string) => Logger, notify: Notify) {
    this.#clock = clock;
    this.#logOf = logOf;
    this.#notify = notify;
  }

  follow(channel: Channel, request: ServiceRequest): ReplyTracer {
    const trace = parseTraceparent(request.header(headerNames.traceparent));
    if (trace === null) return untraced;
    const startedMs = this.#clock.monotonicMs();
    this.#write(channel, trace, {}, 'Received a traced submission');
    return (outcome) => {
      const tookMs = Math.round(this.#clock.monotonicMs() - startedMs);
      const summary = summaryOf(outcome);
      this.#write(channel, trace, { ...summary, tookMs }, describeReply(summary));
      if (!trace.isSampled) return;
      for (const block of summary.blocks) this.#notify(channel, { block, trace });
    };
  }

  /** Handles the leader's notice that a block contains a traced transaction. */
  receive(channel: Channel, { block, trace }: TraceNotice): void {
    if (this.#waiting >= AWAITED_BLOCKS_MAX || this.#isFlooded()) return;
    this.#waiting += 1;
    const rejection = channel.visible.whenVisible(block, BLOCK_WAIT_MS, (isHere) => {
      this.#waiting -= 1;
      const ending = isHere ? '' : ', which this orderer does not have yet';
      const text = `Block [${block}] contains a traced transaction${ending}`;
      this.#write(channel, trace, { block }, text);
    });
    if (rejection !== null) this.#waiting -= 1;
  }

  /** Counts a notice, and returns whether too many have arrived in the current second. */
  #isFlooded(): boolean {
    const second = Math.floor(this.#clock.monotonicMs() / 1_000);
    this.#noticesInSecond = second === this.#second ? this.#noticesInSecond + 1 : 1;
    this.#second = second;
    return this.#noticesInSecond > NOTICES_PER_SECOND_MAX;
  }

  #write(channel: Channel, trace: Trace, fields: Readonly<Record<string, unknown>>, text: string) {
    const level = trace.isSampled ? 'info' : 'debug';
    const logger = this.#logOf(channel.name);
    logger[level]({ term: channel.term, ...traceFields(trace), ...fields }, text);
  }
}

function summaryOf(outcome: Parameters<ReplyTracer>[0]) {
  if (typeof outcome === 'string') return { committed: 0, refused: [outcome], blocks: [] };
  const [blocks, rejected] = [new Set<number>(), new Set<ErrorCode>()];
  let committed = 0;
  for (const { count, result } of outcome) {
    if ('rejected' in result) rejected.add(result.rejected.code);
    else {
      blocks.add(result.location.block);
      committed += count;
    }
  }
  return { committed, refused: [...rejected], blocks: [...blocks] };
}

function describeReply({ committed, blocks, refused }: ReturnType<typeof summaryOf>): string {
  const blockList = blocks.map((block) => `[${block}]`).join(', ');
  const done = `committed ${committed} in block ${blockList}`;
  const not = `rejected with ${refused.join(', ')}`;
  const parts = [...(committed > 0 ? [done] : []), ...(refused.length > 0 ? [not] : [])];
  return `Answered a traced submission: ${parts.join('; ')}`;
}
