/**
 * The state that all components of one channel share.
 *
 * `openChannel` loads it from disk. Each component receives this record and the few other
 * components that it calls. State that only one component needs stays in that component. The record
 * does not refer to the components.
 */

import type { Block, ChannelConfig } from '@cairn/ledger';
import { type MemberId, toMemberId } from '@cairn/raft';
import type { AuthorSignatures } from '../blocks/author-signatures.ts';
import type { ChainRecord } from '../blocks/channel-blocks.ts';
import type { KeyVersions } from '../blocks/key-versions.ts';
import type { TransactionLookup } from '../blocks/transaction-lookup.ts';
import type { VisibleBlocks } from '../blocks/visible.ts';
import type { Random } from '../ports.ts';
import type { ChannelCounters } from '../telemetry.ts';
import type { LeaderStatus } from './leader-status.ts';
import type { ChannelHost } from './orderer-services.ts';
import type { PeerActivity, RaftGroup } from './peer-activity.ts';
import type { ChannelProblem, ChannelState } from './problem.ts';
import type { Quiescence } from './quiescence.ts';
import type { QuorumChecks } from './quorum-checks.ts';
import type { ChannelTime } from './time.ts';

export interface Identity {
  readonly ordererName: string;
  /** The public signing key, encoded as an nkey. */
  readonly publicKey: string;
  readonly directory: number;
}

export function ownNodeIn({ nodes }: ChannelConfig, { directory }: Identity): MemberId | null {
  const node = nodes.find((each) => each.directory === directory);
  return node === undefined ? null : toMemberId(node.id);
}

export interface ChannelRecord extends ChainRecord, RaftGroup {
  readonly orderer: Identity;
  readonly host: ChannelHost;
  readonly random: Random;
  readonly transactions: TransactionLookup;
  readonly keys: KeyVersions;
  readonly leader: LeaderStatus;
  readonly peers: PeerActivity;
  readonly time: ChannelTime;
  readonly visible: VisibleBlocks;
  readonly quorumChecks: QuorumChecks;
  readonly authors: AuthorSignatures;
  /** A secret hash seed, so that clients cannot choose ids that collide in the id tables. */
  readonly idSeed: number;
  /**
   * The blocks that recovered the channel after a loss of quorum, as found when the channel was
   * opened.
   */
  readonly recoveries: readonly Block[];
  /** Shared with the ticker. */
  readonly quiescence: Quiescence;
  readonly counters: ChannelCounters;
  state: ChannelState;
  problem: ChannelProblem | null;
}
