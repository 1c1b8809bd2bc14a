/**
 * Message authentication codes (MACs) for frames. A frame has one MAC per receiver, under a key
 * that only the sender and that receiver can derive.
 *
 *   authenticated frame := frame | challenge u64 | response u64 | start u32 | count u64
 *                        | one MAC per receiver
 *   MAC    := first 16 bytes of HMAC-SHA256(key, digest)
 *   digest := SHA-256 of everything before the MACs, excluding block bodies
 *   key    := HKDF-SHA256(X25519(own, other), "cairn-mac-v1" 0x00 | sender key | receiver key)
 *
 * `challenge` and `response` appear only in `heartbeats` frames. `start` is the random id of the
 * sending process, and `count` is its frame counter. The MAC covers block headers, which contain
 * the Merkle roots of the bodies, so a receiver must verify the body of every block that it
 * accepts. docs/internals/design-decisions.md explains why. No function here throws on received
 * bytes.
 */
import {
  BODY_OFFSET,
  ByteWriter,
  type Crypto,
  concatBytes,
  type KeyPair,
  readU32,
  readU64,
  utf8,
} from '@cairn/ledger';
import { isPieces, joinPieces, type Payload, type Pieces } from '@cairn/transport';
import type { FrameFault } from './bytes.ts';
import { envelopeBytesOf, envelopeOf, kindOf, macBytes, markAuthenticated } from './envelope.ts';
import { entryHeaderBytes } from './raft-messages.ts';

const hashBytes = 32;
const padBytes = 64;
const frameNumbersBytes = 4 + 8;
const greetingBytes = 8 + 8;
/** Term, previous index and term, commit index, and number of entries. */
const appendHeaderBytes = 4 * 8 + 4;

/** HMAC-SHA256 with a fixed key, for 32-byte messages. */
export class MacKey {
  readonly #crypto: Crypto;
  /** The inputs of the inner and outer hash (padded key, then message), reused for every MAC. */
  readonly #inner = new Uint8Array(padBytes + hashBytes).fill(0x36, 0, padBytes);
  readonly #outer = new Uint8Array(padBytes + hashBytes).fill(0x5c, 0, padBytes);
  readonly #mac = new Uint8Array(hashBytes);

  constructor(crypto: Crypto, key: Uint8Array) {
    this.#crypto = crypto;
    for (let at = 0; at < hashBytes; at++) {
      this.#inner[at]! ^= key[at]!;
      this.#outer[at]! ^= key[at]!;
    }
  }

  /** Computes a MAC. The result is valid only until the next call. */
  macOf(digest: Uint8Array): Uint8Array {
    this.#inner.set(digest, padBytes);
    this.#crypto.sha256Into(this.#inner, this.#outer, padBytes);
    this.#crypto.sha256Into(this.#outer, this.#mac, 0);
    return this.#mac;
  }
}

export interface MacKeys {
  readonly sending: MacKey;
  readonly receiving: MacKey;
}

/** Derives the MAC keys between the owner of a key pair and the owner of another signing key. */
export function macKeysOf(crypto: Crypto, own: KeyPair, other: Uint8Array): MacKeys {
  // HKDF (RFC 5869) without a salt; one block is enough for 32 bytes.
  const secret = hmac(crypto, new Uint8Array(hashBytes), own.agree(other));
  const keyOf = (from: Uint8Array, to: Uint8Array): MacKey => {
    const info = concatBytes(utf8('cairn-mac-v1\0'), from, to, Uint8Array.of(1));
    return new MacKey(crypto, hmac(crypto, secret, info));
  };
  return { sending: keyOf(own.publicKey, other), receiving: keyOf(other, own.publicKey) };
}

function hmac(crypto: Crypto, key: Uint8Array, message: Uint8Array): Uint8Array {
  const padded = (pad: number): Uint8Array =>
    Uint8Array.from({ length: padBytes }, (_, at) => (key[at] ?? 0) ^ pad);
  const inner = crypto.sha256(concatBytes(padded(0x36), message));
  return crypto.sha256(concatBytes(padded(0x5c), inner));
}

/** Identifies a frame by its sending process and that process's frame counter. */
export interface FrameNumbers {
  readonly start: number;
  readonly count: number;
}

/** The challenge and response in heartbeat frames (see `peers/arrivals.ts`). */
export interface Greeting {
  /** A challenge that the receiver must echo. */
  readonly challenge: number;
  /** The latest challenge that the sender has received from the receiver, or 0 for none. */
  readonly response: number;
}

/** Returns the maximum number of bytes that authentication adds to a frame. */
export const macTrailerBytes = (receivers: number): number =>
  greetingBytes + frameNumbersBytes + receivers * macBytes;

/**
 * Appends the MACs without copying large pieces. `keys` must be in the order of the frame's
 * receivers.
 */
