/**
 * Tells a missing leader from a missing channel when `submit` or `batch` has no responders, by
 * asking on `info`, which every orderer of the channel serves. Concurrent frames share one request.
 *
 * A channel that has answered before is never reported as missing, because after a restart of the
 * NATS server a client may reconnect before the orderers do. Nor is a channel missing while no orderer
 * of any channel is up: programs may start before the orderers.
 */
import type { Cancellable } from '@cairn/platform';
import { type Refusal, refusal, type Subjects, serviceName } from '@cairn/transport';
import { ATTEMPT_TIMEOUT_MS } from '../limits.ts';
import type { ChannelPin } from '../pin.ts';
import { type DiscoveryPorts, discover } from './discovery.ts';

/** Every orderer answers it, whatever its channels are. */
const ANY_ORDERER = `$SRV.PING.${serviceName}`;

/** `isSure`: other orderers are up, or the channel has a reason of its own not to answer. */
type Answered = (answer: Refusal, isSure: boolean) => void;

export class Presence {
  readonly #ports: DiscoveryPorts;
  readonly #subject: string;
  readonly #pin: ChannelPin;
  #asking: Answered[] = [];

  constructor(ports: DiscoveryPorts, subjects: Subjects, pin: ChannelPin) {
    this.#ports = ports;
    this.#subject = subjects.info(pin.channel);
    this.#pin = pin;
  }

  /** `CHANNEL_NOT_FOUND`, or `NO_LEADER` if an orderer serves the channel or may do so. */
  ask(done: Answered): void {
    this.#asking.push(done);
    if (this.#asking.length > 1) return;
    const { channel } = this.#pin;
    const options = { timeoutMs: ATTEMPT_TIMEOUT_MS };
    this.#ports.bus.request(this.#subject, new Uint8Array(0), options, ({ kind }) => {
      const isGone = kind === 'noResponders';
      if (!isGone || this.#pin.served) return this.#answer(noLeader(channel, isGone), true);
      whyAbsent(this.#ports, channel, (answer, isSure) => this.#answer(answer, isSure));
    });
    this.#ports.bus.flush();
  }

  #answer(answer: Refusal, isSure: boolean): void {
    const asking = this.#asking;
    this.#asking = [];
    for (const done of asking) done(answer, isSure);
  }
}

/** `isGone`: no orderer serves the channel, although one did before. */
function noLeader(channel: string, isGone: boolean): Refusal {
  const message = isGone
    ? `No orderer serves channel ${channel} any longer: it was removed, or its orderers are down. See \`cairn status\`.`
    : `Channel ${channel} has no leader; if this persists, see \`cairn status\`.`;
  return refusal('NO_LEADER', { channel, leader: null, message });
}

/**
 * Why a channel has no responders: it is missing, unless no orderer is up, or one that names it does not serve it yet.
 * Not sure if this login may not ask, or the answer takes too long.
 */
export function whyAbsent(
  { bus, clock }: DiscoveryPorts,
  channel: string,
  done: Answered,
): Cancellable {
  const options = { timeoutMs: ATTEMPT_TIMEOUT_MS };
  const starting = () => done(noAnswer(channel), false);
  const missing = (isSure: boolean) => done(noSuchChannel(channel), isSure);
  const request = bus.request(ANY_ORDERER, new Uint8Array(0), options, ({ kind }) => {
    if (kind === 'noResponders') return starting();
    if (kind !== 'reply') return missing(false);
    discover({ bus, clock }).then(
      (found) => (found.some((each) => each.channel === channel) ? starting() : missing(true)),
      // The connection was closed meanwhile.
      () => missing(false),
    );
  });
  bus.flush();
  return request;
}

/** The refusal if a subject that every orderer of the channel serves has no responders. */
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
