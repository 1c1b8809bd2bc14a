/**
 * Handles the settings changes that administrators send to the leader.
 *
 * Administrators sign the new settings together with the hash of the block that introduced the
 * previous settings (`ledger/config/approvals.ts`).
 *
 * Invariants:
 * - A change that is already in the chain returns its receipt, so retries are safe.
 * - A change gets its reply once its block is committed and on the local disk.
 * - A leader that will not learn the outcome of a change returns `OUTCOME_UNKNOWN`. The next leader
 *   knows the outcome.
 * - A field that older releases do not support cannot be set until all members support it, because
 *   an orderer that cannot parse the configuration would stop.
 *
 * A membership change waits for the outgoing voters to sign it (`certify/handovers.ts`), and blocks
 * all other changes meanwhile. Resending the current settings with `force` lets it proceed without
 * the signatures. This override is not recorded in a block, because older releases could not read
 * such a block. It therefore has to be sent again after a leader change.
 */
import {
  type Approval,
  attempt,
  type ChannelConfig,
  type ChannelSettings,
  type ConfigAt,
  changeSettings,
  checkApprovals,
  checkSettingsApprovals,
  configTxId,
  fromHex,
  type Hash,
  LedgerError,
  nextNodes,
  sameSettings,
  settingsSigningBytes,
  toHex,
  votersOf,
} from '@cairn/ledger';
import { type MemberId, majorityOf } from '@cairn/raft';
import type { ErrorCode, Receipt } from '@cairn/transport';
import type { Certification } from '../certify/certification.ts';
import type { Proposer } from '../order/proposer.ts';
import { sentenceOf } from '../order/submissions/reply-writer.ts';
import type { ChannelRecord } from '../state/channel-record.ts';

export interface SettingsChange {
  readonly settings: ChannelSettings;
  /** Sorted by key. */
  readonly approvals: readonly Approval[];
  /** Hex hash of the block that introduced the previous settings. */
  readonly settledBy: string;
  readonly dryRun: boolean;
  /**
   * Accepts the change even if too few of the resulting voters are up. If these settings are
   * already in effect, the resulting membership change stops waiting for the outgoing voters'
   * signatures.
   */
  readonly force: boolean;
}

export interface ChangeRejection {
  readonly code: ErrorCode;
  readonly message?: string | undefined;
}

export type ChangeOutcome = Receipt | 'wouldBeAccepted' | ChangeRejection;

type SettingsBlock = Pick<ConfigAt, 'number' | 'settledBy'>;

type ReplyToChange = (outcome: ChangeOutcome) => void;

export class SettingsChanges {
  readonly #channel;
  readonly #certification: Certification;
  readonly #proposer: Proposer;
  /** The blocks that changed the settings, keyed by the hash that administrators signed. */
  readonly #known = new Map<string, SettingsBlock>();
  /** The configuration that introduced the current settings. */
  #settled: ConfigAt | null = null;
  #awaited: { readonly change: string; readonly reply: ReplyToChange } | null = null;

  constructor(
    channel: Pick<ChannelRecord, 'channelId' | 'crypto' | 'log' | 'configs' | 'link' | 'peers'>,
    certification: Certification,
    proposer: Proposer,
  ) {
    this.#channel = channel;
    this.#certification = certification;
    this.#proposer = proposer;
    for (const config of channel.configs) this.#note(config);
  }

  /** Handles a change. Call this only on a leader that is accepting submissions. */
  receive(change: SettingsChange, reply: ReplyToChange): void {
    const key = this.#keyOf(fromHex(change.settledBy) as Hash, change.settings);
    const known = this.#known.get(key);
    if (known !== undefined) return reply(this.#receiptOf(known, true));
    if (this.#isRepeated(change)) return reply(this.#force(change));
    const validated = this.#validate(change);
    if ('code' in validated) return reply(validated);
    if (change.dryRun) return reply('wouldBeAccepted');
    if (this.#awaited !== null || !this.#proposer.proposeConfig(validated, change.approvals)) {
      return reply({ code: 'CHANGE_IN_PROGRESS' });
    }
    this.#awaited = { change: key, reply };
  }

  /** Returns whether the change resends the current settings to force a stuck membership change. */
  #isRepeated({ settings, settledBy, force }: SettingsChange): boolean {
    const { config, settledBy: present } = this.#channel.log.configAt;
    const isInForce = settledBy === toHex(present) && sameSettings(config, settings);
    return force && isInForce && this.#certification.isMembershipChangeHeld;
  }

  #force({ settings, approvals, dryRun }: SettingsChange): ChangeOutcome {
    const { crypto, channelId, log } = this.#channel;
    const given = { settings, approvals };
    const unapproved = checkSettingsApprovals(crypto, channelId, log.configAt, given);
    if (unapproved !== null) return notApproved(unapproved);
    if (dryRun) return 'wouldBeAccepted';
    this.#certification.handovers.force();
    return this.#receiptOf(this.#settled!, true);
  }

