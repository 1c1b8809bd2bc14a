/**
 * The endpoints that create and download backups.
 *
 * Invariant: every request gets its own copy, which starts after the request has arrived. Requests
 * therefore wait in a queue, and never join a running backup.
 *
 * Only the caller knows whether a copy has reached its destination, and whether the other orderers
 * list a channel that it lacks. A backup is therefore recorded when the caller finishes it.
 */
import { type KeyPair, utf8 } from '@cairn/ledger';
import {
  type BackupContents,
  type BackupProgressReply,
  type BackupReply,
  countsAsBackup,
  jsonIn,
  type ServiceRequest,
} from '@cairn/transport';
import type { Consent } from '../joining/consent.ts';
import type { Peers } from '../peers/peers.ts';
import { respondRejection } from '../requests/replies.ts';
import {
  type BackupSource,
  describeAbsent,
  settleChannels,
  withPruned,
} from './backup-channels.ts';

/** A complete copy on the orderer's machine. None of its methods throws. */
export interface BackupCopy {
  readonly path: string;
  /** Stores the description in the copy, unless the copy has been moved. */
  describe(contents: BackupContents): void;
  /** Records the copy as the last backup. */
  record(): void;
  /** Deletes the copy, and calls `done` with the reason if that fails. */
  discard(done: (fault: string | null) => void): void;
}

export type BackupOutcome = BackupCopy | { readonly fault: string };

export interface BackupFinish {
  readonly path: string;
  readonly outcome: 'arrived' | 'failed';
  readonly missing: readonly string[];
}

export interface Backups {
  /**
   * Copies the data to `offered`, or to a location of its own choice if that is null. It is not
   * called again before `done`.
   */
  create(offered: string | null, done: (outcome: BackupOutcome) => void): void;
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

/** A caller that was killed never finishes its backup, so the oldest ones are forgotten. */
const UNFINISHED_BACKUPS_MAX = 64;

interface UnfinishedBackup {
  readonly copy: BackupCopy;
  readonly contents: BackupContents;
  readonly shouldRecord: boolean;
}

export class BackupEndpoint {
  readonly #orderer: BackupSource;
  readonly #backups: Backups | undefined;
  readonly #peers: Peers;
  readonly #consent: Consent;
  /** The first entry is running. */
  readonly #queue: (() => void)[] = [];
  readonly #unfinished = new Map<string, UnfinishedBackup>();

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
    const { to = null, finish = false } = (jsonIn(request) ?? {}) as Record<string, unknown>;
    if ((to !== null && typeof to !== 'string') || typeof finish !== 'boolean') {
      const message =
        'backup takes no body, or JSON with a path in "to", a boolean in "finish", or both.';
      return respondRejection(request, {}, 'MALFORMED_REQUEST', { message });
    }
    if (this.#admit(request)) this.#enqueue(() => this.#run(backups, to, finish, request));
  }

  /** Records a backup that has arrived, or deletes the copy of one that has failed. */
  handleFinish({ path, outcome, missing }: BackupFinish, request: ServiceRequest): void {
    const { ordererName: orderer } = this.#orderer;
    const reply = (fault: string | null): void => {
      if (fault === null) request.respond(utf8(JSON.stringify({ status: 200, orderer })));
      else respondRejection(request, {}, 'BACKUP_FAILED', { message: fault });
    };
    const backup = this.#unfinished.get(path);
    if (backup === undefined)
      return reply(`${orderer} has no unfinished backup at ${path}. It may have restarted.`);
    this.#unfinished.delete(path);
    if (outcome === 'failed') return backup.copy.discard(reply);
    if (missing.length > 0) backup.copy.describe({ ...backup.contents, missing });
    else if (backup.shouldRecord) backup.copy.record();
    reply(null);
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
      const shouldRecord = this.#isRecordable(contents);
      // The snapshot is taken between these two checks.
      failIfDenied();
      download.copy(() => {
        failIfDenied();
        this.#peers.outdateCopies(() => {
          download.offer(withPruned(this.#orderer, contents), shouldRecord);
          this.#runNext();
        });
      });
    });
  }

  #run(backups: Backups, to: string | null, willFinish: boolean, request: ServiceRequest): void {
    settleChannels(this.#orderer, (channels) => {
      const settled = { channels, ...describeAbsent(this.#orderer, this.#consent) };
      const shouldRecord = this.#isRecordable(settled);
      backups.create(to, (copy) => {
        if ('fault' in copy) {
          respondRejection(request, {}, 'BACKUP_FAILED', { message: copy.fault });
          return this.#runNext();
        }
        const contents = withPruned(this.#orderer, settled);
        copy.describe(contents);
        const reply: BackupReply = {
          status: 200,
          orderer: this.#orderer.ordererName,
          path: copy.path,
          ...(willFinish && { awaitsFinish: true }),
        };
        // Before replying, make sure that the backup will be recognized as stale if it is ever
        // restored.
        this.#peers.outdateCopies(() => {
          // Unless the caller checks them, the expected channels count as missing.
          const countsUnchecked = shouldRecord && (settled.expected ?? []).length === 0;
          if (!willFinish && countsUnchecked) copy.record();
          const isDescribed = respond(request, { ...reply, ...contents });
          if (!isDescribed) respond(request, reply);
          const counts = isDescribed ? shouldRecord : countsUnchecked;
          if (willFinish) this.#awaitFinish({ copy, contents, shouldRecord: counts });
          this.#runNext();
        });
      });
    });
  }

  /** A member that has not learned of its removal still exports the metrics of a member. */
  #isRecordable(contents: BackupContents): boolean {
    const isUnaware = contents.channels?.some(
      ({ channel, state }) =>
        state === 'former' && this.#orderer.channel(channel)?.membership.isCurrent,
    );
    return countsAsBackup(contents) && !isUnaware;
  }

  #awaitFinish(backup: UnfinishedBackup): void {
    this.#unfinished.set(backup.copy.path, backup);
    const [oldest] = this.#unfinished.keys();
    if (this.#unfinished.size > UNFINISHED_BACKUPS_MAX) this.#unfinished.delete(oldest!);
  }

  #runNext(): void {
    this.#queue.shift();
    this.#queue[0]?.();
  }
}

const respond = (request: ServiceRequest, reply: BackupReply | BackupProgressReply): boolean =>
  request.respond(utf8(JSON.stringify(reply)));
