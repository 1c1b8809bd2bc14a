/**
 * A fault plan: a list of `[timeMs, action]` pairs in time order.
 *
 * A plan is generated from the seed before the run starts, or read from a file. It never depends on
 * the run, so it refers to the current leader as `leader`. Each fault includes its own duration, so
 * a plan remains valid if any action is removed.
 */

import type { NodeName } from '../oracle/observer.ts';
import type { FileFault } from '../world/archives.ts';
import type { MessageFault } from '../world/message-faults.ts';
import type { NetworkBehaviour } from '../world/network.ts';
import type { CrashPoint } from '../world/node.ts';
import type { MemberChange } from './admin.ts';
import type { Profile } from './profile.ts';

/** A node's name, or the leader of the first channel at the time of the action. */
export type Target = NodeName | 'leader';

export type Action =
  | { readonly kind: 'crash'; readonly node: Target; readonly downMs: number }
  /** Crashes the node the next time it reaches this point. */
  | {
      readonly kind: 'crashAt';
      readonly node: Target;
      readonly point: CrashPoint;
      readonly downMs: number;
    }
  /** Crashes the next node that becomes a candidate, at this point. */
  | {
      readonly kind: 'ambush';
      readonly point: CrashPoint | { readonly at: 'later'; readonly afterMs: number };
      readonly downMs: number;
    }
  /** Sends a burst of submissions to the first channel. */
  | { readonly kind: 'flood'; readonly count: number }
  | { readonly kind: 'crashAll'; readonly downMs: number }
  | { readonly kind: 'stop'; readonly node: Target; readonly downMs: number }
  | { readonly kind: 'pause'; readonly node: Target; readonly forMs: number }
  /** Drops all messages from the first node of each pair to the second. */
  | {
      readonly kind: 'cut';
      readonly pairs: readonly (readonly [Target, Target])[];
      readonly forMs: number;
    }
  /** Partitions one node from all the others, in one or both directions. */
  | {
      readonly kind: 'isolate';
      readonly node: Target;
      readonly direction: 'both' | 'from' | 'to';
      readonly forMs: number;
    }
  | { readonly kind: 'clog'; readonly from: Target; readonly to: Target; readonly forMs: number }
  | {
      readonly kind: 'network';
      readonly behaviour: Partial<NetworkBehaviour>;
      readonly forMs: number;
    }
  | { readonly kind: 'reconnect'; readonly node: Target; readonly awayMs: number }
  /** Restarts the broker, which disconnects every node. */
  | { readonly kind: 'broker'; readonly awayMs: number }
  | {
      readonly kind: 'capacity';
      readonly node: Target;
      readonly messages: number;
      readonly forMs: number;
    }
  | {
      readonly kind: 'slowDisk';
      readonly node: Target;
      readonly meanMs: number;
      readonly forMs: number;
    }
  | { readonly kind: 'stallDisk'; readonly node: Target; readonly forMs: number }
  /** Reduces the free disk space to this amount. */
  | {
      readonly kind: 'fillDisk';
      readonly node: Target;
      readonly freeBytes: number;
      readonly forMs: number;
    }
  | { readonly kind: 'failDisk'; readonly node: Target; readonly failure: 'error' | 'full' }
  /** Fakes syncs. Writes reported as durable are lost if the node crashes within this time. */
  | { readonly kind: 'lie'; readonly node: Target; readonly forMs: number }
  | { readonly kind: 'damage'; readonly node: Target; readonly damage: 'bitFlip' | 'tornRecord' }
  | { readonly kind: 'backUp'; readonly node: NodeName }
  | { readonly kind: 'rollBack'; readonly node: NodeName; readonly downMs: number }
  | { readonly kind: 'wipe'; readonly node: Target; readonly downMs: number }
  | { readonly kind: 'wallClock'; readonly node: Target; readonly aheadMs: number }
  /** Sends absurd values with the node's credentials. `words` is the seed for those values. */
  | {
      readonly kind: 'hostile';
      readonly node: NodeName;
      readonly words: number;
      readonly forMs: number;
    }
  | { readonly kind: 'transfer'; readonly to: NodeName }
  /** Makes the node give up leadership wherever another node can lead. */
  | { readonly kind: 'drain'; readonly node: Target; readonly forMs: number }
  | {
      readonly kind: 'member';
      readonly node: Target;
      readonly change: MemberChange;
    }
  | { readonly kind: 'batch'; readonly maxTransactions: number; readonly timeoutMs: number }
  /** Freezes every channel for this long. */
  | { readonly kind: 'freeze'; readonly forMs: number }
  /** Makes one archive server return errors or stop responding. */
  | {
      readonly kind: 'archive';
      readonly at: number;
      readonly fault: 'away' | 'silent';
      readonly forMs: number;
    }
  | { readonly kind: 'archiveFile'; readonly at: number; readonly fault: FileFault };

export type PlannedAction = readonly [timeMs: number, action: Action];

/** Everything that determines a run. `seed` drives the latencies, workload and elections. */
export interface Plan {
  readonly seed: number;
  readonly profile: string;
  readonly safetyMs: number;
  readonly actions: readonly PlannedAction[];
  /** An explicit list of message faults, which replaces the random ones. */
  readonly messageFaults?: readonly MessageFault[];
  /** Overrides the profile that the seed generates. */
  readonly change?: ProfileChange;
}

/** The serializable fields of a profile that affect a run. */
export type ProfileChange = Partial<Omit<Profile, 'name' | 'families' | 'everyMs'>>;

export function describeAction(action: Action): string {
  const { kind, ...rest } = action;
  const parts = Object.entries(rest).map(([name, value]) =>
    typeof value === 'object' ? `${name} ${JSON.stringify(value)}` : `${name} ${value}`,
  );
  return `${kind}: ${parts.join(', ')}`;
}
