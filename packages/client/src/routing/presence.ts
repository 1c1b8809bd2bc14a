/**
 * Distinguishes a missing leader from a missing channel when `submit` or `batch` has no responders.
 * It sends an `info` request, which every orderer of the channel serves. Concurrent frames share
 * one request.
 *
 * A channel whose id is known is never reported as missing, because a client may reconnect to
 * a restarted NATS server before the orderers do. A channel is also not reported as missing while
 * no orderer is running at all, because applications may start before the orderers.
 */
import type { Cancellable } from '@cairn/platform/clock';
import { type Rejection, type RequestOutcome, rejection, type Subjects } from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import { type DiscoveryPorts, joinDiscovery, probe, STALE_READ_HEADERS } from './discovery.ts';
import { knownIdOf } from './known-id.ts';
import { checkRemoval, findFormerMember, noteUnservedCopy, type RemovalPorts } from './removal.ts';

/** Only "no responders" is evidence, and NATS reports that within one round trip. */
const PROBE_TIMEOUT_MS = 1_000;

/** Receives the error to report. */
type AbsenceCallback = (rejection: Rejection) => void;

/**
 * Returns a function that reports `NO_LEADER` if an orderer serves or may serve the channel, and
 * otherwise `CHANNEL_REMOVED` or `CHANNEL_NOT_FOUND`.
 */
export function createPresenceCheck(ports: RemovalPorts, subjects: Subjects, pin: ChannelPin) {
  const waiting: AbsenceCallback[] = [];
  const settleAll: AbsenceCallback = (rejection) => {
    for (const done of waiting.splice(0)) done(rejection);
  };
  const probed = ({ kind }: RequestOutcome): void => {
    const isGone = kind === 'noResponders';
    const removal = isGone ? explainByRemoval(ports, subjects, pin) : null;
    if (removal !== null) settleAll(removal);
    else if (!isGone || pin.served) settleAll(noLeader(pin.channel, isGone));
    else explainAbsence(ports, pin, subjects.info(pin.channel), settleAll);
  };
  return (done: AbsenceCallback): void => {
    if (waiting.push(done) > 1) return;
    probe(ports.bus, subjects.info(pin.channel), PROBE_TIMEOUT_MS, probed, STALE_READ_HEADERS);
  };
}

/** `isGone` is true if the channel used to be served, but no orderer serves it now. */
function noLeader(channel: string, isGone: boolean): Rejection {
  const message = isGone
    ? `Channel ${channel} is no longer served by any orderer: it was removed, or its orderers are down. See \`cairn status\`.`
    : `Channel ${channel} has no leader; if this persists, see \`cairn status\`.`;
  return rejection('NO_LEADER', { channel, leader: null, message });
}

/**
 * Determines why a channel's subject has no responders. The channel is missing only if its id is
 * unknown, a complete discovery finds orderers, none of which advertises it, and the subject still has
 * no responders afterward. Anything else is an outage.
 */
export function explainAbsence(
  ports: DiscoveryPorts,
  pin: ChannelPin,
  subject: string,
  done: AbsenceCallback,
): Cancellable {
  const { channel } = pin;
  if (knownIdOf(pin) !== null) return ports.clock.after(0, () => done(noReply(channel)));
  let step = joinDiscovery(ports, [], ({ services, isComplete }) => {
    const isListed = services.some((each) => each.channel === channel);
    if (isListed) noteUnservedCopy(pin);
    const isUnlisted = isComplete && services.length > 0 && !isListed;
    if (!isUnlisted) return done(noReply(channel));
    // An orderer may have started meanwhile, or its reply to the discovery may be late, so the
    // subject is probed once more.
    step = probe(ports.bus, subject, PROBE_TIMEOUT_MS, ({ kind }) =>
      done((kind === 'noResponders' ? noSuchChannel : noReply)(channel)),
    );
  });
  return { cancel: () => step.cancel() };
}

/**
 * Returns the error to report when a subject that all of the channel's orderers subscribe to has no
 * responders.
 */
export const notServed = (ports: RemovalPorts, subjects: Subjects, pin: ChannelPin): Rejection =>
  explainByRemoval(ports, subjects, pin) ?? (pin.served ? noReply : noSuchChannel)(pin.channel);

/** Call this only if a subject that all members serve has no responders. */
export const explainByRemoval = (
  ports: RemovalPorts,
  subjects: Subjects,
  pin: ChannelPin,
): Rejection | null => checkRemoval(ports, subjects, pin) ?? findFormerMember(ports, pin);

export function noReply(channel: string): Rejection {
  const message = `No orderer of channel ${channel} answers; if this persists, see \`cairn status\`.`;
  return rejection('NO_ANSWER', { channel, message });
}

function noSuchChannel(channel: string): Rejection {
  const message = `No orderer serves a channel named ${channel}: it does not exist, or all its members are down. \`cairn status\` lists the channels and the running orderers.`;
  return rejection('CHANNEL_NOT_FOUND', { channel, message });
}
