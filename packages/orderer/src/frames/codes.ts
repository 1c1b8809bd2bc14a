/**
 * Authentication codes of frames: one for each receiver, under a key that only it and the sender
 * can compute.
 *
 *   coded frame := frame | question u64 | answer u64 | start u32 | count u64 | a code for each receiver
 *                  `question` and `answer` only in `heartbeats`
 *   code        := first 16 bytes of HMAC-SHA256(key, digest)
 *   digest      := SHA-256 of the frame up to the codes, without the bodies of blocks
 *   key         := HKDF-SHA256(X25519(own, other), "cairn-mac-v1\0" | sender's key | receiver's key)
 *
 * `start` is the number that the sender's process drew, `count` numbers its frames. A receiver that
 * accepts a frame must verify the bodies of its blocks, which the covered headers contain the roots
 * of. docs/internals/design-decisions.md says why. Nothing here throws for bytes that have arrived.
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
import { isPieces, type Payload, type Pieces, whole } from '@cairn/transport';
import type { FrameFault } from './bytes.ts';
import { codeBytes, envelopeBytesOf, envelopeOf, kindOf, withCodes } from './envelope.ts';
import { entryHeaderBytes } from './raft-messages.ts';

const hashBytes = 32;
const padBytes = 64;
const numbersBytes = 4 + 8;
const greetingBytes = 8 + 8;
/** Term, previous index and term, commit index, and number of entries. */
const appendBytes = 4 * 8 + 4;

/** HMAC-SHA256 under one key, for messages of 32 bytes. */
export class CodeKey {
  readonly #crypto: Crypto;
  /** Padded key and message, of the inner and of the outer hash. Reused for every code. */
  readonly #inner = new Uint8Array(padBytes + hashBytes).fill(0x36, 0, padBytes);
  readonly #outer = new Uint8Array(padBytes + hashBytes).fill(0x5c, 0, padBytes);
  readonly #code = new Uint8Array(hashBytes);

  constructor(crypto: Crypto, key: Uint8Array) {
    this.#crypto = crypto;
    for (let at = 0; at < hashBytes; at++) {
      this.#inner[at]! ^= key[at]!;
      this.#outer[at]! ^= key[at]!;
    }
  }

  /** Valid until the next call. */
  codeOf(digest: Uint8Array): Uint8Array {
    this.#inner.set(digest, padBytes);
    this.#crypto.sha256Into(this.#inner, this.#outer, padBytes);
    this.#crypto.sha256Into(this.#outer, this.#code, 0);
    return this.#code;
  }
}

export interface CodeKeys {
  readonly sending: CodeKey;
  readonly receiving: CodeKey;
}

/** The keys between the owner of a key pair and that of another signing key. */
export function codeKeysOf(crypto: Crypto, own: KeyPair, other: Uint8Array): CodeKeys {
  // HKDF (RFC 5869) without a salt; one block is enough for 32 bytes.
  const secret = hmac(crypto, new Uint8Array(hashBytes), own.agree(other));
  const keyOf = (from: Uint8Array, to: Uint8Array): CodeKey => {
    const info = concatBytes(utf8('cairn-mac-v1\0'), from, to, Uint8Array.of(1));
    return new CodeKey(crypto, hmac(crypto, secret, info));
  };
  return { sending: keyOf(own.publicKey, other), receiving: keyOf(other, own.publicKey) };
}

function hmac(crypto: Crypto, key: Uint8Array, message: Uint8Array): Uint8Array {
  const padded = (pad: number): Uint8Array =>
    Uint8Array.from({ length: padBytes }, (_, at) => (key[at] ?? 0) ^ pad);
  const inner = crypto.sha256(concatBytes(padded(0x36), message));
  return crypto.sha256(concatBytes(padded(0x5c), inner));
}

/** Says which frame of which process this is. */
export interface FrameNumbers {
  readonly start: number;
  readonly count: number;
}

/** In heartbeat frames; see `orderer/src/peers/arrivals.ts`. */
export interface Greeting {
  /** A number that the receiver has to return. */
  readonly question: number;
  /** The newest number of the receiver that the sender has heard; 0 for none. */
  readonly answer: number;
}

/** Bytes by which a frame for so many receivers grows. */
export const codesBytes = (receivers: number): number =>
  greetingBytes + numbersBytes + receivers * codeBytes;

/** Large pieces are not copied. The keys have the order of the receivers in the frame. */
export function addCodes(
  crypto: Crypto,
  frame: Payload,
  keys: readonly CodeKey[],
  {
    version,
    start,
    count,
    question,
    answer,
  }: FrameNumbers & Greeting & { readonly version: number },
): Payload {
  const [first, ...others] = isPieces(frame) ? frame : [frame];
  const head = new ByteWriter(first!.length + codesBytes(keys.length)).put(first!);
  withCodes(head.finish(), version);
  const end = others.length === 0 ? head : new ByteWriter();
  const written = (): Pieces =>
    end === head ? [head.finish()] : [head.finish(), ...others, end.finish()];
  if (kindOf(first!) === 'heartbeats') end.u64(question).u64(answer);
  end.u32(start).u64(count);
  if (!digestInto(crypto, written())) throw new RangeError('an own frame is not well-formed');
  for (const key of keys) end.put(key.codeOf(digest).subarray(0, codeBytes));
  return written();
}

