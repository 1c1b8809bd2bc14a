/**
 * Remembers the channels to which an administrator has added this orderer, until the orderer has
 * created its copy. A damaged record counts as missing, and the administrator can announce it again.
 */
import { type Disk, type DiskOperation, remove } from './disk.ts';
import { announcementKey } from './format/keys.ts';
import { fields, put, readIntact } from './format/records.ts';

/** Only the presence of a record matters. */
const codec = fields<Record<never, never>>({});

export class Announcements {
  readonly #disk: Disk;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  has(channelId: Uint8Array): boolean {
    return readIntact(this.#disk, announcementKey(channelId), codec) !== null;
  }

  /** Calls `done` once the announcement is durable. */
  add(channelId: Uint8Array, done: () => void): void {
    this.#disk.commit([put(announcementKey(channelId), codec, {})], done);
  }

  /** Returns the operations that use up an announcement, which is valid for one join. */
  removalsFor(channelId: Uint8Array): DiskOperation[] {
    return this.has(channelId) ? [remove(announcementKey(channelId))] : [];
  }
}
