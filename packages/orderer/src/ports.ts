/**
 * The ports through which an orderer uses its surroundings: clock, randomness, disk, archive, and two
 * buses, one for other members and one for everything else.
 *
 * Production plugs in the real ones (`process/run-orderer.ts`), a simulator plugs in seeded ones and runs
 * the same code for a whole cluster in one thread. Nothing in this package reads the time, draws
 * random numbers or does I/O except through them.
 */
import type { SignedMessage } from '@cairn/ledger';
import type { Clock, Random, Trouble } from '@cairn/platform';
import type { Disk } from '@cairn/store';
import type { Bus } from '@cairn/transport';

export type { Clock, Random };

/** Verifies the signatures of authors, which would take a leader most of its time. */
export interface Signatures {
  /**
   * Calls `done` once, with an answer for each message. The answers come in the order of the calls,
   * those to an empty list included.
   */
  verify(signed: readonly SignedMessage[], done: (isValid: readonly boolean[]) => void): void;
}

export interface ArchiveSettings {
  readonly addresses: readonly string[];
  /** How old blocks are when they may leave this disk; null: they stay. */
  readonly keepMs: number | null;
  /** How long an archive has to show blocks before they may leave: an hour, but in tests. */
  readonly durableAfterMs?: number;
}

/** Bytes [from, to) of a file, at most `ARCHIVE_READ_BYTES_MAX`; fewer where it ends. */
export interface ArchiveRead {
  /** One of the addresses in the settings of this orderer. */
  readonly address: string;
  readonly path: string;
  readonly from: number;
  readonly to: number;
  /**
   * A word that nobody has used before: only the server itself can answer a question with it. It is the same for all
   * pieces of one reading. Null: a cache on the way may answer.
   */
  readonly question: string | null;
}

export type ArchiveAnswer = Uint8Array | Trouble;

export const ARCHIVE_READ_BYTES_MAX = 4 * 1024 * 1024;

/** Static files at addresses that the operator has named. Nothing that they hold is believed unproved. */
export interface Archive {
  /** Calls `done` once, never within this call, also if the time is over. */
  read(request: ArchiveRead, done: (answer: ArchiveAnswer) => void): void;
}

export interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  /** For endpoints, events, and requests of this orderer. */
  readonly bus: Bus;
  /**
   * For Raft's traffic, on a connection of its own, so that heartbeats never wait behind the
   * requests of clients. May be the same bus where clients cause no load.
   */
  readonly memberBus: Bus;
  readonly disk: Disk;
  /** Left out: signatures are verified at once, in this thread. */
  readonly signatures?: Signatures;
  /** Left out: this orderer reads no archive. */
  readonly archive?: Archive;
}
