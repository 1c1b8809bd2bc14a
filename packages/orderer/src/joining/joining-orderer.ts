/**
 * The states through which a data directory becomes a voter of a channel, and the parts of the
 * orderer that this process uses.
 *
 *   state    | entered when                                 | decided in
 *   -------- | -------------------------------------------- | ---------------------------------
 *   absent   | the directory is new, or left the channel    | `bootstrap.ts`
 *   prepared | an administrator supplies the genesis block  | `bootstrap.ts`
 *   lost     | the data is unusable, or is proven to be     | `lost-data.ts`, `starts.ts`
 *            | older than a vote or an acknowledgement      |
 *   invited  | the leader invites an absent directory, or   | `invited-channels.ts`,
 *            | keeps inviting a lost one                    | `invitations.ts`
 *   learner  | the leader commits the signed join request   | `membership/join-requests.ts`
 *   voter    | the learner has caught up, or a prepared     | `order/proposer.ts`,
 *            | channel starts                               | `bootstrap.ts`
 *
 * Only a voter votes. Without a quorum there is no leader to invite anyone, so an administrator
 * chooses the new voters instead (`recovery.ts`). An absent directory may also be waiting for its
 * owner's consent, and the owner can withdraw that consent in any state (`consent.ts`).
 */
import type { Crypto, Signer } from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import type { Channel } from '../channel/channel.ts';
import type { CommitNotice, MemberNotice } from '../frames/index.ts';
import type { Ports } from '../ports.ts';
import type { ChannelBootstrap } from './bootstrap.ts';

export interface JoiningOrderer {
  readonly ordererName: string;
  readonly crypto: Crypto;
  readonly signer: Signer;
  readonly ports: Pick<Ports, 'clock'>;
  readonly bootstrap: ChannelBootstrap;
  readonly traffic: { drop(reason: 'badSeal'): void };
  channels(): readonly Channel[];
  channel(name: string): Channel | undefined;
  problemOf(channel: string): string | undefined;
}

export interface NoticeSender {
  notify(channel: Channel, to: string, notice: MemberNotice): void;
  sendCommitNotice(channel: Channel, to: MemberId, notice: CommitNotice): void;
}
