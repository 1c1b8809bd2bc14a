/** An orderer's place in the network. It is sent in the headers of `info` replies. */
import type { BusMessage, HeaderRecord } from '../bus.ts';
import { headerNames } from './subjects.ts';

/** Accepts every value of a Kubernetes zone label. */
export const SITE_PATTERN = /^[\w.-]{1,63}$/;

export interface NetworkView {
  readonly site?: string | undefined;
  /** The name of the NATS server through which the orderer reaches the other members. */
  readonly natsServer?: string | undefined;
  /** Seconds since the last message from each other member. Empty for releases up to 0.7. */
  readonly peerSilence: ReadonlyMap<string, number>;
}

export function networkHeaders({ site, natsServer, peerSilence }: NetworkView): HeaderRecord {
  const silence = Array.from(peerSilence, ([name, seconds]) => `${name}=${seconds}`).join(',');
  return {
    ...(site && { [headerNames.site]: site }),
    // A server's name can contain characters that a header cannot.
    ...(natsServer && { [headerNames.natsServer]: natsServer.replace(/[^!-~]/g, '?') }),
    ...(silence && { [headerNames.peerSilence]: silence }),
  };
}

export function parseNetworkView(reply: BusMessage): NetworkView {
  const pairs = (reply.header(headerNames.peerSilence) ?? '').matchAll(/([a-z0-9-]+)=(\d+)/g);
  return {
    site: reply.header(headerNames.site),
    natsServer: reply.header(headerNames.natsServer),
    peerSilence: new Map(Array.from(pairs, ([, name, seconds]) => [name!, Number(seconds)])),
  };
}
