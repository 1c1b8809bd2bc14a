/**
 * The `backup` and `backup-progress` endpoints.
 *
 * Invariant: every request gets its own copy, which starts after the request has arrived. Requests
 * therefore wait in a queue, and never join a running backup.
 */
import { utf8 } from '@cairn/ledger';
import {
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
   * called again before `done`. A copy without channels protects nothing, so it is not recorded as
   * the last backup.
   */
  create(
    offered: string | null,
    done: (outcome: BackupOutcome) => void,
    hasChannels: boolean,
  ): void;
  /** Null unless a backup is running. */
  readonly progress: { readonly doneBytes: number; readonly totalBytes: number } | null;
}

/** A job that is scheduled more often than a backup completes must not build an endless backlog. */
export const PENDING_BACKUPS_MAX = 8;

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
    if (this.#queue.length >= PENDING_BACKUPS_MAX) {
      const message = `${this.#orderer.ordererName} already has ${PENDING_BACKUPS_MAX} backups running or queued. Try again when they have finished.`;
      return respondRejection(request, {}, 'BACKUP_FAILED', { message });
    }
    const run = () => this.#run(backups, to, request);
    if (this.#queue.push(run) === 1) run();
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
      backups.create(to, finish, channels.length > 0);
    });
  }

  #runNext(): void {
    this.#queue.shift();
    this.#queue[0]?.();
  }
}

const respond = (request: ServiceRequest, reply: BackupReply | BackupProgressReply): boolean =>
  request.respond(utf8(JSON.stringify(reply)));
