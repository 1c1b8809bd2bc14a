/**
 * Tracks the recoveries that one history has made and another history ignores.
 *
 * A recovery can branch off at any old block, where it is valid under the policy of that time. If it
 * abandons later settings, their administrators must have approved it too. Otherwise, keys that were
 * retired long ago could stop the channel. An unapproved recovery fences nobody, so both histories run.
 *
 * Invariants:
 * - Nothing here stops a copy. Both sides only report the dispute, until an operator ends it.
 * - A copy calls its own recovery unapproved only if its current administrators are the ones who
 *   handed over to the other history's policy. Retired keys cannot discredit it either.
 */
import {
  type Block,
  type ChannelConfig,
  checkRecoveryApprovals,
  findForkPoint,
  orThrow,
  parseConfigBlock,
  toHex,
  votersOf,
} from '@cairn/ledger';
import { comparerOf, forkBoundsOf } from './fork-search.ts';
import type { CheckedMember, HistoryChecks, HistoryRecord } from './history-checks.ts';

/** The other side is checked every second, so this outlasts several lost replies. */
const EXPIRY_MS = 15_000;

interface Objection {
  seenAtMs: number;
  /** The first local block that the objecting member lacks, or null until it has been located. */
  forkedAt: number | null;
  isSearching: boolean;
  readonly recoveries: readonly Block[];
}

const adminsOf = ({ policies: { admins } }: ChannelConfig): string =>
  `${admins?.required} of ${admins?.keys}`;

export class UnapprovedRecoveries {
  readonly #record: HistoryRecord;
  readonly #checks: HistoryChecks;
  /** When each orderer was last seen with a recovery that this copy ignores. */
  readonly #ignoredAtMs = new Map<string, number>();
  /** The members whose administrators have not approved this copy's recoveries. */
  readonly #objections = new Map<string, Objection>();

  constructor(record: HistoryRecord, checks: HistoryChecks) {
    this.#record = record;
    this.#checks = checks;
  }

  /** A member stays listed while it is down, because its history continues when it starts. */
  get ignored(): string[] {
    const { members } = this.#record.log.config;
    return [...this.#ignoredAtMs]
      .filter(([name, atMs]) => this.#isRecent(atMs) || members.some((it) => it.name === name))
      .map(([name]) => name)
      .sort();
  }

  get ignoredBy(): string[] {
    return this.#currentObjections.map(([name]) => name).sort();
  }

  get #currentObjections(): [string, Objection][] {
    return [...this.#objections].filter(([, { seenAtMs }]) => this.#isRecent(seenAtMs));
  }

  #isRecent(atMs: number): boolean {
    return this.#record.clock.monotonicMs() - atMs < EXPIRY_MS;
  }

  /** Returns whether this copy must obey a recovery in a member's history. */
  isApproved({ history }: CheckedMember, recovery: Block): boolean {
    const { log, host } = this.#record;
    if (history.common.number !== log.configAt.number) return this.#approves(log.config, recovery);
    // A copy that replaces an unapproved history replays the old policy before it reaches the new one.
    return !host.givenUpRecoveries.has(toHex(recovery.hash));
  }

  #approves(config: ChannelConfig, recovery: Block): boolean {
    const { crypto, channelId } = this.#record;
    const { approvals, config: recovered } = orThrow(parseConfigBlock(recovery));
    const { previousHash } = recovery.header;
    const target = { channelId, previousHash, orderer: votersOf(recovered)[0]!.name };
    const current = approvals.filter(({ key }) => config.policies.admins?.keys.includes(key));
    return checkRecoveryApprovals(crypto, config, target, current) === null;
  }

  /**
   * Records the result of a check. `ignored` is the member's recovery that this copy ignores, and
   * `own` lists the recoveries that this copy has applied.
   */
  checked(member: CheckedMember, ignored: Block | undefined, own: readonly Block[]): void {
    const { name } = member;
    this.#noteObjection(member, own);
    if (ignored === undefined || this.#objections.has(name)) {
      this.#ignoredAtMs.delete(name);
      return;
    }
    const { clock, host, log } = this.#record;
    if (!this.#ignoredAtMs.has(name)) {
      const text = `${name} has a different history, with a recovery at block [${ignored.header.number}] that the current administrators have not approved. This orderer ignores it. Run "cairn status -c ${log.config.channel}" for the next step`;
      host.logger.error({ code: 'CHANNEL_FORKED' }, text);
    }
    this.#ignoredAtMs.set(name, clock.monotonicMs());
  }

  #noteObjection(member: CheckedMember, own: readonly Block[]): void {
    const { name, history } = member;
    const { log, clock, host } = this.#record;
    const theirs = history.later.at(-1)?.config.config;
    const recoveries = own.filter(({ header }) => header.number > history.common.number);
    const objects =
      theirs !== undefined &&
      recoveries.length > 0 &&
      adminsOf(log.config) === adminsOf(history.common.config) &&
      !recoveries.some((recovery) => this.#approves(theirs, recovery));
    if (!objects) {
      this.#objections.delete(name);
      return;
    }
    if (this.#objections.size === 0) {
      const text = `${name} has a different history, whose administrators have not approved the recovery at block [${recoveries[0]!.header.number}]. Run "cairn status -c ${log.config.channel}" for the next step`;
      host.logger.error({ code: 'CHANNEL_FORKED' }, text);
    }
    const first: Objection = { seenAtMs: 0, forkedAt: null, isSearching: false, recoveries };
    const objection = this.#objections.get(name) ?? first;
    this.#objections.set(name, objection);
    objection.seenAtMs = clock.monotonicMs();
    if (objection.forkedAt !== null || objection.isSearching) return;
    objection.isSearching = true;
    const bounds = forkBoundsOf(this.#checks, member, log.height);
    findForkPoint(bounds, comparerOf(this.#checks, member), ({ low, high }) => {
      objection.isSearching = false;
      if (low === high) objection.forkedAt = high;
    });
  }

  /** Checks the other side again, so that the end of a dispute is noticed promptly. */
  recheck(): void {
    if (this.#ignoredAtMs.size + this.#objections.size === 0) return;
    for (const name of [...this.ignored, ...this.ignoredBy]) this.#checks.check(name);
  }

  /**
   * Gives up this copy's unapproved recoveries. Returns the first block to abandon, or null if no
   * member objects, or the fork has not been located yet.
   */
  giveUp(): number | null {
    const located = this.#currentObjections.flatMap(([, { forkedAt, recoveries }]) =>
      forkedAt === null ? [] : { forkedAt, recoveries },
    );
    for (const { hash } of located.flatMap(({ recoveries }) => recoveries))
      this.#record.host.givenUpRecoveries.add(toHex(hash));
    return located.length === 0 ? null : Math.min(...located.map(({ forkedAt }) => forkedAt));
  }
}