export function addMacs(
  crypto: Crypto,
  frame: Payload,
  keys: readonly MacKey[],
  trailer: FrameNumbers & Greeting & { readonly version: number },
): Payload {
  const { version, start, count, challenge, response } = trailer;
  const [first, ...others] = isPieces(frame) ? frame : [frame];
  const head = new ByteWriter(first!.length + macTrailerBytes(keys.length)).put(first!);
  markAuthenticated(head.finish(), version);
  const end = others.length === 0 ? head : new ByteWriter();
  const written = (): Pieces =>
    end === head ? [head.finish()] : [head.finish(), ...others, end.finish()];
  if (kindOf(first!) === 'heartbeats') end.u64(challenge).u64(response);
  end.u32(start).u64(count);
  if (!digestInto(crypto, written()))
    throw new RangeError('cannot authenticate a malformed outgoing frame');
  for (const key of keys) end.put(key.macOf(digest).subarray(0, macBytes));
  return written();
}

/** A received frame whose MACs have not been verified yet. */
export class AuthenticatedFrame implements FrameNumbers, Greeting {
  /** A view of the frame up to the end of its body. */
  readonly frame: Uint8Array;
  readonly start: number;
  readonly count: number;
  readonly challenge: number;
  readonly response: number;
  readonly #bytes: Uint8Array;
  readonly #macsAt: number;

  constructor(bytes: Uint8Array, macsAt: number, frameBytes: number) {
    this.#bytes = bytes;
    this.#macsAt = macsAt;
    this.frame = bytes.subarray(0, frameBytes);
    const numbersAt = macsAt - frameNumbersBytes;
    this.start = readU32(bytes, numbersAt);
    this.count = readU64(bytes, numbersAt + 4);
    const isGreeting = frameBytes < numbersAt;
    this.challenge = isGreeting ? readU64(bytes, frameBytes) : 0;
    this.response = isGreeting ? readU64(bytes, frameBytes + 8) : 0;
  }

  /**
   * Returns the owner whose key verifies one of the frame's MACs, or undefined if there is none.
   */
  keyAmong<Owner extends { readonly receiving: MacKey }>(
    crypto: Crypto,
    owners: readonly Owner[],
  ): Owner | undefined {
    if (owners.length === 0 || !digestInto(crypto, [this.#bytes.subarray(0, this.#macsAt)])) {
      return undefined;
    }
    return owners.find(({ receiving }) => this.#hasMac(receiving.macOf(digest)));
  }

  #hasMac(mac: Uint8Array): boolean {
    for (let from = this.#macsAt; from < this.#bytes.length; from += macBytes) {
      // Compare in constant time.
      let difference = 0;
      for (let at = 0; at < macBytes; at++) difference |= this.#bytes[from + at]! ^ mac[at]!;
      if (difference === 0) return true;
    }
    return false;
  }
}

/** Parses the authentication trailer of a frame of any version. */
export function readMacs(bytes: Uint8Array): AuthenticatedFrame | FrameFault {
  const envelope = envelopeOf(bytes);
  if (typeof envelope === 'string') return envelope;
  const { kind, receivers } = envelope;
  const macsAt = bytes.length - receivers * macBytes;
  const frameBytes = macsAt - frameNumbersBytes - (kind === 'heartbeats' ? greetingBytes : 0);
  if (frameBytes < envelopeBytesOf(bytes)) return 'truncated';
  const parsed = new AuthenticatedFrame(bytes, macsAt, frameBytes);
  const { count, challenge, response } = parsed;
  return [count, challenge, response].includes(Number.NaN) ? 'unsafeInteger' : parsed;
}

/** The output of `digestInto`, valid until its next call. */
const digest = new Uint8Array(hashBytes);

/**
 * Computes a frame's digest. Returns false if the frame is an append that is too short for its
 * entries.
 */
function digestInto(crypto: Crypto, pieces: Pieces): boolean {
  const isAppend = kindOf(pieces[0]!) === 'append';
  const covered = isAppend ? withoutBodies(pieces) : joinPieces(pieces);
  if (covered === null) return false;
  crypto.sha256Into(covered, digest, 0);
  return true;
}

/** A scratch buffer, reused for each append. */
const scratchWriter = new ByteWriter();

/**
 * Returns an append with its block bodies removed but their lengths kept, or null if it is too
 * short for its entries. The result is valid until the next call.
 */
function withoutBodies(pieces: Pieces): Uint8Array | null {
  scratchWriter.length = 0;
  let [piece, offset, newestU32] = [0, 0, 0];
  /**
   * Advances by `count` bytes, crossing pieces as needed. Returns false if too few bytes remain.
   */
  const pass = (count: number, isCovered: boolean): boolean => {
    for (let left = count; left > 0;) {
      const bytes = pieces[piece];
      if (bytes === undefined) return false;
      const end = offset + Math.min(left, bytes.length - offset);
      if (isCovered) scratchWriter.put(bytes.subarray(offset, end));
      if (isCovered && end >= 4) newestU32 = readU32(bytes, end - 4);
      left -= end - offset;
      offset = end;
      if (end < bytes.length) continue;
      piece += 1;
      offset = 0;
    }
    return true;
  };
  if (!pass(envelopeBytesOf(pieces[0]!) + appendHeaderBytes, true)) return null;
  for (let entries = newestU32; entries > 0; entries--) {
    if (!pass(entryHeaderBytes, true)) return null;
    const length = newestU32;
    const headBytes = Math.min(length, BODY_OFFSET);
    if (!pass(headBytes, true) || !pass(length - headBytes, false)) return null;
  }
  pass(Number.POSITIVE_INFINITY, true);
  return scratchWriter.finish();
}
