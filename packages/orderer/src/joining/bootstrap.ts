/**
 * Creates and deletes channels in this data directory. Both are triggered by an administrator's
 * command, never by the orderer's configuration or by another member.
 *
 * Creation has two phases. The first stores the genesis block on every member, which leaves the
 * channel *prepared* but inactive. The second starts the channel. No member starts until all are
 * prepared, so if any member has started, a member without the channel must have lost its data.
 * Such a member must not start from the genesis block again, because it has forgotten its votes and
 * acknowledgements.
 *
 * - An orderer never creates a genesis block. It starts a channel that is not prepared on its disk
 *   only when the leader invites it (`joining/invitations.ts`), and then as a non-voting node whose
 *   data directory is in no configuration. `invited-channels.ts` decides which invitations to
 *   accept.
 * - The steps for one channel run sequentially. Each is idempotent and gets its reply once it is
 *   durable.
 * - An orderer that leaves a channel forgets its votes and acknowledgements there. If it is invited
 *   again, its copy of the channel gets a new identifier (the directory number, see `store.ts`),
 *   and the orderer cannot vote until a configuration lists that number.
 */
import {
  type Approval,
  checkApprovals,
  decodeBlock,
  decodeGenesis,
  equalBytes,
  fromHex,
  type Genesis,
  LedgerError,
  type Member,
  orThrow,
  toBase64,
  toHex,
} from '@cairn/ledger';
import type { CatalogEntry, ChannelStore, ChannelToCreate, ChannelUpdate } from '@cairn/store';
import type { ErrorCode, JoinReply } from '@cairn/transport';
import { damageIn, unlessDamaged } from '../blocks/damage.ts';
import { orNull } from '../errors.ts';
import type { FetchResult } from '../fetch-result.ts';
import { mismatchedKeyIn } from '../membership/own-membership.ts';
import { sentenceOf } from '../order/submissions/reply-writer.ts';
import { type Identity, ownNodeIn } from '../state/channel-record.ts';
import { InvitedChannels, type InvitedChannelsDependencies } from './invited-channels.ts';

export interface ChannelBootstrapDependencies extends InvitedChannelsDependencies {
  /**
   * When this orderer lost data, or null if it never did. Channels created before this time might
   * have existed here, so they must not be bootstrapped again.
   */
  readonly dataLostMs: number | null;
  /** Returns the code of the problem that keeps a channel from running here, if there is one. */
  readonly problemOf: (channel: string) => string | undefined;
  /** Creates the channel on disk and opens it. Calls `done` once the channel is running. */
  readonly begin: (genesis: Genesis, done: () => void) => void;
  /** Opens a stored channel, or records that it is damaged. */
  readonly open: (channelId: Uint8Array) => void;
  /** Stops the channel on this orderer. Calls `done` once all reads and writes have finished. */
  readonly end: (channel: string, done: () => void) => void;
}

export interface StepRejection {
  readonly code: ErrorCode;
  readonly message: string;
}

export interface EndedLedger {
  /** The channel id in hex. */
  readonly channelId: string;
  /**
   * The administrators' approvals of the removal, sorted by key. Each approval is a signature over
   * this orderer's current settings with `removed` set.
   */
  readonly approvals: readonly Approval[];
}

export type StepOutcome = JoinReply | StepRejection;

const ignore = (): void => {};

export class ChannelBootstrap {
  /** Outlives a replaced copy. See `ChannelHost`. */
  readonly givenUpRecoveries = new Set<string>();
  readonly #deps: ChannelBootstrapDependencies;
  /** Maps each channel with a step in progress to the steps queued behind it. */
  readonly #busy = new Map<string, (() => void)[]>();
  readonly #invited: InvitedChannels;
  /** The copies that are closed, but whose withdrawal is not durable yet. */
  readonly #withdrawing = new Set<CatalogEntry>();

  constructor(deps: ChannelBootstrapDependencies) {
    this.#deps = deps;
    this.#invited = new InvitedChannels(deps);
  }

