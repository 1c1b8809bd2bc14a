/**
 * Frames of every kind from an attacker who has an orderer's NATS login or controls the broker, but
 * lacks the signing key. Receivers must drop and count every one of them.
 */
import type { KeyPair } from '@cairn/ledger';
import { thisRelease } from '@cairn/orderer';
import {
  addMacs,
  type Frame,
  type FrameNumbers,
  macKeysOf,
  openFrame,
} from '@cairn/orderer/frames';
import { nodeCrypto } from '@cairn/platform';
import { joinPieces, type Subjects } from '@cairn/transport';
import { frameOfEachKind } from './frame-samples.ts';

interface Attack {
  /** Whose key computes the MAC, and for which receiver. */
  readonly signer?: 'thief';
  readonly receiver?: 'third';
  /** Which sequence number the frame claims. */
  readonly number?: 'arrived' | 'of another process';
  readonly isAltered?: boolean;
}

/** A null attack sends frames without a MAC. */
export const attacks: Readonly<Record<string, Attack | null>> = {
  'without a code': null,
  'with a code under another key': { signer: 'thief' },
  'with the code for another receiver': { receiver: 'third' },
  'with one bit changed': { isAltered: true },
  'that have arrived before': { number: 'arrived' },
  'of another process of their sender': { number: 'of another process' },
};

export interface Target {
  readonly subjects: Subjects;
  readonly channelId: Uint8Array;
  /** The name, data directory and key pair of the impersonated orderer. */
  readonly from: string;
  readonly directory: number;
  readonly signer: KeyPair;
  readonly to: string;
  /** The public signing keys of the receiver and of a third orderer. */
  readonly toKey: Uint8Array;
  readonly thirdKey: Uint8Array;
  /** The sequence numbers of the latest genuine frame to the receiver. */
  readonly newest: FrameNumbers;
  /** The channel's current term. */
  readonly term: number;
  below(limit: number): number;
}

const thief = nodeCrypto.createSigner(new Uint8Array(32).fill(0x66));
const version = thisRelease.frames.at(-1)!;

/** Yields `copies` frames of each kind. Each one would have an effect if it were accepted. */
export function* hostileFrames(
  target: Target,
  attack: Attack | null,
  copies: number,
): Generator<{ readonly subject: string; readonly payload: Uint8Array }> {
  const { channelId, directory, subjects, from, to } = target;
  const origin = { channelId, node: 2, directory };
  const samples = frameOfEachKind({
    origin,
    directory,
    term: target.term + 3,
    heartbeatOf: channelId,
  });
  for (const frame of samples) {
    const { kind } = openFrame(frame) as Frame;
    const isShared = kind === 'heartbeats' || kind === 'heads' || kind === 'health';
    const subject = isShared
      ? subjects.heartbeat({ to, from })
      : subjects.raft({ channel: 'mychannel', to, from });
    const coded = attack === null ? frame : withCode(frame, target, attack);
    for (let copy = 0; copy < copies; copy++) {
      yield { subject, payload: attack?.isAltered === true ? altered(coded, target) : coded };
    }
  }
}

function withCode(frame: Uint8Array, target: Target, attack: Attack): Uint8Array {
  const signer = attack.signer === 'thief' ? thief : target.signer;
  const receiver = attack.receiver === 'third' ? target.thirdKey : target.toKey;
  const { start, count } = target.newest;
  const numbers = {
    start: attack.number === 'of another process' ? (start ^ 1) >>> 0 : start,
    // Use a number far ahead, so that it does not collide with the sender's own sequence numbers.
    count: attack.number === 'arrived' ? count : count + 2 ** 40,
  };
  const keys = [macKeysOf(nodeCrypto, signer, receiver).sending];
  const greeting = { challenge: 0, response: 0 };
  const settings = { version: version.number, ...numbers, ...greeting };
  return joinPieces(addMacs(nodeCrypto, version.write(frame, []), keys, settings));
}

function altered(frame: Uint8Array, { below }: Target): Uint8Array {
  const changed = Uint8Array.from(frame);
  changed[below(frame.length)]! ^= 1 << below(8);
  return changed;
}
