/**
 * Distinguishes a missing leader from a missing channel when `submit` or `batch` has no responders.
 * It sends an `info` request, which every orderer of the channel serves. Concurrent frames share
 * one request.
 *
 * A channel that has replied before is never reported as missing, because a client may reconnect to
 * a restarted NATS server before the orderers do. A channel is also not reported as missing while
 * no orderer is running at all, because applications may start before the orderers.
 */
import type { Cancellable } from '@cairn/platform/clock';
import { type Refusal, refusal, type Subjects } from '@cairn/transport';
import { ATTEMPT_TIMEOUT_MS } from '../limits.ts';
import type { ChannelPin } from '../pin.ts';
import { type DiscoveryPorts, discover, isDenied, PING, probe } from './discovery.ts';

/**
 * Receives the error to report. `isSure` is false if the check was inconclusive, so that the
 * channel may exist after all.
 */
type Answered = (answer: Refusal, isSure: boolean) => void;

/**
 * Returns a function that reports `NO_LEADER` if an orderer serves or may serve the channel, and
 * `CHANNEL_NOT_FOUND` otherwise.
 */
export function createPresenceCheck(ports: DiscoveryPorts, subjects: Subjects, pin: ChannelPin) {
  const waiting: Answered[] = [];
  const answerAll: Answered = (answer, isSure) => {
    for (const done of waiting.splice(0)) done(answer, isSure);
  };
  return (done: Answered): void => {
    if (waiting.push(done) > 1) return;
    probe(ports.bus, subjects.info(pin.channel), ATTEMPT_TIMEOUT_MS, ({ kind }) => {
      const isGone = kind === 'noResponders';
      if (!isGone || pin.served) answerAll(noLeader(pin.channel, isGone), true);
      else explainAbsence(ports, pin.channel, answerAll);
    });
  };
}

/** `isGone` is true if the channel used to be served, but no orderer serves it now. */
function noLeader(channel: string, isGone: boolean): Refusal {
  const message = isGone
    ? `Channel ${channel} is no longer served by any orderer: it was removed, or its orderers are down. See \`cairn status\`.`
    : `Channel ${channel} has no leader; if this persists, see \`cairn status\`.`;
  return refusal('NO_LEADER', { channel, leader: null, message });
}

/**
 * Determines why a channel has no responders. The channel is reported as missing, except in three
 * cases: no orderer is running, an orderer advertises the channel but does not serve it yet, or the
 * login may not use discovery to find out. The result is inconclusive if the request times out.
 */
export function explainAbsence(
  ports: DiscoveryPorts,
  channel: string,
  done: Answered,
): Cancellable {
  const starting = () => done(noAnswer(channel), false);
  const missing = (isSure: boolean) => done(noSuchChannel(channel), isSure);
  return probe(ports.bus, PING, ATTEMPT_TIMEOUT_MS, (outcome) => {
    if (outcome.kind === 'noResponders' || isDenied(outcome)) return starting();
    if (outcome.kind !== 'reply') return missing(false);
    discover(ports).then(
      (found) => (found.some((each) => each.channel === channel) ? starting() : missing(true)),
      // The connection was closed during discovery.
      () => missing(false),
    );
  });
}

/**
 * Returns the error to report when a subject that all of the channel's orderers subscribe to has no
 * responders.
 */
export const notServed = ({ channel, served }: ChannelPin): Refusal =>
  served ? noAnswer(channel) : noSuchChannel(channel);

export function noAnswer(channel: string): Refusal {
  const message = `No orderer of channel ${channel} answers; if this persists, see \`cairn status\`.`;
  return refusal('NO_ANSWER', { channel, message });
}

function noSuchChannel(channel: string): Refusal {
  const message = `No orderer serves a channel named ${channel}. \`cairn status\` lists the channels and the running orderers.`;
  return refusal('CHANNEL_NOT_FOUND', { channel, message });
}
