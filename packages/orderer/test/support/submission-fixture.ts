/** Runs the leader's submission code in isolation, with a fake host that the test controls. */
import {
  type Block,
  buildBlock,
  defaultBatch,
  encodeBodyTransaction,
  type Hash,
  idsOf,
  type Policies,
  parseBlockNumber,
  parseTxId,
  ZERO_HASH,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Index, Term } from '@cairn/raft';
import { AuthorSignatures, inlineSignatures } from '../../src/blocks/author-signatures.ts';
import { leafMarkIn } from '../../src/blocks/leaf-mark.ts';
import { type LookupResult, locationIn } from '../../src/blocks/transaction-lookup.ts';
import { bodyParts, type Run } from '../../src/order/submissions/queue.ts';
import { linesOf, type Part } from '../../src/order/submissions/reply-writer.ts';
import { SubmitRequest, type SubmittedFrame } from '../../src/order/submissions/request.ts';
import { type SubmissionRejection, Submissions } from '../../src/order/submissions/submissions.ts';
import type { ChannelRecord } from '../../src/state/channel-record.ts';
import type { QueueLimits } from '../../src/state/orderer-services.ts';
import { QuorumChecks } from '../../src/state/quorum-checks.ts';
import { newChannelCounters, silentChannelObserver } from '../../src/telemetry.ts';

export interface Submitted {
  readonly request: SubmitRequest;
  /** One reply per line, or null until the request has finished. */
  lines: unknown[] | null;
  replies: number;
}

const signerOfBlocks = nodeCrypto.createSigner(new Uint8Array(32).fill(9));

export function encoded(id: string, payload: string): Uint8Array {
  return encodeBodyTransaction({ id: parseTxId(id), payload: Buffer.from(payload) });
}

/** Builds a batch from encoded transactions. */
export function frameOf(transactions: readonly Uint8Array[]): SubmittedFrame {
  const bounds = new Uint32Array(transactions.length + 1);
  for (const [at, { length }] of transactions.entries()) bounds[at + 1] = bounds[at]! + length;
  return { bytes: Uint8Array.from(Buffer.concat(transactions)), bounds };
}

export function idsIn(runs: readonly Run[]): string[] {
  return runs.flatMap(({ request, from, to }) =>
    Array.from({ length: to - from }, (_, at) => request.idOf(from + at)),
  );
}

const identity = { channel: 'mychannel', channelId: 'ab'.repeat(32) };

export class SubmissionFixture {
  readonly found = new Map<string, LookupResult>();
  readonly submissions: Submissions;
  bytesMax = 256 * 1024;
  maxTransactions = defaultBatch.maxTransactions;
  preferredBytes = defaultBatch.preferredBytes;
  isFrozen = false;
  policies: Policies = {};
  isOutOfSpace = false;
  /** Whether a majority confirms this leader immediately. */
  isConfirmed = true;
  readonly quorumChecks = new QuorumChecks({
    startQuorumCheck: () => 1,
    isConfirmed: () => this.isConfirmed,
  });

  constructor(limits: QueueLimits = { transactionsMax: 100, bytesMax: 1024 * 1024 }) {
    const fixture = this;
    const channel = {
      crypto: nodeCrypto,
      counters: newChannelCounters(),
      idSeed: 7,
      authors: new AuthorSignatures(nodeCrypto, ZERO_HASH, inlineSignatures(nodeCrypto).verify),
      leader: { name: 'orderer2' },
      transactions: {
        findAt: (bytes: Uint8Array, start: number, length: number) =>
          this.found.get(Buffer.from(bytes).toString('latin1', start, start + length)) ?? null,
      },
      log: {
        get config() {
          const { bytesMax: maxTransactionBytes, maxTransactions, preferredBytes } = fixture;
          const batch = { ...defaultBatch, maxTransactionBytes, maxTransactions, preferredBytes };
          return { frozen: fixture.isFrozen, policies: fixture.policies, batch };
        },
      },
      quorumChecks: this.quorumChecks,
      host: { limits: { queue: limits }, observer: silentChannelObserver },
      clock: { monotonicMs: () => 0 },
    };
    const quorum = {
      get isOutOfSpace() {
        return fixture.isOutOfSpace;
      },
    };
    this.submissions = new Submissions(channel as unknown as ChannelRecord, quorum, (error) => {
      throw error;
    });
  }

  submit(
    transactions: readonly [id: string, payload: string][],
    deadlineAtMs = 1_000,
    nowMs = 0,
  ): Submitted {
    const frame = frameOf(transactions.map(([id, payload]) => encoded(id, payload)));
    return this.submitFrame(frame, deadlineAtMs, nowMs);
  }

  submitFrame(frame: SubmittedFrame, deadlineAtMs = 1_000, nowMs = 0): Submitted {
    const submitted = this.#requestOf(frame, deadlineAtMs, nowMs);
    this.submissions.admit(submitted.request);
    this.quorumChecks.advance();
    return submitted;
  }

  rejectRequest(frame: SubmittedFrame, code: SubmissionRejection): Submitted {
    const submitted = this.#requestOf(frame, 1_000, 0);
    this.submissions.outcomes.rejectRequest(submitted.request, code);
    return submitted;
  }

  #requestOf(frame: SubmittedFrame, deadlineAtMs: number, nowMs: number): Submitted {
    const reply = (parts: readonly Part[]) => {
      submitted.replies += 1;
      const texts = linesOf(identity, parts).split('\n');
      submitted.lines = texts.map((line) => JSON.parse(line));
    };
    const request = new SubmitRequest(frame, nowMs, deadlineAtMs, reply);
    const submitted: Submitted = { request, lines: null, replies: 0 };
    return submitted;
  }

  /** Proposes all queued transactions in one block, and returns it. */
  propose(index: number, term: number, number = index): Block {
    const { submissions } = this;
    const runs = submissions.queue.take(submissions.queue.count);
    const block = this.block(runs, number);
    submissions.proposed({
      index: index as Index,
      term: term as Term,
      block,
      runs,
    });
    for (const id of idsOf(block.body)) this.foundInTail(id, index, term);
    return block;
  }

  foundInTail(id: string, index: number, term: number): void {
    this.found.set(id, { kind: 'tail', at: { index: index as Index, term: term as Term } });
  }

  foundCommitted(id: string, block: Block): void {
    const index = idsOf(block.body).indexOf(parseTxId(id));
    const leafMark = leafMarkIn(nodeCrypto, block, index);
    this.found.set(id, { kind: 'committed', leafMark, ...locationIn(block, index) });
  }

  commit(index: number, term: number, block: Block | null, nowMs = 10): void {
    this.submissions.committed(index as Index, term as Term, block, nowMs);
  }

  block(runs: readonly Run[], number: number): Block {
    return blockOf(bodyParts(runs), number);
  }
}

export function blockOf(
  parts: readonly Uint8Array[],
  number: number,
  kind: 'data' | 'config' = 'data',
): Block {
  return buildBlock({
    crypto: nodeCrypto,
    signer: signerOfBlocks,
    header: {
      kind,
      channelId: ZERO_HASH as Hash,
      number: parseBlockNumber(number),
      previousHash: ZERO_HASH,
      timestampMs: 1,
      term: 1,
      proposer: 1,
      configNumber: parseBlockNumber(0),
    },
    parts: [...parts],
  });
}
