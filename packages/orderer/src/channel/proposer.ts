/**
 * Proposes blocks on a leader: transactions cut from its queue, new settings, and the changes of
 * nodes that follow from them.
 *
 * Invariants:
 *   - a block is chained on the newest block in this leader's log, so that several can be in flight;
 *   - while the log holds a config block that is not applied, no other block is proposed (the
 *     fence). So limits and members never come from a configuration that may still be truncated;
 *   - a block has the channel's time (`time.ts`), or the last block's if that is later: times never fall;
 *   - nothing is proposed that the other members would have to refuse: neither a transaction over its limit, nor a
 *     configuration that may not follow, nor one without its approvals.
 */
import {
  type Approval,
  type Block,
  type ChannelConfig,
  type ConfigAt,
  checkApprovals,
  checkSuccession,
  configBlockPart,
  type Node,
  nextNodes,
  votersOf,
} from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { ProposeResult } from '@cairn/raft';
import { nextBlock } from '../blocks/next-block.ts';
import type { Certification } from '../certify/certification.ts';
import { assert } from '../errors.ts';
import type { ChannelRecord } from '../record/record.ts';
import { decideBatch } from '../submissions/batcher.ts';
import { bodyParts } from '../submissions/queue.ts';
import type { Submissions } from '../submissions/submissions.ts';
import { countReason } from '../telemetry.ts';
import type { JoiningNodes } from './joining.ts';
import type { Replica } from './replica.ts';

export interface ProposerNeeds {
  readonly submissions: Submissions;
  readonly replica: Replica;
  readonly joining: JoiningNodes;
  readonly certification: Certification;
}

/** So close to the commit index a node may get its vote: the rest arrives in a turn or two. */
const CAUGHT_UP_ENTRIES = 16;

/** Interval at which a leader checks whether it knows the clocks of the other voters. */
const CLOCK_POLL_MS = 2;

type Accepted = Extract<ProposeResult, { ok: true }>;

export class Proposer {
  readonly #channel: ChannelRecord;
  readonly #needs: ProposerNeeds;
  #timer: Cancellable | null = null;
  /** The newest configuration that was found to need no further change of its nodes. */
  #complete: ConfigAt | null = null;

  constructor(channel: ChannelRecord, needs: ProposerNeeds) {
    this.#channel = channel;
    this.#needs = needs;
  }

  /** Whether there may be something to propose beside the queue. Called at every tick. */
  get isPending(): boolean {
    const { config } = this.#channel.log.newest.state;
    if (config === this.#complete) return this.#needs.joining.isAny;
    if (!this.#isFenced && nextNodes(config.config, () => true) === null) this.#complete = config;
    return true;
  }

  proposeWhatIsDue(): void {
    // Raft refuses proposals during a leadership transfer: building a block would be wasted.
    if (this.#isFenced || this.#channel.raft.isTransferring) return;
    if (this.#proposeNodes()) return;
    while (this.#mayCut() && this.#cut()) {
      // One block after the other, as long as the rules and the pipeline allow.
    }
  }

  /**
   * Whether this leader loses its vote at the end of the present exchange of voters. A voter that
   * keeps its vote must finish the exchange.
   */
  get isLeaving(): boolean {
    const { log, raft } = this.#channel;
    const { config } = log;
    if (config.outgoing.length === 0 || this.#isFenced || raft.isTransferring) return false;
    return !votersOf(config).some(({ id }) => id === raft.id);
  }

  /** Proposes the next change towards the nodes that the members call for; false if there is none. */
  #proposeNodes(): boolean {
    const { log } = this.#channel;
    const { joining, certification } = this.#needs;
    const { config } = log;
    if (log.configAt === this.#complete && !joining.isAny) return false;
    const request = config.outgoing.length > 0 ? null : joining.next();
    if (request !== null) {
      return this.proposeConfig(request.config, [request.approval]);
    }
    const isReady = (node: Node) =>
      this.#hasCaughtUp(node) && certification.handovers.isHeldBy(node.id);
    const next = nextNodes(config, isReady);
    return next !== null && certification.mayPropose(next) && this.proposeConfig(next);
  }

  /** Whether the node lacks only as many entries as are usually on their way to a follower. */
  #hasCaughtUp({ id }: Node): boolean {
    const { raft } = this.#channel;
    const progress = raft.status.progress.find((each) => each.id === id);
    return progress?.active === true && progress.match + CAUGHT_UP_ENTRIES >= raft.commit;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** The fence: a config block stands in the log and is not applied. */
  get #isFenced(): boolean {
    const { newest, base } = this.#channel.log;
    return newest.state.config.number > base.state.config.number;
  }

  #mayCut(): boolean {
    const { log, host } = this.#channel;
    const { submissions } = this.#needs;
    const { queue } = submissions;
    if (queue.count === 0) return false;
    const cutInMs = decideBatch(
      {
        waitingTransactions: queue.count,
        waitingBytes: queue.bytes,
        waitedMs: host.monotonicMs() - (queue.oldestAtMs ?? 0),
        blocksInFlight: log.blocksInTail,
        bytesInFlight: submissions.bytesInFlight,
      },
      log.config.batch,
      host.limits.pipeline,
    );
    if (cutInMs > 0 && Number.isFinite(cutInMs)) this.#wakeIn(cutInMs);
    return cutInMs === 0 && this.#hasTime();
  }

  #hasTime(): boolean {
    if (this.#channel.time.datingMs !== null) return true;
    this.#wakeIn(CLOCK_POLL_MS);
    return false;
  }

  #wakeIn(delayMs: number): void {
    const { host } = this.#channel;
    this.#timer ??= host.after(delayMs, () => {
      this.#timer = null;
      host.markDirty();
    });
  }

