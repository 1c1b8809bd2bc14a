/**
 * A fictional next release, for testing mixed clusters. It has version 7 frames, one more field in
 * the configuration, and one more field in each stored record.
 *
 *   version 7 frame := version 6 frame, with 7 as the first byte and one extra byte after the body
 *
 * `frozen: true` stands in for the new configuration field. All orderers in a test parse
 * configurations with the same code, so a truly unknown field could never be ordered.
 */
import { crc32 } from 'node:zlib';
import { type FrameVersion, type Release, thisRelease } from '@cairn/orderer';
import { joinPieces } from '@cairn/transport';

const [version6] = thisRelease.frames;

const MARK = 0x77;

const version7: FrameVersion = {
  number: 7,
  extraBytes: version6.extraBytes + 1,
  write: (frame, names) => Uint8Array.from([...joinPieces(version6.write(frame, names)), MARK]),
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
 * With a mutant from `simulation/mutants/release-mutants.ts`, the next release rejects transactions
 * larger than this, while the current release accepts them.
 */
export const NEW_BYTES_MAX = 200;

/** The release after the next one. It no longer reads version 6. */
export const releaseAfterNext: Release = {
  frames: [version7, { ...version7, number: 8 }],
  configFields: nextRelease.configFields,
};

/**
 * Tables whose records cannot be extended: blocks, and the id index's pages, entries and filters.
 */
const FULL = ['B', 'X', 'e', 'f', 'p'];
const ofChannel = (key: string): boolean => key.charCodeAt(0) === 0x10;

/** Appends a field to every extensible record, as the next release would. */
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
