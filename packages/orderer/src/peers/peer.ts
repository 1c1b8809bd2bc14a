/**
 * Another orderer, identified by name and signing key, and what this process knows about it.
 *
 * The peer's state determines which outgoing messages must wait and which incoming frames are
 * accepted. The state only moves forward:
 *
 *   state  | entered when                          | must wait           | accepted
 *   ------ | ------------------------------------- | ------------------- | ------------------------
 *   new    | a configuration first lists the peer  | pre-votes, promises | challenges and responses
 *   open   | the peer responds to the challenge    | promises            | each frame, once
 *          | (`Arrivals.classify`)                 |                     |
 *   bound  | the peer confirms that it stored this | nothing             | each frame, once
 *          | process's start (`Starts.received`)   |                     |
 *
 * A *promise* is a message that others rely on: a vote, a vote request or an acknowledgement
 * (`isPromise`). `Outbound.#mustWait` checks the state. Votes are held (`held-votes.ts`), and
 * acknowledgements are dropped because Raft retransmits them. `Starts.mayPromise` describes the
 * only exception.
 */
import { type Crypto, decodeKey, type KeyPair, orThrow } from '@cairn/ledger';
import { isHeard } from '@cairn/transport';
import { type MacKey, type MacKeys, macKeysOf } from '../frames/index.ts';
import type { Ports } from '../ports.ts';
import { Arrivals } from './arrivals.ts';
import { PeerClock } from './peer-clock.ts';

export type PeerState = 'new' | 'open' | 'bound';

/** Stands in for the round trip to a peer that has not replied since this process started. */
const ASSUMED_ROUND_TRIP_MS = 50;
/** The fastest of this many replies counts, because a peer often slows down before it hangs. */
const ROUND_TRIP_SAMPLES = 3;
/** Allows for scheduling delays, which dominate a round trip within one site. */
const REPLY_MARGIN_MS = 10;

interface PeerDependencies {
  readonly crypto: Crypto;
  readonly signer: KeyPair;
  readonly ports: Pick<Ports, 'clock' | 'random'>;
}

/** Combines a name and a key into one string, for use as a map key. */
export const peerIdOf = (name: string, key: string): string => `${name}/${key}`;

export class Peer {
  readonly name: string;
  /** The public signing key, encoded as an nkey. */
  readonly key: string;
  /** The name and key, as combined by `peerIdOf`. */
  readonly id: string;
  readonly publicKey: Uint8Array;
  readonly arrivals: Arrivals;
  readonly clock: PeerClock;
  /** The number of the peer's current data directory, or null until the peer has reported it. */
  directory: number | null = null;
  /** Whether the peer has recorded on its disk that this process started (`starts.ts`). */
  hasStoredStart = false;
  /** Seconds without a heartbeat frame from the peer, while this orderer was connected to NATS. */
  silentSeconds = 0;
  /** How long the latest `fetch` request to the peer took until its reply or its timeout. */
  lastFetchMs = 0;
  readonly #deps: PeerDependencies;
  #macKeys: MacKeys | null = null;
  /** Like `silentSeconds`, but any frame or reply resets it. */
  #secondsSinceSign = 0;
  #roundTripsMs: readonly number[] = [];

  constructor(name: string, key: string, deps: PeerDependencies) {
    this.name = name;
    this.key = key;
    this.id = peerIdOf(name, key);
    this.publicKey = orThrow(decodeKey(key));
    this.arrivals = new Arrivals(deps.ports.random);
    this.clock = new PeerClock(deps.ports.clock);
    this.#deps = deps;
  }

  get state(): PeerState {
    if (this.hasStoredStart) return 'bound';
    return this.arrivals.isOpen ? 'open' : 'new';
  }

  /** Whether the peer's process has sent a heartbeat frame recently. */
  get isHeard(): boolean {
    return this.state !== 'new' && isHeard(this.silentSeconds);
  }

  /**
   * Whether the peer has shown no sign of life for several seconds. A peer that is starting or has
   * changed its key is not heard, but is not silent either.
   */
  get isSilent(): boolean {
    return !isHeard(this.#secondsSinceSign);
  }

  /** How long a small request takes at most if the peer is running and reachable as before. */
  get replyMsMax(): number {
    const samples = this.#roundTripsMs;
    const roundTripMs = samples.length === 0 ? ASSUMED_ROUND_TRIP_MS : Math.min(...samples);
    return 2 * roundTripMs + REPLY_MARGIN_MS;
  }

  /** Whether the peer runs, and has yet to reply often enough for `replyMsMax`. */
  get needsRoundTrips(): boolean {
    return this.isHeard && this.#roundTripsMs.length < ROUND_TRIP_SAMPLES;
  }

  /** Called every second. Without a connection, silence says nothing about the peer or its route. */
  countSecond(isConnected: boolean): void {
    this.silentSeconds = isConnected ? this.silentSeconds + 1 : 0;
    this.#secondsSinceSign = isConnected ? this.#secondsSinceSign + 1 : 0;
  }

  noteSignOfLife(): void {
    this.#secondsSinceSign = 0;
  }

  noteRoundTrip(roundTripMs: number): void {
    this.#roundTripsMs = [...this.#roundTripsMs, roundTripMs].slice(-ROUND_TRIP_SAMPLES);
  }

  get sending(): MacKey {
    return this.#keys.sending;
  }

  get receiving(): MacKey {
    return this.#keys.receiving;
  }

  /** Derived lazily, because key agreement is expensive. */
  get #keys(): MacKeys {
    const { crypto, signer } = this.#deps;
    this.#macKeys ??= macKeysOf(crypto, signer, this.publicKey);
    return this.#macKeys;
  }
}
