/**
 * The ports through which an orderer accesses its environment: clock, randomness, disk, archive and
 * two buses, one for member traffic and one for everything else.
 *
 * Production uses the real implementations (`@cairn/daemon`). The simulator uses seeded
 * ones and runs the same code for a whole cluster in one thread. Nothing in this package reads the
 * time, generates random numbers or performs I/O except through these ports.
 */
import type { SignedMessage } from '@cairn/ledger';
import type { Clock, NetworkFailure, Random } from '@cairn/platform';
import type { Disk } from '@cairn/store';
import type { Bus } from '@cairn/transport';

export type { Clock, Random };

/** Verifies author signatures, which would otherwise consume most of a leader's main thread. */
export interface Signatures {
  /**
   * Calls `done` once, with one result per message. Callbacks run in call order, even for empty
   * lists.
   */
  verify(signed: readonly SignedMessage[], done: (isValid: readonly boolean[]) => void): void;
}

export interface ArchiveSettings {
  readonly addresses: readonly string[];
  /** The age at which blocks may be pruned, or null to keep them forever. */
  readonly keepMs: number | null;
  /**
   * How long an archive must have served blocks before they may be pruned. One hour, except in
   * tests.
   */
  readonly durableAfterMs?: number;
}

/**
 * A read of bytes [from, to) of a file, at most `ARCHIVE_READ_BYTES_MAX`. It returns fewer bytes at
 * the end of the file.
 */
export interface ArchiveRead {
  /** One of the archive addresses in this orderer's settings. */
  readonly address: string;
  readonly path: string;
  readonly from: number;
  readonly to: number;
  /**
   * A unique cache-busting token, which forces the origin server to respond. All ranges of one
   * logical read share a token. If null, an intermediate cache may respond.
   */
  readonly nonce: string | null;
}

export type ArchiveResponse = Uint8Array | NetworkFailure;

export const ARCHIVE_READ_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Static files at addresses configured by the operator. Their contents are never trusted without
 * verification.
 */
export interface Archive {
  /** Calls `done` exactly once and always asynchronously, even on a timeout. */
  read(request: ArchiveRead, done: (response: ArchiveResponse) => void): void;
}

export interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  /** Carries endpoints, events and this orderer's own requests. */
  readonly bus: Bus;
  /**
   * Carries Raft traffic on a separate connection, so that heartbeats never wait behind client
   * requests. It may be the same as `bus` if client load is negligible.
   */
  readonly memberBus: Bus;
  readonly disk: Disk;
  /** If omitted, signatures are verified synchronously on this thread. */
  readonly signatures?: Signatures;
  /** If omitted, this orderer does not read from archives. */
  readonly archive?: Archive;
}
