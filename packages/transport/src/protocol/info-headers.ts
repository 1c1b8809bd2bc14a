/** The headers of `info` replies, in which an orderer reports its clock, disk and network. */
import type { BusMessage, HeaderRecord } from '../bus.ts';
import { headerNames } from './subjects.ts';

/** Returns the orderer's wall clock time, or undefined if it is absent. */
export const clockIn = (reply: BusMessage): number | undefined =>
  countIn(reply.header(headerNames.timeMs)) ?? undefined;

/** Whether the orderer is drained, so that it leads only channels that no other voter can lead. */
export const isDrainedIn = (reply: BusMessage): boolean =>
  reply.header(headerNames.drained) !== undefined;

/**
 * The states in which an orderer waits for its owner's consent. An `unjoined` orderer has no copy of
 * the channel. A `withdrawn` orderer keeps its copy, but does not serve it.
 */
export const consentStates = ['unjoined', 'withdrawn'] as const;
export type ConsentState = (typeof consentStates)[number];

/** Reads a `NOT_FOUNDED` reply. Returns undefined if the orderer would accept an invitation. */
export const consentStateIn = (reply: BusMessage): ConsentState | undefined =>
  consentStates.find((state) => state === reply.header(headerNames.consent));

/** In a request, `true` asks the orderer for its verdict. The reply then has the verdict as JSON. */
export const HEALTH_HEADER = 'Cairn-Health';

/** A warning is raised if a disk will be full in fewer days than this. */
export const DISK_WARNING_DAYS = 14;

/** An orderer's disk usage forecast. */
export interface DiskOutlook {
  /** Free bytes above the reserve. */
  readonly roomBytes: number;
  /** The growth rate of the data files, or null if it is not known yet. */
  readonly bytesPerDay: number | null;
}

/**
 * Returns the number of full days until the free space drops to the reserve. Returns null if that is
 * unknown, and `Infinity` if the data is not growing.
 */
export function diskDaysLeft({ roomBytes, bytesPerDay }: DiskOutlook): number | null {
  if (roomBytes <= 0) return 0;
  return bytesPerDay === null ? null : Math.floor(roomBytes / bytesPerDay);
}

export function diskHeaders({ roomBytes, bytesPerDay }: DiskOutlook): Record<string, string> {
  if (!Number.isFinite(roomBytes)) return {};
  const headers = { [headerNames.diskRoomBytes]: String(roomBytes) };
  if (bytesPerDay === null) return headers;
  return { ...headers, [headerNames.diskBytesPerDay]: String(bytesPerDay) };
}

/** Returns null if the orderer does not report its disk usage. */
export function parseDiskOutlook(reply: BusMessage): DiskOutlook | null {
  const roomBytes = countIn(reply.header(headerNames.diskRoomBytes));
  if (roomBytes === null) return null;
  return { roomBytes, bytesPerDay: countIn(reply.header(headerNames.diskBytesPerDay)) };
}

const countIn = (text: string | undefined): number | null =>
  text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : null;

/** Accepts every value of a Kubernetes zone label. */
export const SITE_PATTERN = /^[\w.-]{1,63}$/;

/** An orderer's location in the network. */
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
