/**
 * Tracks what the other orderers support: the frame versions that they read and the configuration
 * fields that they understand.
 *
 * Invariants:
 * - An orderer is sent the older version until it has sent a heartbeat frame in the newer one.
 * - Advertised support applies only to the process that advertised it, because the orderer may be
 *   rolled back.
 * - An orderer is reported as unreadable only if none of its frames can be read. Some frames in an
 *   unknown version are normal, because the next release advertises its newer version alongside the
 *   common one.
 */
import type { ChannelSettings, Member } from '@cairn/ledger';
import type { Payload } from '@cairn/transport';
import type {
  FrameVersion,
  IncompatibleOrderer,
  OptionalFrame,
  PeerCompatibility,
  Release,
} from '../release.ts';
import { type Peer, peerIdOf } from './peer.ts';
import { CACHED_NAMES_MAX } from './peer-table.ts';

interface Advertised {
  /** The random number that identifies the peer's current process (`starts.ts`). */
  readonly nonce: number;
  readonly version: FrameVersion;
  readonly configFields: readonly string[];
}

interface IncompatiblePeer {
  /** The oldest frame version that the peer sends. The peer also advertises its newest version. */
  version: number;
  /** The tick of the first unreadable frame since the last readable one. */
  readonly sinceTick: number;
  atTick: number;
}

/** In 100 ms ticks. Every orderer sends a heartbeat frame at least every two seconds. */
const INCOMPATIBLE_EXPIRY_TICKS = 30;
const FORGET_INCOMPATIBLE_TICKS = 100;

export class PeerVersions implements PeerCompatibility {
  readonly #release: Release;
  readonly #ordererName: string;
  /** The version that all adjacent releases can read. */
  readonly #common: FrameVersion;
  readonly newest: FrameVersion;
  readonly #configFields: readonly string[];
  /** Keyed by `Peer.id`. */
  readonly #advertised = new Map<string, Advertised>();
  readonly #incompatible = new Map<string, IncompatiblePeer>();
  #ticks = 0;

  constructor(release: Release, ordererName: string) {
    this.#ordererName = ordererName;
    this.#release = release;
    this.#common = release.frames[0];
    this.newest = release.frames.at(-1)!;
    this.#configFields = [
      ...release.configFields.map(({ name }) => name),
      ...(release.optionalFrames ?? []),
    ];
  }

  /** Returns whether both this release and the peer's current process support a kind of frame. */
  canExchange({ id }: Pick<Peer, 'id'>, frame: OptionalFrame): boolean {
    const advertised = this.#advertised.get(id)?.configFields ?? [];
    return this.#configFields.includes(frame) && advertised.includes(frame);
  }

  /** Returns the version to use for frames to this orderer. */
  versionFor({ id }: Pick<Peer, 'id'>): FrameVersion {
    return this.#advertised.get(id)?.version ?? this.#common;
  }

  /** Returns the version that is used for all of these orderers, or null if they differ. */
  versionForAll(peers: readonly Peer[]): FrameVersion | null {
    const [first = null, ...others] = peers.map((peer) => this.versionFor(peer));
    return others.every((version) => version === first) ? first : null;
  }

  write(frame: Payload, version: FrameVersion): Payload {
    return version.write(frame, this.#configFields);
  }

  /** Returns a frame's version, or null if this orderer cannot read it. */
  versionOf(from: string, bytes: Uint8Array): FrameVersion | null {
    const number = bytes[0];
    if (number === this.newest.number) return this.newest;
    if (number === this.#common.number) return this.#common;
    if (number !== undefined) this.#noteIncompatible(from, number);
    return null;
  }

  #noteIncompatible(from: string, version: number): void {
    const before = this.#incompatible.get(from);
    if (before !== undefined) {
      before.atTick = this.#ticks;
      before.version = Math.min(before.version, version);
    } else if (this.#incompatible.size < CACHED_NAMES_MAX) {
      this.#incompatible.set(from, { version, sinceTick: this.#ticks, atTick: this.#ticks });
    }
  }

  /** Records an accepted heartbeat frame. `bytes` excludes the MACs. */
  heard({ id, name }: Peer, version: FrameVersion, bytes: Uint8Array, nonce: number): void {
    if (this.#incompatible.size > 0) this.#incompatible.delete(name);
    const before = this.#advertised.get(id);
    // Update the record only if the peer has restarted or advertises a newer version. Frames in the
    // older version might still be in flight, and must not downgrade the record.
    const isKnown = before?.version === version || before?.version === this.newest;
    if (before?.nonce === nonce && isKnown) return;
    this.#advertised.set(id, { nonce, version, configFields: version.configFieldsIn(bytes) });
  }

  /**
   * Returns a message if some members must be upgraded before the settings `next` can apply, and
   * null otherwise. Existing members are assumed to support the fields that are already set. A new
   * member that has not sent anything yet is assumed to support all fields.
   */
  whyTooOld(before: ChannelSettings, next: ChannelSettings): string | null {
    for (const { name: field, isIn } of this.#release.configFields) {
      if (!isIn(next)) continue;
      const wasIn = isIn(before);
      const isOld = ({ name, key }: Member): boolean => {
        const isNew = !before.members.some((member) => member.name === name);
        if (name === this.#ordererName || (wasIn && !isNew)) return false;
        const advertised = this.#advertised.get(peerIdOf(name, key));
        return advertised === undefined ? !isNew : !advertised.configFields.includes(field);
      };
      const names = next.members.filter(isOld).map(({ name }) => name);
      if (names.length > 0) return tooOld(field, names);
    }
    return null;
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#incompatible.size === 0) return;
    for (const [name, { atTick }] of this.#incompatible) {
      if (this.#ticks - atTick > FORGET_INCOMPATIBLE_TICKS) this.#incompatible.delete(name);
    }
  }

  /** Returns those of the given orderers whose frames this orderer cannot read. */
  incompatibleAmong(orderers: Iterable<{ readonly name: string }>): readonly IncompatibleOrderer[] {
    if (this.#incompatible.size === 0) return [];
    return Array.from(orderers).flatMap(({ name }) => {
      const unread = this.#incompatible.get(name);
      if (unread === undefined || this.#ticks - unread.sinceTick < INCOMPATIBLE_EXPIRY_TICKS)
        return [];
      const { version } = unread;
      return [{ name, version, message: this.#describeMismatch(name, version) }];
    });
  }

  #describeMismatch(name: string, version: number): string {
    const known = this.#release.frames.map(({ number }) => number).join(' and ');
    const older = version > this.newest.number ? this.#ordererName : name;
    return `${name} sends frames of version ${version}, and ${this.#ordererName} reads only version ${known}: they cannot order together. Upgrade ${older}.`;
  }
}

const tooOld = (field: string, names: readonly string[]): string =>
  `${names.join(', ')} ${names.length === 1 ? 'has' : 'have'} not reported support for ${field}. Upgrade or start every member, wait ten seconds, and try again.`;
