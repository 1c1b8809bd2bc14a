/** An orderer's disk usage forecast. It is sent in the headers of `info` replies. */
import type { BusMessage } from '../bus.ts';
import { headerNames } from './subjects.ts';

/** A warning is raised if a disk will be full in fewer days than this. */
export const DISK_DAYS_WANTED = 14;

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
  return bytesPerDay === null
    ? headers
    : { ...headers, [headerNames.diskBytesPerDay]: String(bytesPerDay) };
}

/** Returns null if the orderer does not report its disk usage. */
export function parseDiskOutlook(reply: BusMessage): DiskOutlook | null {
  const roomBytes = countIn(reply.header(headerNames.diskRoomBytes));
  if (roomBytes === null) return null;
  return { roomBytes, bytesPerDay: countIn(reply.header(headerNames.diskBytesPerDay)) };
}

const countIn = (text: string | undefined): number | null =>
  text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : null;
