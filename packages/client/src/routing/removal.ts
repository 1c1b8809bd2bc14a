/**
 * Distinguishes a removed channel from an outage, when the channel's subjects have no responders.
 *
 * Only an orderer that committed the removal replies to the query, and silence proves nothing. No
 * call therefore waits for the reply: calls keep retrying, and their next attempt finds it.
 */
import { getOrCreate } from '@cairn/platform';
import { type Rejection, type RequestOutcome, rejectionIn, type Subjects } from '@cairn/transport';
import { onAbort } from '../call/signals.ts';
import type { RetryBudget } from '../flow-control/budget.ts';
import { type ChannelPin, pinHeaders } from '../pin.ts';
import { type DiscoveryPorts, probe } from './discovery.ts';
import { knownIdOf } from './known-id.ts';

export interface RemovalPorts extends DiscoveryPorts {
  readonly budget: RetryBudget;
  readonly closed: AbortSignal;
}

const QUERY_INTERVAL_MS = 1_000;
const QUERY_TIMEOUT_MS = 5_000;

const queries = new WeakMap<ChannelPin, { nextAtMs: number; removal: Rejection | null }>();

/**
 * Returns `CHANNEL_REMOVED` if an orderer has reported the removal of the known ledger, and otherwise
 * queries the orderers. Call it only after "no responders", so that a false report cannot stop a
 * running channel, and a new channel with the same name is still found.
 */
export function checkRemoval(
  { bus, budget, clock, closed }: RemovalPorts,
  subjects: Subjects,
  pin: ChannelPin,
): Rejection | null {
  const channelId = knownIdOf(pin);
  if (channelId === null) return null;
  const nowMs = clock.monotonicMs();
  const query = getOrCreate(queries, pin, () => ({ nextAtMs: nowMs, removal: null }));
  // A supplied id can be replaced, and the removal of its ledger says nothing about the next one.
  if (query.removal?.channelId !== channelId) query.removal = null;
  if (query.removal !== null || nowMs < query.nextAtMs) return query.removal;
  query.nextAtMs = Number.POSITIVE_INFINITY;
  const received = (outcome: RequestOutcome): void => {
    query.removal ??= parseRemoval(outcome, channelId);
  };
  // A queued query must not keep the process alive after the client is closed.
  const closing = onAbort(closed, () => turn.cancel());
  const turn = budget.after(pin.channel, 0, () => {
    closing.cancel();
    query.nextAtMs = clock.monotonicMs() + QUERY_INTERVAL_MS;
    probe(bus, subjects.watch(pin.channel), QUERY_TIMEOUT_MS, received, pinHeaders({ channelId }));
  });
  return null;
}

/** Returns the reply to a removal query, if it confirms the removal of this ledger. */
export function parseRemoval(outcome: RequestOutcome, channelId: string | null): Rejection | null {
  const reply = outcome.kind === 'reply' ? rejectionIn(outcome.message) : null;
  return reply?.error.code === 'CHANNEL_REMOVED' && reply.channelId === channelId ? reply : null;
}
