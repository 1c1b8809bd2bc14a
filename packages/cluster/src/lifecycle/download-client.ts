/**
 * The caller's side of a backup download: the handshake, retries and flow control.
 *
 * The caller requests every chunk, and limits the bytes in flight by the delay that they cause. On a
 * slow link, a fixed window would delay NATS pings until the server disconnects the caller, and could
 * delay the orderer's Raft messages too.
 */
import { administer } from '@cairn/client/administration';
import {
  CHUNK_BYTES_MAX,
  DOWNLOAD_ID_BYTES,
  DownloadCipher,
  type DownloadPart,
  type DownloadStep,
  generateEphemeralKey,
} from '@cairn/daemon/download-protocol';
import { checkPublicKey, decodeKey, encodeKey, LedgerError, orThrow } from '@cairn/ledger';
import { pause, rejected, unlessInterrupted, verificationFailed } from '@cairn/toolkit';
import { CairnError, cairnError, jsonIn, type RequestOutcome, rejectionIn } from '@cairn/transport';
import { z } from 'zod';
import { type Administration, noReplyError } from '../channels/administration.ts';
import { prepareSenderCheck } from './download-sender.ts';

const WINDOW_BYTES_MIN = 4 * 1024;
const WINDOW_BYTES_MAX = 4 * 1024 * 1024;
const CHUNKS_PER_WINDOW = 4;
/** The window shrinks while replies take this much longer than the fastest one. */
const QUEUEING_MS_MAX = 100;
const RETRY_DELAY_MS = 200;
const CANCEL_TIMEOUT_MS = 1_000;

const keySchema = z.string().refine((text) => {
  const key = decodeKey(text);
  return !(key instanceof LedgerError) && checkPublicKey(key) === null;
});

const handshakeSchema = z.object({
  id: z.hex().length(2 * DOWNLOAD_ID_BYTES),
  signingKey: keySchema,
  ephemeralKey: keySchema,
});

export const invalidReplyError = (orderer: string): Error =>
  verificationFailed(
    `${orderer} sent an invalid reply during the download. Check its log, and run the backup again.`,
  );

function requestOnce(
  { bus }: Administration,
  subject: string,
  payload: Uint8Array,
  timeoutMs: number,
): Promise<RequestOutcome> {
  return new Promise((resolve) => {
    bus.request(subject, payload, { timeoutMs }, resolve);
    bus.flush();
  });
}

/** An orderer before release 0.13 serves `backup-progress`, and does not subscribe to downloads. */
async function explainSilence(orderer: string, context: Administration): Promise<Error> {
  const { subjects, patient } = context;
  const probe = (verb: string) =>
    requestOnce(context, subjects.admin(orderer, verb), new Uint8Array(0), patient.timeoutMs);
  if ((await probe('backup-progress')).kind !== 'reply') return noReplyError(orderer);
  if ((await probe('download-step')).kind !== 'noResponders') return noReplyError(orderer);
  return rejected(
    `${orderer} does not support --download, which requires release 0.13. Upgrade ${orderer}, or run the backup without --download and copy it from the orderer's machine.`,
  );
}

export async function startDownload(orderer: string, context: Administration) {
  const { patient, observer } = context;
  // This can wait for a channel that is down, and the orderer discards an idle download.
  const checkSender = await unlessInterrupted(
    observer.signal,
    prepareSenderCheck(orderer, context),
  );
  const own = generateEphemeralKey();
  const reply = await administer(orderer, 'download', { key: encodeKey(own.publicKey) }, patient);
  if (reply === null) throw await explainSilence(orderer, context);
  const { data: handshake } = handshakeSchema.safeParse(jsonIn(reply));
  if (handshake === undefined) throw invalidReplyError(orderer);
  const { id, signingKey, ephemeralKey } = handshake;
  const agree = (key: string) => own.agree(orThrow(decodeKey(key)));
  const cipher = new DownloadCipher(Buffer.from(id, 'hex'), agree(signingKey), agree(ephemeralKey));
  const client = new DownloadClient(orderer, cipher, context);
  try {
    return { client, warnings: checkSender(signingKey) };
  } catch (error) {
    await client.cancel();
    throw error;
  }
}

/** A decrypted reply, a rejection, or null if the request should be repeated. */
type Attempt = Uint8Array | CairnError | null;

export class DownloadClient {
  readonly #orderer: string;
  readonly #cipher: DownloadCipher;
  readonly #context: Administration;
  #windowBytes = WINDOW_BYTES_MIN;
  #fastestMs = Number.POSITIVE_INFINITY;
  #failingSinceMs: number | null = null;