  get preparedNames(): string[] {
    return [...this.#deps.store.prepared().keys()];
  }

  #statusOf(channel: string): JoinReply {
    const { store, identity } = this.#deps;
    const open = this.#deps.channel(channel);
    const { ordererName: orderer, publicKey: key, directory } = identity;
    const left = store.left().filter(({ name }) => name === channel);
    const known = {
      status: 200 as const,
      orderer,
      key,
      directory,
      channel,
      channels: store.channels().length + store.prepared().size,
      removed: open?.membership.isChannelRemoved === true,
      storedHeight: store.storedHeight(channel),
      left: left.map(({ channelId }) => toHex(channelId)),
      ...(left.length > 0 && store.isRemoved(left.at(-1)!.channelId) && { wasRemoved: true }),
      ...(this.#deps.hasOperators && { hasOperators: true }),
      ...(store.isReplacingFork(channel) && { fork: 'saving' as const }),
    };
    const active = store.channels().find(({ name }) => name === channel);
    if (active !== undefined) {
      const genesis = unlessDamaged(() => store.channel(active.channelId).block(0));
      const height = open?.height ?? null;
      const copy = {
        height,
        ...(store.isWithdrawn(active) && { withdrawn: true }),
        ...(this.#hasForked(active) && { fork: 'stopped' as const }),
        ...(open?.fence.unapproved.ignoredBy.length && { unapproved: true }),
      };
      return { ...known, state: 'active', ...copy, ...identityOf(active.channelId, genesis) };
    }
    const prepared = store.prepared().get(channel);
    if (prepared === undefined) {
      return { ...known, state: 'none', height: null, channelId: null, genesis: null };
    }
    const { channelId, genesis } = prepared;
    return { ...known, state: 'prepared', height: null, ...identityOf(channelId, genesis) };
  }

  /** A copy that is too damaged to open cannot catch up with a recovery either. */
  #hasForked(held: CatalogEntry): boolean {
    const { store, channel, problemOf } = this.#deps;
    if (store.isWithdrawn(held) || !store.isForked(held)) return false;
    return channel(held.name) === undefined || problemOf(held.name) === 'CHANNEL_FORKED';
  }

  /** Reports the channel's state once no step is in progress for it. */
  report(channel: string, done: (outcome: StepOutcome) => void): void {
    this.step(channel, done, (end) => end(this.#statusOf(channel)));
  }

  /**
   * Phase 1: stores the genesis block. `instead` is the id of the prepared channel to replace, or
   * null if there is none. This compare-and-swap ensures that when two administrators create a
   * channel with the same name concurrently, one of them is rejected.
   */
  prepare(bytes: Uint8Array, instead: string | null, done: (outcome: StepOutcome) => void): void {
    const { crypto, identity, store, dataLostMs } = this.#deps;
    const genesis = decodeGenesis(crypto, bytes);
    if (genesis instanceof LedgerError) {
      return done({ code: 'MALFORMED_REQUEST', message: sentenceOf(genesis.message) });
    }
    const stranger = whyNotInGenesis(identity, genesis);
    if (stranger !== null) return done({ code: 'NOT_ALLOWED', message: stranger });
    const { channel: name, createdMs } = genesis.config;
    if (dataLostMs !== null && createdMs <= dataLostMs) {
      const message = `${identity.ordererName} has lost its data of channel ${name}: a damaged file was set aside in its data directory. The channel cannot be created there again. A member that has the blocks will restore them.`;
      return done({ code: 'NOT_ALLOWED', message });
    }
    this.step(name, done, (end) => {
      const status = this.#statusOf(name);
      const [unreadable] = store.unreadable;
      if (status.channelId === toHex(genesis.block.hash)) end(status);
      else if (unreadable !== undefined) end({ code: 'DATA_DAMAGED', message: unreadable.message });
      else if (store.hasLeft(genesis.block.hash)) end(leftChannelRejection(status));
      else if (status.state === 'active' || status.channelId !== instead)
        end(channelExistsRejection(status));
      else store.prepareChannel(channelToCreateOf(genesis), () => end(this.#statusOf(name)));
    });
  }

  /**
   * Phase 2: starts the channel if it was prepared. The `state` in the reply shows whether it
   * started.
   */
  begin(name: string, channelId: string, done: (outcome: StepOutcome) => void): void {
    this.step(name, done, (end) => {
      const prepared = this.#deps.store.prepared().get(name);
      const respond = (): void => end(this.#statusOf(name));
      if (prepared === undefined || !equalBytes(prepared.channelId, fromHex(channelId))) respond();
      else this.#deps.begin(this.#genesisOf(prepared), respond);
    });
  }

  /** Deletes the local copy of a channel, unless the channel still needs this orderer's blocks. */
  leave(name: string, ended: EndedLedger | null, done: (outcome: StepOutcome) => void): void {
    const { store, consent, end: stop } = this.#deps;
    this.step(name, done, (end) => {
      const prepared = store.prepared().get(name);
      // A channel that is only prepared has cast no vote here, so no member depends on it.
      if (prepared !== undefined && toHex(prepared.channelId) === ended?.channelId) {
        consent.revoke(name, ended.channelId);
        return store.discardPrepared(name, () => end(this.#statusOf(name)));
      }
      const held = store.channels().find((catalogEntry) => catalogEntry.name === name);
      if (held === undefined) return end(this.#statusOf(name));
      const message = whyNeeded(this.#deps, held, ended);
      if (message !== null) return end({ code: 'STILL_A_MEMBER', message });
      // `ended` is only a claim, which an owner also makes to delete a copy of a running channel.
      const isRemoved = this.#deps.channel(name)?.membership.isChannelRemoved === true;
      const respond = (): void => end(this.#statusOf(name));
      stop(name, () => store.leaveChannel(held.channelId, respond, { isRemoved }));
    });
  }

  /**
   * Rebuilds the Raft state of a channel that could not be opened, and calls `done` if the channel
   * then has a new identity. This needs no other member, and deletes nothing.
   */
  rebuild(catalogEntry: CatalogEntry, done: () => void): void {
    const { store, crypto, end, open } = this.#deps;
    const { name, channelId } = catalogEntry;
    // A lower commit index would let a leader overwrite the blocks of a fork.
    if (store.isForked(catalogEntry)) return;
    this.step<void>(name, ignore, (finish) => {
      const reopen = (): void => {
        open(channelId);
        done();
        finish();
      };
      if (!store.rebuildState(channelId, crypto, () => end(name, reopen))) finish();
    });
  }

  /**
   * Rejoins the channel as a new node because the local data is unusable. A stale copy keeps its
   * blocks. A damaged copy is fetched again, once the leader has shown that it can send old blocks.
   * That proves nothing about the other blocks, so the store keeps each one until it is replaced.
   */
  renew(name: string, leader: string): void {
    const { store, problemOf } = this.#deps;
    this.step<void>(name, ignore, (finish) => {
      const held = store.channels().find((catalogEntry) => catalogEntry.name === name);
      // No other member has the blocks of a fork, so only an operator may replace them.
      if (held === undefined || store.isForked(held)) return finish();
      const { channelId } = held;
      if (problemOf(name) === 'DATA_OLDER_THAN_ACKNOWLEDGED') {
        return this.renumber(name, channelId, null, () => finish());
      }
      this.#deps.fetch(leader, name, `${PRUNING_PROBE_BLOCK}`, (reply) => {
        if (this.#canServeAllBlocks(reply)) this.#replaceCopy(held, leader, finish);
        else finish();
      });
    });
  }

  /** Stops a copy that continues an unapproved recovery, as a fork. Any other copy is left alone. */
  stopUnapproved(name: string, channelId: string, done: (outcome: StepOutcome) => void): void {
    this.step(name, done, (end) => {
      const channel = this.#deps.channel(name);
      if (channel?.identity.channelId === channelId) channel.fence.stopIfUnapproved();
      end(this.#statusOf(name));
    });
  }

  /**
   * Replaces a forked copy with a new one from `leader`. The store saves the abandoned blocks before
   * it deletes them. Any other copy is left alone, so the request can be repeated.
   */
  replaceFork(
    name: string,
    channelId: string,
    leader: string,
    done: (outcome: StepOutcome) => void,
  ): void {
    const { store, identity, fetch } = this.#deps;
    this.step(name, done, (end) => {
      const respond = (): void => end(this.#statusOf(name));
      const held = store.channels().find((each) => isSameLedger(each, name, channelId));
      if (held === undefined || !this.#hasForked(held)) return respond();
      fetch(leader, name, `${PRUNING_PROBE_BLOCK}`, (reply) => {
        // The recovery may have been undone meanwhile.
        if (!this.#hasForked(held)) return respond();
        if (this.#canServeAllBlocks(reply)) return this.#replaceCopy(held, leader, respond);
        const message = `${identity.ordererName} keeps its copy of ${name}, because ${leader} did not send block ${PRUNING_PROBE_BLOCK}. If old blocks are pruned, check the archives with "cairn doctor". Then repeat the command.`;
        end({ code: 'NO_ANSWER', message });
      });
    });
  }

  /** `endStep` must end the current step, because the new copy starts in the next one. */
  #replaceCopy({ name, channelId }: CatalogEntry, leader: string, endStep: () => void): void {
    const { store, end: stop } = this.#deps;
    stop(name, () =>
      store.replaceChannel(channelId, () => {
        endStep();
        this.invited(leader, name, channelId, true);
      }),
    );
  }

  /**
   * Given a member's reply to a request for `PRUNING_PROBE_BLOCK`, returns whether that member can
   * serve every block. It can if it returned the block, or if the channel is too short to have the
   * block (BLOCK_NOT_FOUND). Other errors prove nothing.
   */
  #canServeAllBlocks(reply: FetchResult): boolean {
    if (reply.kind === 'rejected') return reply.code === 'BLOCK_NOT_FOUND';
    const block = reply.bytes && orNull(decodeBlock(this.#deps.crypto, reply.bytes));
    return block?.header.number === PRUNING_PROBE_BLOCK;
  }

  /**
   * Assigns a new directory number to this orderer's copy of a channel, so that votes cast under the
   * old number no longer count. Writes the update from `updateFor`, and then reopens the channel.
   */
  renumber(
    name: string,
    channelId: Uint8Array,
    updateFor: ((renumbered: ChannelStore) => ChannelUpdate) | null,
    done: (damage: StepRejection | null) => void,
  ): void {
    const { store, end, open } = this.#deps;
    const reopen = (damage: StepRejection | null): void => {
      open(channelId);
      done(damage);
    };
    end(name, () =>
      store.renumberChannel(channelId, () => {
        if (updateFor === null) return reopen(null);
        try {
          const channel = store.channel(channelId);
          store.commit([{ channel, ...updateFor(channel) }], () => reopen(null));
        } catch (error) {
          const damage = damageIn(error);
          if (damage === null) throw error;
          reopen({ code: 'DATA_DAMAGED', message: damage.message });
        }
      }),
    );
  }

  /**
   * Starts a prepared channel when a Raft message arrives from one of its members. The sender has
   * started the channel, which proves that all members were prepared.
   */
  startIfPrepared(
    from: Pick<Member, 'key'> & { readonly name: string },
    channelId: Uint8Array,
  ): void {
    for (const prepared of this.#deps.store.prepared().values()) {
      if (!equalBytes(prepared.channelId, channelId)) continue;
      const { members } = this.#genesisOf(prepared).config;
      if (members.some(({ name, key }) => name === from.name && key === from.key)) {
        this.begin(prepared.name, toHex(channelId), ignore);
      }
      return;
    }
  }

  /**
   * Records that an administrator is adding this orderer to a channel, so an invitation will
   * follow. A withdrawn copy resumes instead, like a member that was down.
   */
  expect(channel: string, channelId: string, done: (outcome: StepOutcome) => void): void {
    const { store, consent, open } = this.#deps;
    const withdrawn = () =>
      consent.withdrawn.find((catalogEntry) => isSameLedger(catalogEntry, channel, channelId));
    // An invitation that is being verified needs the announcement before its step ends.
    if (withdrawn() === undefined) consent.announce(channel, channelId);
    this.step(channel, done, (end) => {
      const respond = (): void => end(this.#statusOf(channel));
      const held = withdrawn();
      if (held === undefined) return consent.storeAnnouncement(channel, channelId, respond);
      store.setWithdrawn(held, false, () => {
        open(held.channelId);
        respond();
      });
    });
  }

  /** Stops serving a channel until `expect` is called. Needs no leader, and deletes no block. */
  withdraw(channel: string, channelId: string, done: (outcome: StepOutcome) => void): void {
    const { store, consent, identity, hasOperators, problemOf, end: stop } = this.#deps;
    // Otherwise, any administrator login could stop a channel without the channel's approvals.
    if (!hasOperators) {
      const message = `${identity.ordererName} has no "operators" setting, so it cannot withdraw from ${channel}. Use "cairn member remove" or "cairn channel remove".`;
      return done({ code: 'NOT_ALLOWED', message });
    }
    this.step(channel, done, (end) => {
      const respond = (): void => end(this.#statusOf(channel));
      const { state, channelId: heldId } = this.#statusOf(channel);
      if (heldId !== null && heldId !== channelId) return respond();
      consent.revoke(channel, channelId);
      if (state === 'prepared') return store.discardPrepared(channel, respond);
      const held = store.channels().find(({ name }) => name === channel);
      if (held === undefined || store.isWithdrawn(held)) return respond();
      if (problemOf(channel) === 'DATA_OLDER_THAN_ACKNOWLEDGED') this.#voidVotes(held);
      this.#withdrawing.add(held);
      stop(channel, () =>
        store.setWithdrawn(held, true, () => {
          this.#withdrawing.delete(held);
          respond();
        }),
      );
    });
  }

  /**
   * Called when the data directory is proven stale. A withdrawn copy is not open, so it cannot be
   * stopped like the other channels, and would later resume with votes that it has forgotten.
   */
  voidWithdrawnVotes(): void {
    for (const held of [...this.#deps.consent.withdrawn, ...this.#withdrawing])
      this.#voidVotes(held);
  }

  #voidVotes(held: CatalogEntry): void {
    this.step<void>(held.name, ignore, (finish) => {
      // An earlier step may have renumbered or deleted the copy.
      if (!this.#deps.store.channels().includes(held)) return finish();
      this.renumber(held.name, held.channelId, null, () => finish());
    });
  }

  /**
   * Handles an invitation from the leader of a channel that is not on this disk. `isCredible` is
   * true if no local information suggests that the sender is not `orderer`.
   */
  invited(orderer: string, channel: string, channelId: Uint8Array, isCredible: boolean): void {
    const { store, consent, begin } = this.#deps;
    if (!this.#invited.hasRoomFor(orderer)) return;
    const isHeld =
      store.prepared().has(channel) || store.channels().some(({ name }) => name === channel);
    if (isHeld || this.#busy.has(channel) || !consent.admit(channel, channelId)) return;
    this.step<void>(channel, ignore, (finish) =>
      this.#invited.verify({ orderer, channel, channelId, isCredible }, (genesis) =>
        genesis === null ? finish() : begin(genesis, finish),
      ),
    );
  }

  #genesisOf({ genesis }: ChannelToCreate): Genesis {
    return orThrow(decodeGenesis(this.#deps.crypto, genesis));
  }

  /**
   * Runs `work` once no other step is in progress for the channel, and passes its outcome to
   * `done`.
   */
  step<Outcome>(
    name: string,
    done: (outcome: Outcome) => void,
    work: (end: (outcome: Outcome) => void) => void,
  ): void {
    const waiting = this.#busy.get(name);
    if (waiting !== undefined) {
      waiting.push(() => this.step(name, done, work));
      return;
    }
    this.#busy.set(name, []);
    work((outcome) => {
      done(outcome);
      const next = this.#busy.get(name) ?? [];
      this.#busy.delete(name);
      for (const step of next) step();
    });
  }
}

/**
 * This block is in the first batch to be pruned, so it serves as a test for pruning. A channel that
 * is too short to contain it has pruned nothing.
 */
const PRUNING_PROBE_BLOCK = 128;

const WITHDRAWN_MESSAGE =
  'This orderer has withdrawn from the channel, so it is not known whether the other members still need its data. To delete the data anyway, run "cairn member leave" with --force.';

const UNOPENED_MESSAGE =
  'The channel cannot be opened on this orderer, so it is not known whether the other members still need its data. Keep its data directory, and read CairnDataDamaged in docs/operations/alerts.md.';

export function channelToCreateOf({ block, config }: Genesis): ChannelToCreate {
  return { name: config.channel, channelId: block.hash, genesis: block.bytes };
}

const isSameLedger = (catalogEntry: CatalogEntry, name: string, channelId: string): boolean =>
  catalogEntry.name === name && toHex(catalogEntry.channelId) === channelId;

const identityOf = (channelId: Uint8Array, genesis: Uint8Array | null) => ({
  channelId: toHex(channelId),
  genesis: genesis === null ? null : toBase64(genesis),
});

/**
 * Returns why this orderer may not bootstrap the channel, or null if the genesis block lists its
 * name, key and data directory.
 */
function whyNotInGenesis(own: Identity, { config }: Genesis): string | null {
  const { ordererName, publicKey } = own;
  const { channel, members } = config;
  const otherKey = mismatchedKeyIn(config, own);
  if (otherKey !== null) {
    return `Channel ${channel} contains ${ordererName} with the key ${otherKey}, but its signing seed belongs to ${publicKey}: give the orderer its own seed.`;
  }
  if (!members.some(({ name }) => name === ordererName)) {
    return `Channel ${channel} has no member named ${ordererName}: remove the channel from this orderer's configuration or add the orderer to the channel.`;
  }
  if (ownNodeIn(config, own) !== null) return null;
  return `The data directory of ${ordererName} is not the one listed in block 0. Run the command again.`;
}

export function noDataMessage(orderer: string, channel: string): string {
  return `${orderer} holds no data of channel ${channel}: a member receives an existing channel from its leader, and "cairn channel create" creates a new one.`;
}

function leftChannelRejection({ orderer, channel }: JoinReply): StepRejection {
  const message = `${orderer} has left channel ${channel} and deleted its blocks. Create a new channel with a new genesis block.`;
  return { code: 'CHANNEL_REMOVED', message };
}

function channelExistsRejection({ orderer, channel, state, channelId }: JoinReply): StepRejection {
  const other = `a channel named ${channel} with a different block 0 (${channelId})`;
  const message =
    state === 'active'
      ? `${orderer} serves ${other}: choose another name.`
      : `${orderer} has just prepared ${other}: run the command again, unless another administrator is creating that channel.`;
  return { code: 'CHANNEL_EXISTS', message };
}

/**
 * Returns why this orderer's data is still needed, or null if it can be deleted. `ended` is an
 * administrator's claim that the channel was removed without this orderer's knowledge.
 *
 * An orderer restored from an old backup may hold a channel that has since been removed, with no
 * member left to report that. An administrator reports it instead, with the approvals that a
 * removal requires. If a majority of voters is still responding, the channel has not been removed.
 * An operator needs no approvals, because they would also be valid for removing the real channel.
 */
function whyNeeded(
  deps: InvitedChannelsDependencies,
  held: CatalogEntry,
  ended: EndedLedger | null,
): string | null {
  const { name } = held;
  if (deps.store.isWithdrawn(held)) {
    return deps.hasOperators && ended?.channelId === toHex(held.channelId)
      ? null
      : WITHDRAWN_MESSAGE;
  }
  const channel = deps.channel(name);
  if (channel === undefined) return UNOPENED_MESSAGE;
  const { identity, channelId, quorum, configAt, membership } = channel;
  if (ended === null || membership.whyNeeded === null) return membership.whyNeeded;
  if (identity.channelId !== ended.channelId)
    return `This orderer holds a different channel named ${name}.`;
  if (quorum.isResponding)
    return `A majority of the voters of ${name} is still responding. Remove the channel through them instead.`;
  if (deps.hasOperators) return null;
  const config = { ...configAt.config, removed: true as const };
  const { approvals } = ended;
  const unapproved = checkApprovals(deps.crypto, channelId, configAt, { config, approvals });
  return unapproved === null ? null : sentenceOf(unapproved.message);
}
