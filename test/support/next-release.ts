/**
 * The neighbour of today's release.
 *
 * The release before speaks as today's. The next one is made up: frames of version 7, one more field in
 * the configuration, and one more in each stored record.
 *
 *   frame of version 7 := frame of version 6, but the first byte is 7, and one byte follows the body
 *
 * `frozen: true` plays the part of the new field: every orderer of a test reads configurations with
 * the same code, so a field that is really unknown could not be ordered at all.
 */
import { crc32 } from 'node:zlib';
import { type FrameVersion, type Release, thisRelease } from '@cairn/orderer';
import { whole } from '@cairn/transport';

const [version6] = thisRelease.frames;

const MARK = 0x77;

const version7: FrameVersion = {
  ...{ number: 7, extraBytes: version6.extraBytes + 1 },
  write: (frame, names) => Uint8Array.from([...whole(version6.write(frame, names)), MARK]),
  read(bytes) {
    if (bytes.at(-1) !== MARK) return 'truncated';
    const frame = Uint8Array.from(bytes.subarray(0, -1));
    frame[0] = version6.number;
    return version6.read(frame);
  },
  configFieldsIn: (bytes) => version6.configFieldsIn(bytes.subarray(0, -1)),
};

export const newField = 'frozen';

export const nextRelease: Release = {
  frames: [version6, version7],
  configFields: [{ name: newField, isIn: ({ frozen }) => frozen }],
};

/**
 * Where a run gives the next release a new rule (`simulation/mutants/of-releases.ts`), it refuses larger
 * transactions than this, and today's release takes them.
 */
export const NEW_BYTES_MAX = 200;

/** The release after it no longer reads version 6. */
export const releaseAfterNext: Release = {
  frames: [version7, { ...version7, number: 8 }],
  configFields: nextRelease.configFields,
};

/** Tables whose records have no end of their own: blocks, and the pages, entries and filters of the id index. */
const FULL = ['B', 'X', 'e', 'f', 'p'];
const ofChannel = (key: string): boolean => key.charCodeAt(0) === 0x10;

/** Adds a field to the end of every stored record that may grow, as the next release would write it. */
export function growRecords(content: Map<string, Uint8Array>): number {
  let count = 0;
  for (const [key, record] of content) {
    if (ofChannel(key) && FULL.includes(key[5]!)) continue;
    const grown = Buffer.from([...record.subarray(0, -4), 1, 2, 3, 4, 5, 0, 0, 0, 0]);
    const end = grown.length - 4;
    grown.writeUInt32LE(crc32(grown.subarray(0, end), crc32(Buffer.from(key, 'latin1'))), end);
    content.set(key, Uint8Array.from(grown));
    count += 1;
  }
  return count;
}
