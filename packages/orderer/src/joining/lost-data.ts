/**
 * Stops the channels of an orderer whose data directory is missing entries that it acknowledged.
 *
 * Such a member could help elect a leader that is missing committed blocks. The member cannot
 * detect the loss by itself, for example after a restore from a backup. The other members therefore
 * remember its latest acknowledgement, and send that acknowledgement back as proof.
 *
 * Invariants:
 * - A channel stops only for an acknowledgement that carries this orderer's own keyed hash
 *   (`acknowledgements.ts`), never for an unproven claim.
 * - The process keeps running and serving reads. A stopped channel neither votes nor acknowledges
 *   until it has rejoined as a new node (`invitations.ts`).
 */

import { getOrCreate } from '@cairn/platform';
import type { MemberId, Message } from '@cairn/raft';
import type { Channel } from '../channel/channel.ts';
import { type SealedAcknowledgement, sealBytes } from '../frames/index.ts';
import type { AcceptedAppend, AcknowledgementSeal } from './acknowledgements.ts';
import type { JoiningOrderer, NoticeSender } from './joining-orderer.ts';

/**
 * This limit exceeds the number of voters in a channel. It is needed because an orderer can claim
 * any node id.
 */
const TRACKED_NODES_MAX = 64;
const REMEDY =
  'This orderer neither votes nor acknowledges until it rejoins as a new node, which happens automatically if a majority of the members is up';

type LatestAcknowledgement = {
  -readonly [Key in keyof SealedAcknowledgement]: SealedAcknowledgement[Key];
};

export class LostData {
  readonly #orderer: JoiningOrderer;
  readonly #seal: AcknowledgementSeal;
  readonly #outbound: NoticeSender;
  /** The latest acknowledgement from each member, kept for the lifetime of this process. */
  readonly #newest = new WeakMap<Channel, Map<MemberId, LatestAcknowledgement>>();

  constructor(orderer: JoiningOrderer, seal: AcknowledgementSeal, outbound: NoticeSender) {
    this.#orderer = orderer;
    this.#seal = seal;
    this.#outbound = outbound;
  }

  /**
   * Records an acknowledgement. Updates in place, because every follower acknowledges every block.
   */
  acknowledged(
    channel: Channel,
    { from, term, index }: AcceptedAppend,
    { directory, seal }: Pick<SealedAcknowledgement, 'directory' | 'seal'>,
  ): void {
    const members = getOrCreate(
      this.#newest,
      channel,
      () => new Map<MemberId, LatestAcknowledgement>(),
    );
    const none = (): LatestAcknowledgement => {
      return { directory, member: from, term: 0, index: 0, seal: new Uint8Array(sealBytes) };
    };
    const newest = getOrCreate(members, from, none, TRACKED_NODES_MAX);
    if (term < newest.term || (term === newest.term && index < newest.index)) return;
    newest.directory = directory;
    newest.term = term;
    newest.index = index;
    newest.seal.set(seal);
  }

  /**
   * Sends a member its own latest acknowledgement if its message suggests that it has lost data.
   */
  checkMessage(channel: Channel, message: Message): void {
    const newest = this.#newest.get(channel)?.get(message.from);
    if (newest === undefined || !appearsToHaveLostData(newest, message)) return;
    const name = channel.nodes.nameOf(message.from);
    if (name !== null) this.#outbound.notify(channel, name, { ...newest, kind: 'acknowledged' });
  }

  /**
   * Handles one of this orderer's own acknowledgements, sent back by another member. Persisted
   * terms never decrease, and an acknowledged entry is never truncated within its term, so a log
   * that ends before the acknowledgement has lost data. The proof concerns the whole directory, so
   * all of its channels stop.
   */
  receiveProof(channel: Channel, notice: SealedAcknowledgement): void {
    const { traffic } = this.#orderer;
    if (!this.#seal.isOwn(channel.channelId, notice)) return traffic.drop('badSeal');
    // An acknowledgement from a different directory proves nothing about this one.
    if (notice.directory !== channel.membership.directory) return;
    const { term, last } = channel.statusSummary;
    if (term > notice.term || (term === notice.term && last >= notice.index)) return;
    const { index, term: then } = notice;
    this.#failAll(
      `The data directory is older than what this orderer acknowledged in channel ${channel.name}: log entry ${index} of term ${then}, but it ends at ${last} of term ${term}.`,
    );
  }

  /**
   * Stops all channels because the data directory is a stale copy: this orderer is known to have
   * run with newer data.
   */
  outdated(): void {
    this.#failAll(
      'The data directory is an older copy: this orderer has since run on a newer one.',
    );
  }

  #failAll(why: string): void {
    const problem = { code: 'DATA_OLDER_THAN_ACKNOWLEDGED', message: `${why} ${REMEDY}.` };
    for (const channel of this.#orderer.channels()) channel.fail(problem);
    this.#orderer.bootstrap.voidWithdrawnVotes();
  }
}

/**
 * Returns whether a member appears to have lost data: its pre-vote shows a shorter log than it
 * acknowledged, or it rejects entries that it acknowledged in the same term. A rejection that was
 * merely delayed causes a harmless false positive, because the member compares the acknowledgement
 * that is sent back with its own log.
 */
function appearsToHaveLostData(newest: SealedAcknowledgement, message: Message): boolean {
  if (message.type === 'appendResponse' && message.reject) {
    return message.term === newest.term && message.index <= newest.index;
  }
  if (message.type !== 'vote' || !message.pre) return false;
  const term = message.term - 1;
  return term < newest.term || (term === newest.term && message.lastIndex < newest.index);
}