/** A frame with codes that has arrived. Which of its senders' keys fits is not known yet. */
export class CodedFrame implements FrameNumbers, Greeting {
  /** The frame without everything that follows its body. A view. */
  readonly frame: Uint8Array;
  readonly start: number;
  readonly count: number;
  readonly question: number;
  readonly answer: number;
  readonly #bytes: Uint8Array;
  readonly #codesAt: number;

  constructor(bytes: Uint8Array, codesAt: number, frameBytes: number) {
    this.#bytes = bytes;
    this.#codesAt = codesAt;
    this.frame = bytes.subarray(0, frameBytes);
    const numbersAt = codesAt - numbersBytes;
    this.start = readU32(bytes, numbersAt);
    this.count = readU64(bytes, numbersAt + 4);
    const isGreeting = frameBytes < numbersAt;
    this.question = isGreeting ? readU64(bytes, frameBytes) : 0;
    this.answer = isGreeting ? readU64(bytes, frameBytes + 8) : 0;
  }

  /** The key among these under which a code was made for this receiver; undefined: none. */
  keyAmong<Owner extends { readonly receiving: CodeKey }>(
    crypto: Crypto,
    owners: readonly Owner[],
  ): Owner | undefined {
    if (owners.length === 0 || !digestInto(crypto, [this.#bytes.subarray(0, this.#codesAt)])) {
      return undefined;
    }
    return owners.find(({ receiving }) => this.#hasCode(receiving.codeOf(digest)));
  }

  #hasCode(code: Uint8Array): boolean {
    for (let from = this.#codesAt; from < this.#bytes.length; from += codeBytes) {
      // Takes the same time wherever the codes differ.
      let difference = 0;
      for (let at = 0; at < codeBytes; at++) difference |= this.#bytes[from + at]! ^ code[at]!;
      if (difference === 0) return true;
    }
    return false;
  }
}

/** Reads the end of a frame of any version with codes. */
export function readCodes(bytes: Uint8Array): CodedFrame | FrameFault {
  const envelope = envelopeOf(bytes);
  if (typeof envelope === 'string') return envelope;
  const { kind, receivers } = envelope;
  const codesAt = bytes.length - receivers * codeBytes;
  const frameBytes = codesAt - numbersBytes - (kind === 'heartbeats' ? greetingBytes : 0);
  if (frameBytes < envelopeBytesOf(bytes)) return 'truncated';
  const coded = new CodedFrame(bytes, codesAt, frameBytes);
  const { count, question, answer } = coded;
  return [count, question, answer].includes(Number.NaN) ? 'unsafeInteger' : coded;
}

/** The result of `digestInto`: valid until its next call. */
const digest = new Uint8Array(hashBytes);

/** False if the frame is an append whose entries do not fit into it. */
function digestInto(crypto: Crypto, pieces: Pieces): boolean {
  const isAppend = kindOf(pieces[0]!) === 'append';
  const covered = isAppend ? withoutBodies(pieces) : whole(pieces);
  if (covered === null) return false;
  crypto.sha256Into(covered, digest, 0);
  return true;
}

/** Used for one append at a time. */
const covered = new ByteWriter();

/**
 * An append without the bodies of its blocks, but with their lengths. Valid until the next call.
 * Null if it is too short for its entries.
 */
function withoutBodies(pieces: Pieces): Uint8Array | null {
  covered.length = 0;
  let [piece, offset, newestU32] = [0, 0, 0];
  /** Passes over bytes, which may go on in the next piece. False if fewer are left. */
  const pass = (count: number, isCovered: boolean): boolean => {
    for (let left = count; left > 0; ) {
      const bytes = pieces[piece];
      if (bytes === undefined) return false;
      const end = offset + Math.min(left, bytes.length - offset);
      if (isCovered) covered.put(bytes.subarray(offset, end));
      if (isCovered && end >= 4) newestU32 = readU32(bytes, end - 4);
      left -= end - offset;
      offset = end;
      if (end < bytes.length) continue;
      piece += 1;
      offset = 0;
    }
    return true;
  };
  if (!pass(envelopeBytesOf(pieces[0]!) + appendBytes, true)) return null;
  for (let entries = newestU32; entries > 0; entries--) {
    if (!pass(entryHeaderBytes, true)) return null;
    const length = newestU32;
    const headBytes = Math.min(length, BODY_OFFSET);
    if (!pass(headBytes, true) || !pass(length - headBytes, false)) return null;
  }
  pass(Number.POSITIVE_INFINITY, true);
  return covered.finish();
}
