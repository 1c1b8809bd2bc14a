/**
 * Serves backups to the callers that the orderer has authorized. See `download-protocol.ts`.
 *
 * A download reads a finished copy rather than a live snapshot, because the data file grows for as
 * long as a snapshot is open, and the caller may be slow. The copy is an open file without a name, so
 * the system frees it however this process ends.
 */
import { randomBytes } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { encodeKey, toHex, utf8 } from '@cairn/ledger';
import {
  type Download,
  type DownloadRequest,
  type Downloads,
  type Logger,
  respondRejection,
} from '@cairn/orderer';
import { jsonIn, type ServiceRequest } from '@cairn/transport';
import {
  CHUNK_BYTES_MAX,
  DOWNLOAD_ID_BYTES,
  DOWNLOAD_IDLE_MS,
  DownloadCipher,
  type DownloadStatus,
  type DownloadStep,
  downloadStepSchema,
  generateEphemeralKey,
} from './download-protocol.ts';

export interface DownloadSource {
  /** Rejects with a message for the caller. */
  openCopy(signal: AbortSignal): Promise<FileHandle>;
  progress(): { readonly doneBytes: number; readonly totalBytes: number } | null;
  /** Whether the data volume needs the space that the copies occupy. */
  isOutOfSpace(): boolean;
  recordBackup(atMs: number): void;
}

/** A caller is silent while it verifies the backup. Only the keys are kept in the meantime. */
const VERIFICATION_MS_MAX = 7 * 24 * 60 * 60 * 1000;
const SPACE_CHECK_INTERVAL_MS = 100;
const EMPTY_REPLY = new Uint8Array(0);

export class DownloadServer implements Downloads {
  readonly #sessions = new Map<string, DownloadSession>();
  readonly #source: DownloadSource;
  readonly #log: Logger;

  constructor(source: DownloadSource, log: Logger) {
    this.#source = source;
    this.#log = log;
  }

  open(request: DownloadRequest): Download {
    const forget = () => void this.#sessions.delete(session.handshake.id);
    const session: DownloadSession = new DownloadSession(request, this.#source, this.#log, forget);
    this.#sessions.set(session.handshake.id, session);
    return session;
  }

  handleStep(request: ServiceRequest): void {
    const session = this.#sessions.get(toHex(request.payload.subarray(0, DOWNLOAD_ID_BYTES)));
    if (session !== undefined) return session.handle(request);
    const message = `The orderer no longer has this download: it restarted, or received no request for ${DOWNLOAD_IDLE_MS / 1000} s. Run the backup again.`;
    respondRejection(request, {}, 'BACKUP_FAILED', { message });
  }
}

class DownloadSession implements Download {
  readonly handshake: Download['handshake'];
  readonly #cipher: DownloadCipher;
  readonly #payloadBytesMax: number;
  readonly #source: DownloadSource;
  readonly #log: Logger;
  readonly #forget: () => void;
  readonly #cancel = new AbortController();
  #state: 'queued' | 'copying' | 'ready' | 'released' | 'confirmed' | 'failed' = 'queued';
  #startedMs = 0;
  #shouldRecord = false;
  #file: FileHandle | null = null;
  #sizes = { dataBytes: 0, paddingBytes: 0 };
  #contents: Uint8Array = EMPTY_REPLY;
  #expiry: NodeJS.Timeout | undefined;
  #spaceCheck: NodeJS.Timeout | undefined;

  constructor(request: DownloadRequest, source: DownloadSource, log: Logger, forget: () => void) {
    const { signer, callerKey } = request;
    const [id, ephemeral] = [randomBytes(DOWNLOAD_ID_BYTES), generateEphemeralKey()];
    this.#cipher = new DownloadCipher(id, signer.agree(callerKey), ephemeral.agree(callerKey));
    this.handshake = {
      id: toHex(id),
      signingKey: encodeKey(signer.publicKey),
      ephemeralKey: encodeKey(ephemeral.publicKey),
    };
    this.#payloadBytesMax = request.payloadBytesMax;
    this.#source = source;
    this.#log = log;
    this.#forget = forget;
    this.#renew();
  }

  copy(done: () => void): void {
    this.#copy()
      .catch((error: Error) => this.fail(error.message))
      .then(done);
  }