  /** False if Raft takes no proposals now; the transactions then go back to the queue. */
  #cut(): boolean {
    const { log, host, counters } = this.#channel;
    const { submissions } = this.#needs;
    const { queue } = submissions;
    const nowMs = host.monotonicMs();
    const waitedMs = nowMs - (queue.oldestAtMs ?? nowMs);
    const taken = queue.takeFor(log.config.batch);
    const runs = submissions.stillDue(taken, nowMs);
    if (runs.length === 0) return true;
    const block = this.#buildBlock(bodyParts(runs));
    const accepted = this.#propose(block);
    if (accepted === null) {
      queue.putBack(runs);
      return false;
    }
    const { index, term } = accepted;
    submissions.proposed({ index, term, block, runs });
    counters.proposalsData += 1;
    host.observer.blockCut(block.body.count, block.bytes.length, waitedMs / 1000);
    return true;
  }

  /** Proposes a configuration that may follow the one in force; false if Raft does not take it now. */
  proposeConfig(config: ChannelConfig, approvals: readonly Approval[] = []): boolean {
    const { channelId, crypto, host, log, counters } = this.#channel;
    assert(!this.#isFenced, 'one configuration at a time');
    const refusal =
      checkSuccession(log.config, config) ??
      checkApprovals(crypto, channelId, log.configAt, { config, approvals });
    assert(refusal === null, `a configuration follows the one in force: ${refusal?.message}`);
    if (!this.#hasTime()) return false;
    const block = this.#buildBlock((number) => configBlockPart(number, config, approvals));
    if (this.#propose(block) === null) return false;
    counters.proposalsConfig += 1;
    host.markDirty();
    return true;
  }

  #buildBlock(content: Parameters<typeof nextBlock>[2]): Block {
    const { crypto, host, raft, log, time } = this.#channel;
    const { state } = log.newest;
    const { term, id: proposer } = raft;
    const wallMs = time.datingMs ?? 0;
    return nextBlock({ crypto, signer: host.signer, term, proposer, wallMs }, state, content);
  }

  /** Null, without any effect, if Raft refuses: for instance because a configuration is pending. */
  #propose(block: Block): Accepted | null {
    const { host, raft, log, counters } = this.#channel;
    const { kind, number } = block.header;
    const inFlight = log.blocksInTail;
    const result = kind === 'config' ? raft.proposeConfig(block.bytes) : raft.propose(block.bytes);
    if (!result.ok) {
      countReason(counters.proposalsFailed, result.reason);
      return null;
    }
    const { index, term } = result;
    this.#needs.replica.append(log.entryAfter(log.newest, { index, term, kind }, block));
    const text = `Created block [${number}], there are ${inFlight} blocks in flight`;
    host.logger.info({ term: raft.term }, text);
    return result;
  }
}
