/**
 * Distinguishes a removed channel or member from an outage, when the channel's subjects have no responders.
 *
 * Only an orderer that knows of a removal replies to the query, and silence proves nothing. No
 * call therefore waits for the reply: calls keep retrying, and their next attempt finds it.
 */
import { getOrCreate } from '@cairn/platform';
import {
  headerNames,
  type Rejection,
  type RequestOutcome,
  rejectionIn,
  type Subjects,
} from '@cairn/transport';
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

/** A former member may be added again, so its report expires. */
const FORMER_MEMBER_MS_MAX = 15_000;

interface RemovalQuery {
  nextAtMs: number;
  removal: Rejection | null;
  hasAskedFormerMembers: boolean;
  formerMember: { readonly report: Rejection; readonly atMs: number } | null;
}

const queries = new WeakMap<ChannelPin, RemovalQuery>();

const queryOf = (pin: ChannelPin): RemovalQuery =>
  getOrCreate(queries, pin, () => ({
    nextAtMs: Number.NEGATIVE_INFINITY,
    removal: null,
    hasAskedFormerMembers: false,
    formerMember: null,
  }));

/**
 * Returns `CHANNEL_REMOVED` if an orderer has reported the removal of the known ledger, and otherwise
 * queries the orderers. Call it only after "no responders", so that a false report cannot stop a
 * running channel, and a new channel with the same name is still found.
 */
export function checkRemoval(
  ports: RemovalPorts,
  subjects: Subjects,
  pin: ChannelPin,
): Rejection | null {
  const channelId = knownIdOf(pin);
  if (channelId === null && !queries.has(pin)) return null;
  const query = queryOf(pin);
  // A supplied id can be replaced, and the removal of its ledger says nothing about the next one.
  if (query.removal?.channelId !== channelId) query.removal = null;
  if (query.removal === null && ports.clock.monotonicMs() >= query.nextAtMs)
    sendQuery(ports, subjects.watch(pin.channel), pin, query);
  return query.removal;
}

function sendQuery(
  { bus, budget, clock, closed }: RemovalPorts,
  subject: string,
  pin: ChannelPin,
  query: RemovalQuery,
): void {
  const channelId = knownIdOf(pin);
  // Only the first reply counts, so every other query leaves the former members out.
  const asksFormerMembers = query.formerMember === null || !query.hasAskedFormerMembers;
  query.hasAskedFormerMembers = asksFormerMembers;
  query.nextAtMs = Number.POSITIVE_INFINITY;
  const headers = {
    ...pinHeaders({ channelId }),
    ...(asksFormerMembers && { [headerNames.formerMembers]: 'true' }),
  };
  const received = (outcome: RequestOutcome): void => {
    query.removal ??= parseRemoval(outcome, channelId);
    const report = outcome.kind === 'reply' ? rejectionIn(outcome.message) : null;
    if (report?.error.code === 'NO_ANSWER' && (channelId ?? report.channelId) === report.channelId)
      query.formerMember = { report, atMs: clock.monotonicMs() };
  };
  // A queued query must not keep the process alive after the client is closed.
  const closing = onAbort(closed, () => turn.cancel());
  const turn = budget.after(pin.channel, 0, () => {
    closing.cancel();
    query.nextAtMs = clock.monotonicMs() + QUERY_INTERVAL_MS;
    probe(bus, subject, QUERY_TIMEOUT_MS, received, headers);
  });
}

/** Makes `checkRemoval` query a channel whose id is unknown, because an orderer has a copy of it. */
export function noteUnservedCopy(pin: ChannelPin): void {
  queryOf(pin);
}

/**
 * Returns a recent report that an orderer was removed from the channel. It explains an outage only if
 * a subject that all members serve has no responders.
 */
export function findFormerMember(
  { clock }: Pick<RemovalPorts, 'clock'>,
  pin: ChannelPin,
): Rejection | null {
  const former = queries.get(pin)?.formerMember;
  const isRecent = former && clock.monotonicMs() - former.atMs < FORMER_MEMBER_MS_MAX;
  return isRecent ? former.report : null;
}

/** Returns the reply to a removal query, if it confirms the removal of this ledger. */
export function parseRemoval(outcome: RequestOutcome, channelId: string | null): Rejection | null {
  const reply = outcome.kind === 'reply' ? rejectionIn(outcome.message) : null;
  return reply?.error.code === 'CHANNEL_REMOVED' && reply.channelId === channelId ? reply : null;
}
