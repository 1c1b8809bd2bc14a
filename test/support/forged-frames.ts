/**
 * Forges frames with an orderer's real signing key, alongside that orderer's own frames.
 *
 * Their MACs are valid. Receivers accept each sequence number once, so a forged frame reuses the
 * number of a frame that the orderer sent to a different receiver.
 */
import type { Crypto, KeyPair } from '@cairn/ledger';
import { thisRelease } from '@cairn/orderer';
import {
  type AuthenticatedFrame,
  addMacs,
  type Frame,
  type FrameFault,
  type FrameNumbers,
  type Greeting,
  type MacKeys,
  macKeysOf,
  openFrame,
  readMacs,
} from '@cairn/orderer/frames';
import { joinPieces, type Payload } from '@cairn/transport';
import { nextRelease } from './next-release.ts';

const versions = [...thisRelease.frames, ...nextRelease.frames];

/** Parses a frame of any release, without authenticating its sender. */
export function frameIn(payload: Uint8Array): Frame | FrameFault {
  const version = versions.find(({ number }) => number === payload[0]);
  if (version === undefined) return 'unknownVersion';
  const coded = readMacs(payload);
  const bytes = typeof coded === 'string' ? coded : version.read(coded.frame);
  return typeof bytes === 'string' ? bytes : openFrame(bytes);
}

interface Sent {
  readonly subject: string;
  readonly payload: Payload;
  readonly usedFor: Set<string>;
}

export interface Owner {
  readonly name: string;
  readonly signer: KeyPair;
}

const KEPT = 300;
/**
 * How far forged sequence numbers may run ahead of the orderer's own. Receivers drop the orderer's
 * genuine frames with numbers that were already used, so running further ahead would silence the
 * orderer until it restarts.
 */
const AHEAD_MAX = 20;

export class Forger {
  readonly #crypto: Crypto;
  readonly #sent = new Map<string, Sent[]>();
  readonly #keys = new Map<string, MacKeys>();
  #ahead = 0;

  constructor(crypto: Crypto) {
    this.#crypto = crypto;
  }

  /** Records a frame that an orderer has sent. */
  noticed(from: string, subject: string, payload: Payload): void {
    const kind = subject.split('.').at(-3);
    if (kind !== 'raft' && kind !== 'heartbeat') return;
    const sent = this.#sent.get(from) ?? [];
    this.#sent.set(from, sent);
    sent.push({ subject, payload, usedFor: new Set() });
    if (sent.length > 2 * KEPT) sent.splice(0, KEPT);
  }

  /**
   * Adds a MAC from `from` for each receiver, unless that orderer sends no MACs. An orderer that
   * has sent nothing yet is treated as freshly started.
   */
  forge(from: Owner, to: readonly Owner[], frame: Payload): Uint8Array {
    const numbers = this.#numbersFor(from, to);
    if (numbers === null) return joinPieces(frame);
    const version = versions.find(({ number }) => number === numbers.version)!;
    const keys = to.map((each) => this.#keysOf(from, each).sending);
    return joinPieces(addMacs(this.#crypto, version.write(frame, []), keys, numbers));
  }

  /** Returns the sequence numbers of the latest frame from one orderer to another. */
  newest(from: string, to: string): FrameNumbers {
    const isTo = ({ subject }: Sent) => subject.split('.').at(-2) === to;
    return readMacs(
      joinPieces(this.#sent.get(from)!.findLast(isTo)!.payload),
    ) as AuthenticatedFrame;
  }

  #numbersFor(
    { name }: Owner,
    to: readonly Owner[],
  ): (FrameNumbers & Greeting & { version: number }) | null {
    const sent = this.#sent.get(name) ?? [];
    const newest = sent.at(-1);
    const greeting = { challenge: 0, response: 0 };
    if (newest === undefined) {
      this.#ahead += 1;
      const response = this.#challengeOf(to[0]!, name);
      return { version: 6, start: 1, count: this.#ahead, challenge: 1, response };
    }
    const version = joinPieces(newest.payload)[0]!;
    const last = readMacs(joinPieces(newest.payload));
    if (version < 6 || typeof last === 'string') return null;
    const free = sent.findLast(({ subject, payload, usedFor }) => {
      const receiver = subject.split('.').at(-2)!;
      const isOfStart = (readMacs(joinPieces(payload)) as AuthenticatedFrame).start === last.start;
      const isFor = (each: Owner) => each.name === receiver || usedFor.has(each.name);
      return isOfStart && receiver !== 'members' && !to.some(isFor);
    });
    if (free === undefined) {
      this.#ahead += 1;
      const ahead = 1 + (this.#ahead % AHEAD_MAX);
      return { version, start: last.start, count: last.count + ahead, ...greeting };
    }
    for (const each of to) free.usedFor.add(each.name);
    const { count } = readMacs(joinPieces(free.payload)) as AuthenticatedFrame;
    return { version, start: last.start, count, ...greeting };
  }

  /** Returns the latest handshake challenge from one orderer to another. */
  #challengeOf({ name }: Owner, requested: string): number {
    const isTo = ({ subject }: Sent) => subject.endsWith(`.heartbeat.${requested}.${name}`);
    const greeting = this.#sent.get(name)?.findLast(isTo);
    const read = greeting === undefined ? 'none' : readMacs(joinPieces(greeting.payload));
    return typeof read === 'string' ? 0 : read.challenge;
  }

  #keysOf(from: Owner, to: Owner): MacKeys {
    const { publicKey } = to.signer;
    const pair = Buffer.concat([from.signer.publicKey, publicKey]).toString('hex');
    const known = this.#keys.get(pair) ?? macKeysOf(this.#crypto, from.signer, publicKey);
    this.#keys.set(pair, known);
    return known;
  }
}
