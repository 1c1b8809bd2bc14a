/**
 * Describes this release for compatibility with adjacent releases: its frame versions, and the
 * configuration fields that the previous release does not support.
 *
 * An orderer reads and writes its own frame version and the previous one. All other modules use
 * only the common layout in `frames/envelope.ts`, and each version defines here how its frames
 * differ from that layout. `peers/peer-versions.ts` tracks what other orderers support.
 */
import {
  type BatchConfig,
  type ChannelSettings,
  type Member,
  type Policies,
  type RaftConfig,
  readU32,
  utf8,
  utf8Decode,
} from '@cairn/ledger';
import { joinPieces, type Payload } from '@cairn/transport';
import { authenticatedVersion, type FrameFault, isHeartbeatFrame } from './frames/index.ts';

export interface FrameVersion {
  /** The first byte of each frame. */
  readonly number: number;
  /**
   * Maximum number of bytes that `write` adds. MACs are appended after `write` and removed before
   * `read`.
   */
  readonly extraBytes: number;
  /**
   * Converts a frame from the common layout to this version, leaving the version byte unchanged.
   * Heartbeat frames also list the configuration fields that the sender supports.
   */
  write(frame: Payload, configFields: readonly string[]): Payload;
  /** Converts a frame to the common layout. Never throws. */
  read(bytes: Uint8Array): Uint8Array | FrameFault;
  /** Returns the configuration fields listed in a heartbeat frame, including unknown ones. */
  configFieldsIn(bytes: Uint8Array): readonly string[];
}

/** A configuration field that older orderers reject as unknown. */
export interface ConfigField {
  /** The field's path, such as `policies.writers`. */
  readonly name: string;
  isIn(settings: ChannelSettings): boolean;
}

export interface Release {
  /**
   * The previous release's frame version followed by this release's, or one entry if they are the
   * same.
   */
  readonly frames: readonly [FrameVersion, ...FrameVersion[]];
  /** The fields that must be advertised. An orderer that lists no fields supports none of these. */
  readonly configFields: readonly ConfigField[];
  /**
   * The kinds of frames that are sent only to processes that advertise them. They are listed with
   * the configuration fields, where older releases ignore unknown names.
   */
  readonly optionalFrames?: readonly OptionalFrame[];
}

export type OptionalFrame = 'frames.health';

/** An orderer whose frames this orderer cannot read. */
export interface IncompatibleOrderer {
  readonly name: string;
  /** The version of its frames. */
  readonly version: number;
  /** Describes the problem and how to fix it. */
  readonly message: string;
}

/** Reports which releases the other members of a channel run. */
export interface PeerCompatibility {
  /** Returns those of the given orderers whose frames this orderer cannot read. */
  incompatibleAmong(orderers: Iterable<{ readonly name: string }>): readonly IncompatibleOrderer[];
  /**
   * Returns a message if some orderers must be upgraded before the settings `next` can apply, or
   * null if all members support those settings.
   */
  whyTooOld(before: ChannelSettings, next: ChannelSettings): string | null;
}

const fieldNamesLengthBytes = 4;
const fieldNamesBytesMax = 256;

/** Version 6. Heartbeat frame := common layout | field names | byte length of the names (u32). */
const version6: FrameVersion = {
  number: authenticatedVersion,
  extraBytes: fieldNamesBytesMax + fieldNamesLengthBytes,
  write(frame, configFields) {
    const bytes = frame instanceof Uint8Array ? frame : frame[0]!;
    if (!isHeartbeatFrame(bytes)) return frame;
    const names = utf8(configFields.join(' '));
    const length = Buffer.alloc(fieldNamesLengthBytes);
    length.writeUInt32BE(names.length);
    return Buffer.concat([joinPieces(frame), names, length]);
  },
  read(bytes) {
    if (!isHeartbeatFrame(bytes)) return bytes;
    const end = bytes.length - fieldNamesLengthBytes;
    const namesAt = end < 0 ? -1 : end - readU32(bytes, end);
    return namesAt < 0 ? 'truncated' : bytes.subarray(0, namesAt);
  },
  configFieldsIn(bytes) {
    const end = bytes.length - fieldNamesLengthBytes;
    const namesBytes = readU32(bytes, end);
    if (namesBytes === 0) return [];
    return (utf8Decode(bytes.subarray(end - namesBytes, end)) ?? '').split(' ');
  },
};

type OptionalKeysOf<T> = {
  [Field in keyof T & string]-?: object extends Pick<T, Field> ? Field : never;
}[keyof T & string];

type OptionalField =
  | OptionalKeysOf<ChannelSettings>
  | `batch.${OptionalKeysOf<BatchConfig>}`
  | `members.${OptionalKeysOf<Member>}`
  | `policies.${OptionalKeysOf<Policies>}`
  | `raft.${OptionalKeysOf<RaftConfig>}`;

/**
 * Every optional configuration field. An administrator can set a field once all members have
 * advertised support for it. Null marks a field that needs no advertising, because it is supported
 * by every release that can share a cluster with this release or the previous one.
 */
const optionalFields: Readonly<Record<OptionalField, ConfigField['isIn'] | null>> = {
  removed: null,
  'policies.admins': null,
  'policies.writers': ({ policies }) => policies.writers !== undefined,
  'policies.fabricAdapters': ({ policies }) => policies.fabricAdapters !== undefined,
};

export const thisRelease: Release = {
  frames: [version6],
  optionalFrames: ['frames.health'],
  configFields: Object.entries(optionalFields).flatMap(([name, isIn]) =>
    isIn === null ? [] : [{ name, isIn }],
  ),
};
