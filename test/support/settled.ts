/**
 * Waits until a cluster has settled after a start or a change.
 *
 * A channel has settled when all its running members know the same leader and have the same height,
 * and the leader counts every running voter as active.
 * Only `/metrics` is read, so waiting needs no login and adds no NATS connection or request.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseMetrics, type Samples } from './metrics.ts';
import { until } from './until.ts';

export interface SettleOptions {
  /** Defaults to all channels of the cluster. */
  readonly channel?: string;
  /** Orderers that run but cannot follow the leader, such as frozen, cut off or forked ones. */
  readonly except?: readonly string[];
}

/** Describes `SettleOptions.channel`, or else `mychannel`, or else the cluster's first channel. */
export interface SettledChannel {
  readonly leader: string;
  readonly height: number;
}

export interface ObservedOrderer {
  readonly name: string;
  /** The URL of the operations listener. */
  readonly operations: string;
  /** If this is omitted, an orderer counts as stopped while its listener refuses connections. */
  readonly isRunning?: boolean;
}

interface MemberView {
  readonly name: string;
  readonly isLeader: boolean;
  readonly leaderId: number;
  readonly term: number;
  readonly height: number;
  readonly voters: number;
  readonly activeVoters: number;
}

/** Only a bound against hangs. */
const SETTLE_TIMEOUT_MS = 60_000;

/**
 * Waits for the cluster that `cairn up` runs in `dir`. If a channel spans several organizations, pass
 * all their directories.
 */
export function settled(
  dir: string | readonly string[],
  options: SettleOptions = {},
): Promise<SettledChannel> {
  const files = [dir]
    .flat()
    .map((each): { orderers: ObservedOrderer[]; channels: string[] } =>
      JSON.parse(readFileSync(join(each, 'cluster.json'), 'utf8')),
    );
  const channels = new Set(files.flatMap((file) => file.channels));
  return waitUntilSettled(() => files.flatMap((file) => file.orderers), [...channels], options);
}

/** The implementation of every harness's `settled`. On a timeout, the error names the obstacle. */
export async function waitUntilSettled(
  listOrderers: () => readonly ObservedOrderer[],
  allChannels: readonly string[],
  { channel, except = [] }: SettleOptions = {},
): Promise<SettledChannel> {
  const channels = channel === undefined ? allChannels : [channel];
  if (channels.length === 0) throw new Error('The cluster lists no channel. Pass `channel`.');
  const targetHeights = new Map<string, number>();
  let obstacle = '';

  const check = async (): Promise<SettledChannel | null> => {
    const orderers = listOrderers();
    const expected = orderers.filter(
      ({ name, isRunning }) => isRunning !== false && !except.includes(name),
    );
    const running = new Map<string, Samples>();
    const replies = await Promise.all(expected.map(scrape));
    for (const [at, { name, isRunning }] of expected.entries()) {
      const reply = replies[at]!;
      if (typeof reply !== 'string') running.set(name, reply);
      else if (reply === 'silent' || isRunning) {
        obstacle = `${name} serves no metrics`;
        return null;
      }
    }
    const results = channels.map((each) => {
      const members = [...running].flatMap(([name, samples]) => viewOf(name, samples, each) ?? []);
      const leader = agreedLeader(members, orderers.length - running.size);
      if (leader !== null) {
        // Heights are never equal under load, so the target does not move with new blocks.
        const height = targetHeights.get(each) ?? Math.max(...members.map((view) => view.height));
        targetHeights.set(each, height);
        if (members.every((view) => view.height >= height))
          return { leader: leader.name, height: leader.height };
      }
      obstacle = `the running members of ${each} report ${JSON.stringify(members)}`;
      return null;
    });
    return results.includes(null) ? null : results[Math.max(0, channels.indexOf('mychannel'))]!;
  };

  try {
    return await until('the cluster has settled', check, SETTLE_TIMEOUT_MS);
  } catch (cause) {
    throw new Error(`The cluster has not settled: ${obstacle}.`, { cause });
  }
}

/** An orderer is `silent` if it hangs, or if it has not connected to NATS yet. */
async function scrape({ operations }: ObservedOrderer): Promise<Samples | 'refused' | 'silent'> {
  try {
    const response = await fetch(`${operations}/metrics`, { signal: AbortSignal.timeout(10_000) });
    const text = await response.text();
    return response.ok ? parseMetrics(text) : 'silent';
  } catch (error) {
    const { cause } = error as { cause?: { code?: string } };
    return cause?.code === 'ECONNREFUSED' ? 'refused' : 'silent';
  }
}

/** Returns null if the orderer does not consider itself a member. */
function viewOf(name: string, samples: Samples, channel: string): MemberView | null {
  const read = (metric: string) => samples.get(`cairn_${metric}{channel="${channel}"}`) ?? 0;
  const voters = read('raft_cluster_size');
  if (read('channel_relation') === 0 || voters === 0) return null;
  return {
    name,
    isLeader: read('raft_is_leader') === 1,
    leaderId: read('raft_leader_id'),
    term: read('raft_term'),
    height: read('ledger_height'),
    voters,
    activeVoters: read('raft_active_nodes'),
  };
}

function agreedLeader(members: readonly MemberView[], absentCount: number): MemberView | null {
  const leader = members.find(({ isLeader }) => isLeader);
  // A running voter that has not received the channel yet does not know that it is a member.
  if (leader === undefined || members.length + absentCount < leader.voters) return null;
  // An orderer that has lost its disk follows the leader for a while before it votes again.
  if (leader.activeVoters + absentCount < leader.voters) return null;
  const isKnown = members.every(
    ({ leaderId, term }) => leaderId === leader.leaderId && term === leader.term,
  );
  return isKnown ? leader : null;
}
