/**
 * The endpoints that create and download backups.
 *
 * Invariant: every request gets its own copy, which starts after the request has arrived. Requests
 * therefore wait in a queue, and never join a running backup.
 */
import { type KeyPair, utf8 } from '@cairn/ledger';
import {
  type BackupChannel,
  type BackupProgressReply,
  type BackupReply,
  jsonIn,
  type ServiceRequest,
} from '@cairn/transport';
import type { Consent } from '../joining/consent.ts';
import type { Peers } from '../peers/peers.ts';
import { respondRejection } from '../requests/replies.ts';
import { type BackupSource, describeAbsent, settleChannels } from './backup-channels.ts';

export type BackupOutcome = { readonly path: string } | { readonly fault: string };

export interface Backups {
  /**
   * Copies the data to `offered`, or to a location of its own choice if that is null. It is not
   * called again before `done`. With `shouldRecord`, the copy is recorded as the last backup.
   */
  create(
    offered: string | null,
    done: (outcome: BackupOutcome) => void,
    shouldRecord: boolean,
  ): void;
  /** Null unless a backup is running. */
  readonly progress: { readonly doneBytes: number; readonly totalBytes: number } | null;
  /** Omitted if downloads are not supported. */
  readonly downloads?: Downloads;
}

export interface DownloadRequest {
  readonly signer: KeyPair;
  /** The ephemeral public key in the signed request. Only its owner can read the backup. */
  readonly callerKey: Uint8Array;
  readonly payloadBytesMax: number;
}

export interface Download {
  /** The values from which the caller derives the encryption keys. */
  readonly handshake: Readonly<Record<'id' | 'signingKey' | 'ephemeralKey', string>>;
  /** Copies the data, and calls `done` even if that fails. It never overlaps another backup. */
  copy(done: () => void): void;
  /** Lets the caller read the copy and its description, unless the download has failed. */
  offer(contents: object, shouldRecord: boolean): void;
  fail(message: string): void;
}

export interface Downloads {
  open(request: DownloadRequest): Download;
  /** Authenticates and serves a request that belongs to an open download. */
  handleStep(request: ServiceRequest): void;
}

/** A job that is scheduled more often than a backup completes must not build an endless backlog. */
export const PENDING_BACKUPS_MAX = 8;

/** One timestamp covers all channels, so a copy with a known gap must not silence the alert. */
const countsAsBackup = (channels: readonly BackupChannel[]): boolean =>
  channels.length > 0 &&
  !channels.some(({ state }) => state === 'behind' || state === 'damaged' || state === 'stopped');

export class BackupEndpoint {
  readonly #orderer: BackupSource;
  readonly #backups: Backups | undefined;
  readonly #peers: Peers;
  readonly #consent: Consent;
  /** The first entry is running. */
  readonly #queue: (() => void)[] = [];

  constructor(orderer: BackupSource, backups: Backups | undefined, peers: Peers, consent: Consent) {
    this.#orderer = orderer;
    this.#backups = backups;
    this.#peers = peers;
    this.#consent = consent;
  }

  handleProgress(request: ServiceRequest): void {
    const { doneBytes = 0, totalBytes = 0 } = this.#backups?.progress ?? {};
    const [orderer, pending] = [this.#orderer.ordererName, this.#queue.length];
    respond(request, { status: 200, orderer, doneBytes, totalBytes, pending });
  }

  handle(request: ServiceRequest): void {
    const backups = this.#backups;
    if (backups === undefined) return respondRejection(request, {}, 'BACKUP_FAILED');
    const { to = null } = (jsonIn(request) ?? {}) as { readonly to?: unknown };
    if (to !== null && typeof to !== 'string') {
      const message = 'backup takes no body, or JSON {"to"} with a path.';
      return respondRejection(request, {}, 'MALFORMED_REQUEST', { message });
    }
    if (this.#admit(request)) this.#enqueue(() => this.#run(backups, to, request));
  }

  /**
   * Starts a download for an authorized caller. `checkAccess` returns why that caller is no longer
   * authorized, or null. The orderer may join a channel while the request is queued.
   */
  handleDownload(
    request: ServiceRequest,
    keys: Pick<DownloadRequest, 'signer' | 'callerKey'>,
    checkAccess: () => string | null,
  ): void {
    const downloads = this.#backups?.downloads;
    if (downloads === undefined) return respondRejection(request, {}, 'BACKUP_FAILED');
    if (!this.#admit(request)) return;
    const { ordererName: orderer, ports } = this.#orderer;
    const { payloadBytesMax } = ports.bus;
    const download = downloads.open({ ...keys, payloadBytesMax });
    request.respond(utf8(JSON.stringify({ status: 200, orderer, ...download.handshake })));
    this.#enqueue(() => this.#runDownload(download, checkAccess));
  }

  handleDownloadStep(request: ServiceRequest): void {
    const downloads = this.#backups?.downloads;
    if (downloads === undefined) respondRejection(request, {}, 'BACKUP_FAILED');
    else downloads.handleStep(request);
  }

  /** Returns true if the queue has room, and otherwise rejects the request. */
  #admit(request: ServiceRequest): boolean {
    if (this.#queue.length < PENDING_BACKUPS_MAX) return true;
    const message = `${this.#orderer.ordererName} already has ${PENDING_BACKUPS_MAX} backups running or queued. Try again when they have finished.`;
    respondRejection(request, {}, 'BACKUP_FAILED', { message });
    return false;
  }

  #enqueue(run: () => void): void {
    if (this.#queue.push(run) === 1) run();
  }

  #runDownload(download: Download, checkAccess: () => string | null): void {
    const failIfDenied = (): void => {
      const problem = checkAccess();
      if (problem !== null) download.fail(`The download is no longer authorized. ${problem}`);
    };
    settleChannels(this.#orderer, (channels) => {
      const contents = { channels, ...describeAbsent(this.#orderer, this.#consent) };
      // The snapshot is taken between these two checks.
      failIfDenied();
      download.copy(() => {
        failIfDenied();
        this.#peers.outdateCopies(() => {
          download.offer(contents, countsAsBackup(channels));
          this.#runNext();
        });
      });
    });
  }

  #run(backups: Backups, to: string | null, request: ServiceRequest): void {
    settleChannels(this.#orderer, (channels) => {
      const contents = { channels, ...describeAbsent(this.#orderer, this.#consent) };
      const finish = (outcome: BackupOutcome): void => {
        if ('fault' in outcome) {
          respondRejection(request, {}, 'BACKUP_FAILED', { message: outcome.fault });
          return this.#runNext();
        }
        const reply: BackupReply = {
          status: 200,
          orderer: this.#orderer.ordererName,
          path: outcome.path,
        };
        // Before replying, make sure that the backup will be recognized as stale if it is ever
        // restored.
        this.#peers.outdateCopies(() => {
          if (!respond(request, { ...reply, ...contents })) respond(request, reply);
          this.#runNext();
        });
      };
      backups.create(to, finish, countsAsBackup(channels));
    });
  }

  #runNext(): void {
    this.#queue.shift();
    this.#queue[0]?.();
  }
}

const respond = (request: ServiceRequest, reply: BackupReply | BackupProgressReply): boolean =>
  request.respond(utf8(JSON.stringify(reply)));
