/**
 * Checks that an administrative request was signed by one of this orderer's operators.
 *
 * Invariants:
 * - A signature is accepted once, and only with a challenge that this process issued recently. It
 *   therefore needs no clock synchronization, and cannot be replayed after a restart.
 * - Only valid signatures are remembered, so other senders cannot use up memory.
 */
import { type Crypto, encodeKey, toHex, verifierOf } from '@cairn/ledger';
import {
  authorshipOf,
  type BusMessage,
  CHALLENGE_BYTES,
  headerNames,
  operatorSigningBytes,
} from '@cairn/transport';
import type { Ports } from '../ports.ts';

/** A challenge is issued for this long, and then accepted for as long again. */
export const CHALLENGE_ROTATION_MS = 30_000;

interface Challenge {
  readonly value: string;
  readonly createdMs: number;
  readonly usedNonces: Set<string>;
}

export class Operators {
  readonly #keys: readonly string[];
  readonly #crypto: Crypto;
  readonly #ports: Pick<Ports, 'clock' | 'random'>;
  /** The current challenge, followed by the previous one. */
  #challenges: readonly Challenge[] = [];

  constructor(keys: readonly string[], crypto: Crypto, ports: Pick<Ports, 'clock' | 'random'>) {
    this.#keys = keys;
    this.#crypto = crypto;
    this.#ports = ports;
  }

  issueChallenge(): string {
    const nowMs = this.#ports.clock.monotonicMs();
    const [current] = this.#challenges;
    if (current !== undefined && nowMs - current.createdMs < CHALLENGE_ROTATION_MS)
      return current.value;
    const value = toHex(this.#ports.random.bytes(CHALLENGE_BYTES));
    const next = { value, createdMs: nowMs, usedNonces: new Set<string>() };
    this.#challenges = [next, ...this.#challenges.slice(0, 1)];
    return value;
  }

  /** Returns null for an operator's key, and otherwise the reason to reject it. */
  readonly checkKey = (key: string): string | null =>
    this.#keys.includes(key) ? null : `The key ${key} is not one of them.`;

  /** Uses up the request's signature and returns null, or returns why the request is rejected. */
  authorize(request: BusMessage, checkKey = this.checkKey): string | null {
    const signed = authorshipOf(request);
    if (signed === null) return 'The request is not signed.';
    if ('code' in signed) return signed.message;
    const key = encodeKey(signed.author);
    const problem = checkKey(key);
    if (problem !== null) return problem;
    const challenge = request.header(headerNames.challenge) ?? '';
    const nonce = request.header(headerNames.nonce) ?? '';
    const issued = this.#challenges.find(({ value }) => value === challenge);
    const nowMs = this.#ports.clock.monotonicMs();
    if (issued === undefined || nowMs - issued.createdMs >= 2 * CHALLENGE_ROTATION_MS) {
      return 'The challenge has expired.';
    }
    const { subject, payload } = request;
    const bytes = operatorSigningBytes({ challenge, nonce, subject, payload });
    if (!verifierOf(this.#crypto, key).verify(bytes, signed.signature)) {
      return 'The signature does not match the request.';
    }
    if (issued.usedNonces.has(nonce)) return 'The signature has already been used.';
    issued.usedNonces.add(nonce);
    return null;
  }
}