  async #copy(): Promise<void> {
    const { signal } = this.#cancel;
    signal.throwIfAborted();
    this.#state = 'copying';
    this.#startedMs = Date.now();
    this.#file = await this.#source.openCopy(signal);
    this.#sizes = await measureFile(this.#file);
    signal.throwIfAborted();
    this.#spaceCheck = setInterval(() => {
      if (!this.#source.isOutOfSpace()) return;
      this.fail(
        "The download was cancelled, because the orderer's data volume is full. Free some space there, and run the backup again.",
      );
    }, SPACE_CHECK_INTERVAL_MS).unref();
  }

  offer(contents: object, shouldRecord: boolean): void {
    if (this.#state !== 'copying') return;
    this.#contents = utf8(JSON.stringify(contents));
    this.#shouldRecord = shouldRecord;
    this.#state = 'ready';
  }

  fail(message: string): void {
    this.#releaseCopy();
    if (this.#state === 'failed' || this.#state === 'confirmed') return;
    this.#state = 'failed';
    this.#cancel.abort(new Error(message));
    this.#log.warn({ code: 'BACKUP_FAILED' }, message);
  }

  handle(request: ServiceRequest): void {
    const decrypted = this.#cipher.decryptRequest(request.payload);
    if (decrypted === null) {
      const message = 'This request was replayed, or its sender did not start the download.';
      return respondRejection(request, {}, 'NOT_AN_OPERATOR', { message });
    }
    const { data: step } = downloadStepSchema.safeParse(jsonIn({ payload: decrypted.body }));
    if (step === undefined) return respondRejection(request, {}, 'MALFORMED_REQUEST');
    this.#run(step)
      .then((reply) => {
        if (!request.respond(decrypted.encryptReply(reply)))
          respondRejection(request, {}, 'REPLY_TOO_LARGE');
      })
      .catch(({ message }: Error) => respondRejection(request, {}, 'BACKUP_FAILED', { message }));
    this.#renew();
  }

  /** Every step is idempotent, because the caller repeats a step whose reply was lost. */
  async #run(step: DownloadStep): Promise<Uint8Array> {
    this.#cancel.signal.throwIfAborted();
    const requireState = (...states: readonly string[]): void => {
      if (states.includes(this.#state)) return;
      throw new Error(`The step "${step.step}" is invalid while a download is ${this.#state}.`);
    };
    switch (step.step) {
      case 'status':
        requireState('queued', 'copying', 'ready');
        return utf8(JSON.stringify(this.#status()));
      case 'read': {
        requireState('ready');
        const { part, offset, length } = step;
        if (part === 'contents') return this.#contents.subarray(offset, offset + length);
        return await readFully(this.#file!, offset, length);
      }
      case 'release':
        requireState('ready', 'released');
        this.#state = 'released';
        this.#releaseCopy();
        return EMPTY_REPLY;
      case 'confirm':
        requireState('released', 'confirmed');
        this.#state = 'confirmed';
        if (this.#shouldRecord) this.#source.recordBackup(this.#startedMs);
        return EMPTY_REPLY;
      case 'cancel':
        this.fail('The download of a backup was cancelled by its caller.');
        return EMPTY_REPLY;
    }
  }

  #status(): DownloadStatus {
    if (this.#state === 'queued') return { state: 'queued' };
    if (this.#state === 'copying') {
      const { doneBytes = 0, totalBytes = 0 } = this.#source.progress() ?? {};
      return { state: 'copying', doneBytes, totalBytes };
    }
    return {
      state: 'ready',
      contentsBytes: this.#contents.length,
      ...this.#sizes,
      payloadBytesMax: this.#payloadBytesMax,
    };
  }

  #renew(): void {
    const expire = (): void => {
      this.fail('The download of a backup was cancelled, because its caller stopped responding.');
      this.#forget();
    };
    clearTimeout(this.#expiry);
    const idleMs = this.#state === 'released' ? VERIFICATION_MS_MAX : DOWNLOAD_IDLE_MS;
    this.#expiry = setTimeout(expire, idleMs).unref();
  }

  #releaseCopy(): void {
    clearInterval(this.#spaceCheck);
    // `close` waits for pending reads. The file has no name, so an error loses nothing.
    this.#file?.close().catch(() => {});
    this.#file = null;
    this.#contents = EMPTY_REPLY;
  }
}

async function measureFile(file: FileHandle) {
  const { size } = await file.stat();
  const zeros = Buffer.alloc(CHUNK_BYTES_MAX);
  let dataBytes = size;
  while (dataBytes > zeros.length) {
    if (!zeros.equals(await readFully(file, dataBytes - zeros.length, zeros.length))) break;
    dataBytes -= zeros.length;
  }
  return { dataBytes, paddingBytes: size - dataBytes };
}

/** Returns fewer than `length` bytes only at the end of the file. */
async function readFully(file: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const buffer = Buffer.allocUnsafe(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await file.read(buffer, filled, length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}