  /** Called when a config block is committed and on the local disk. */
  applied(config: ConfigAt): void {
    const key = this.#note(config);
    if (key === null || this.#awaited?.change !== key) return;
    const { reply } = this.#awaited;
    this.#awaited = null;
    reply(this.#receiptOf(config, false));
  }

  /** Called when this orderer loses leadership or stops. */
  end(): void {
    const awaited = this.#awaited;
    this.#awaited = null;
    const message = 'The leader changed before the change was committed. Try again.';
    awaited?.reply({ code: 'OUTCOME_UNKNOWN', message });
  }

  /**
   * Records a configuration. Returns the key of its change, or null if the settings did not change.
   */
  #note(config: ConfigAt): string | null {
    const before = this.#settled;
    if (before !== null && toHex(before.settledBy) === toHex(config.settledBy)) return null;
    this.#settled = config;
    if (before === null) return null;
    const key = this.#keyOf(before.settledBy, config.config);
    this.#known.set(key, { number: config.number, settledBy: config.settledBy });
    return key;
  }

  #keyOf(settledBy: Hash, settings: ChannelSettings): string {
    const { crypto, channelId } = this.#channel;
    return toHex(crypto.sha256(settingsSigningBytes(crypto, { channelId, settledBy }, settings)));
  }

  #validate(change: SettingsChange): ChannelConfig | ChangeRejection {
    const { settings, approvals, settledBy, force } = change;
    const { crypto, channelId, log, link } = this.#channel;
    const before = log.configAt;
    if (settledBy !== toHex(before.settledBy)) return { code: 'CONFIG_STALE' };
    if (sameSettings(before.config, settings)) return { code: 'NO_CHANGE' };
    // The previous change is still in progress: either its block is not applied yet, or its
    // membership change has not completed.
    if (log.newest.state.config !== before || before.config.outgoing.length > 0) {
      const delay = this.#certification.delay();
      if (delay === null) return { code: 'CHANGE_IN_PROGRESS' };
      const message = `${delay.message} Nothing else can be changed until it completes. If they cannot sign, repeat the last membership change with --force.`;
      return { code: 'CHANGE_IN_PROGRESS', message };
    }
    const next = attempt(() => changeSettings(before.config, settings));
    if (next instanceof LedgerError) {
      return { code: 'MALFORMED_REQUEST', message: sentenceOf(next.message) };
    }
    const tooOld = link.versions.whyTooOld(before.config, next);
    if (tooOld !== null) return { code: 'ORDERER_TOO_OLD', message: tooOld };
    const unapproved = checkApprovals(crypto, channelId, before, { config: next, approvals });
    if (unapproved !== null) return notApproved(unapproved);
    return force ? next : (this.#checkQuorum(next) ?? next);
  }

  /**
   * Returns null if enough voters would be up. New nodes are not counted, because they vote only
   * after catching up.
   */
  #checkQuorum(next: ChannelConfig): ChangeRejection | null {
    const voters = votersOf(nextNodes(next, () => false) ?? next);
    const down = voters.filter(({ id }) => !this.#channel.peers.takesPart(id as MemberId));
    if (voters.length - down.length >= majorityOf(voters.length)) return null;
    const names = down.map(({ name }) => name).join(', ');
    if (this.#channel.peers.isNewlyElected) {
      const message = `The leader has just been elected, and has not heard from ${names} yet.`;
      return { code: 'CHANGE_IN_PROGRESS', message };
    }
    const message = `${voters.length - down.length} of ${voters.length} voters would be up (not ${names}): the channel would stop.`;
    return { code: 'QUORUM_AT_RISK', message };
  }

  #receiptOf({ number, settledBy }: SettingsBlock, duplicate: boolean): Receipt {
    const { log, channelId } = this.#channel;
    const identity = { channel: log.config.channel, channelId: toHex(channelId) };
    const position = { block: number, index: 0, blockHash: toHex(settledBy) };
    return { status: 200, ...identity, id: configTxId(number), ...position, duplicate };
  }
}

const notApproved = ({ message }: LedgerError): ChangeRejection => ({
  code: 'NOT_APPROVED',
  message: sentenceOf(message),
});