  constructor(orderer: string, cipher: DownloadCipher, context: Administration) {
    this.#orderer = orderer;
    this.#cipher = cipher;
    this.#context = context;
  }

  async request(step: DownloadStep): Promise<Uint8Array> {
    for (;;) {
      const reply = await this.#settle(this.#send(step));
      if (reply !== null) return reply;
    }
  }

  /** Yields a part in order. After a lost message or connection, resumes at the first missing byte. */
  async *read(part: DownloadPart, totalBytes: number, payloadBytesMax: number) {
    const chunkBytesMax = Math.min(
      CHUNK_BYTES_MAX,
      Math.min(payloadBytesMax, this.#context.bus.payloadBytesMax) / 2,
    );
    let pending: { readonly length: number; readonly attempt: Promise<Attempt> }[] = [];
    let [doneBytes, offset] = [0, 0];
    while (doneBytes < totalBytes) {
      while (offset < totalBytes && offset - doneBytes < this.#windowBytes) {
        const length = Math.floor(
          Math.min(totalBytes - offset, chunkBytesMax, this.#windowBytes / CHUNKS_PER_WINDOW),
        );
        pending.push({ length, attempt: this.#send({ step: 'read', part, offset, length }) });
        offset += length;
      }
      const { length, attempt } = pending.shift()!;
      const chunk = await this.#settle(attempt);
      if (chunk === null) [pending, offset] = [[], doneBytes];
      else if (chunk.length !== length) throw invalidReplyError(this.#orderer);
      else {
        doneBytes += length;
        yield chunk;
      }
    }
  }

  /** Makes one attempt, because the orderer also discards an idle download by itself. */
  async cancel(): Promise<void> {
    await this.#send({ step: 'cancel' }, CANCEL_TIMEOUT_MS);
  }

  /** Never rejects, because `read` abandons the attempts that follow a failed one. */
  async #send(step: DownloadStep, timeoutMs = this.#context.patient.timeoutMs): Promise<Attempt> {
    const subject = this.#context.subjects.admin(this.#orderer, 'download-step');
    const { payload, decryptReply } = this.#cipher.encryptRequest(step);
    const sentMs = performance.now();
    const outcome = await requestOnce(this.#context, subject, payload, timeoutMs);
    if (outcome.kind !== 'reply') return null;
    const reply = decryptReply(outcome.message.payload);
    if (reply !== null) {
      this.#adjustWindow(reply.length, performance.now() - sentMs);
      return reply;
    }
    const rejection = rejectionIn(outcome.message);
    // A request that was overtaken by a later one looks like a replay to the orderer.
    if (rejection === null || rejection.error.code === 'NOT_AN_OPERATOR') return null;
    return new CairnError(rejection);
  }

  /** In each round trip, the window grows by a quarter or shrinks by half. */
  #adjustWindow(bytes: number, roundTripMs: number): void {
    this.#fastestMs = Math.min(this.#fastestMs, roundTripMs);
    const isQueueing = roundTripMs > this.#fastestMs + QUEUEING_MS_MAX;
    const nextBytes = this.#windowBytes + (isQueueing ? -bytes / 2 : bytes / 4);
    // The smallest window builds no queue, so the route itself has become slower.
    if (isQueueing && this.#windowBytes === WINDOW_BYTES_MIN) this.#fastestMs = roundTripMs;
    this.#windowBytes = Math.max(WINDOW_BYTES_MIN, Math.min(WINDOW_BYTES_MAX, nextBytes));
  }

  /** Returns null if the caller should retry. Throws once retries have failed for the timeout. */
  async #settle(attempt: Promise<Attempt>): Promise<Uint8Array | null> {
    const { observer, patient, bus } = this.#context;
    const reply = await unlessInterrupted(observer.signal, attempt);
    if (reply instanceof CairnError) throw reply;
    if (reply !== null) {
      this.#failingSinceMs = null;
      return reply;
    }
    this.#failingSinceMs ??= performance.now();
    if (performance.now() - this.#failingSinceMs >= patient.timeoutMs) {
      if (!bus.connected) throw cairnError('DISCONNECTED');
      const message = `${this.#orderer} stopped or lost its connection during the download: it has sent no valid reply for ${patient.timeoutMs / 1000} s. Check "cairn status", then repeat this command.`;
      throw cairnError('NO_ANSWER', { message });
    }
    await pause(RETRY_DELAY_MS, observer.signal);
    this.#windowBytes = WINDOW_BYTES_MIN;
    return null;
  }
}
