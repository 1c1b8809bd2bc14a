/** The orderer's side of a download: authentication of each step, and the lifetime of the copy. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeKey, orThrow } from '@cairn/ledger';
import { silentLogger } from '@cairn/orderer';
import { openUnlinked } from '@cairn/platform/files';
import { temporaryFolder } from '@cairn/test/support/folder';
import type { ServiceRequest } from '@cairn/transport';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  DOWNLOAD_IDLE_MS,
  DownloadCipher,
  type DownloadStep,
  generateEphemeralKey,
} from '../src/download-protocol.ts';
import { DownloadServer } from '../src/downloads.ts';

const DATA = 'the blocks of a confidential ledger';
const read = { step: 'read', part: 'data', offset: 0, length: 1024 } as const;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

async function setUp({ isOffered = true } = {}) {
  const path = join(temporaryFolder(), 'copy');
  writeFileSync(path, DATA);
  const file = await openUnlinked(path);
  onTestFinished(() => file.close());
  const source = {
    openCopy: async () => file,
    progress: () => null,
    isOutOfSpace: vi.fn(() => false),
    recordBackup: vi.fn(),
  };
  const server = new DownloadServer(source, silentLogger);
  const [signer, caller] = [generateEphemeralKey(), generateEphemeralKey()];
  const download = server.open({ signer, callerKey: caller.publicKey, payloadBytesMax: 65_536 });
  await new Promise<void>((resolve) => download.copy(resolve));
  if (isOffered) download.offer({}, true);
  const { id, ephemeralKey } = download.handshake;
  const cipherOf = (own: typeof caller) =>
    new DownloadCipher(
      Buffer.from(id, 'hex'),
      own.agree(signer.publicKey),
      own.agree(orThrow(decodeKey(ephemeralKey))),
    );
  const cipher = cipherOf(caller);
  const send = (payload: Uint8Array) =>
    new Promise<Buffer>((resolve, reject) => {
      const request: Partial<ServiceRequest> = {
        payload,
        respond(reply) {
          resolve(Buffer.from(reply));
          return true;
        },
        respondError: (_, message) => reject(new Error(message)),
      };
      server.handleStep(request as ServiceRequest);
    });
  const run = async (step: DownloadStep) => {
    const { payload, decryptReply } = cipher.encryptRequest(step);
    return Buffer.from(decryptReply(await send(payload))!).toString();
  };
  return { file, source, download, cipher, cipherOf, send, run };
}

test('only the caller can send a step, and only once', async () => {
  const { cipher, cipherOf, send, run } = await setUp();
  const foreign = cipherOf(generateEphemeralKey()).encryptRequest({ step: 'cancel' });
  await expect(send(foreign.payload)).rejects.toThrow('did not start');
  const { payload } = cipher.encryptRequest(read);
  for (let length = 0; length < payload.length; length++)
    await expect(send(payload.subarray(0, length))).rejects.toThrow(/no longer has|did not start/);
  await send(payload);
  await expect(send(payload)).rejects.toThrow('replayed');
  expect(await run(read)).toBe(DATA);
});

test('a reply is encrypted, and is valid only unchanged and for its own request', async () => {
  const { cipher, cipherOf, send } = await setUp();
  const { payload, decryptReply } = cipher.encryptRequest(read);
  const reply = await send(payload);
  expect(reply.includes(DATA)).toBe(false);
  expect(decryptReply(reply)).toEqual(Buffer.from(DATA));
  expect(cipherOf(generateEphemeralKey()).encryptRequest(read).decryptReply(reply)).toBeNull();
  expect(cipher.encryptRequest(read).decryptReply(reply)).toBeNull();
  reply[0]! ^= 1;
  expect(decryptReply(reply)).toBeNull();
});

test('a copy cannot be read before it is offered, or after access was denied', async () => {
  const { download, run } = await setUp({ isOffered: false });
  await expect(run(read)).rejects.toThrow('invalid while a download is copying');
  download.fail('denied');
  download.offer({}, true);
  await expect(run(read)).rejects.toThrow('denied');
});

test('the copy is kept for a slow caller, and freed if the caller falls silent', async () => {
  const { file, source, run } = await setUp();
  for (let step = 0; step < 3; step++) {
    vi.advanceTimersByTime(DOWNLOAD_IDLE_MS - 1);
    expect(await run(read)).toBe(DATA);
  }
  vi.advanceTimersByTime(DOWNLOAD_IDLE_MS);
  expect(file.fd).toBe(-1);
  await expect(run(read)).rejects.toThrow('no longer has this download');
  expect(source.recordBackup).not.toHaveBeenCalled();
});

test('the copy is freed if the data volume needs its space', async () => {
  const { file, source, run } = await setUp();
  source.isOutOfSpace.mockReturnValue(true);
  vi.advanceTimersToNextTimer();
  expect(file.fd).toBe(-1);
  await expect(run(read)).rejects.toThrow('data volume is full');
});

test('a backup is recorded after a long verification, with the time of its copy', async () => {
  const { file, source, run } = await setUp();
  const copiedMs = Date.now();
  await run({ step: 'release' });
  expect(file.fd).toBe(-1);
  vi.advanceTimersByTime(600 * DOWNLOAD_IDLE_MS);
  expect(source.recordBackup).not.toHaveBeenCalled();
  await run({ step: 'confirm' });
  expect(source.recordBackup).toHaveBeenCalledWith(copiedMs);
});

test('an incomplete copy can be downloaded, but is not recorded as the last backup', async () => {
  const { download, source, run } = await setUp({ isOffered: false });
  download.offer({}, false);
  expect(await run(read)).toBe(DATA);
  await run({ step: 'release' });
  await run({ step: 'confirm' });
  expect(source.recordBackup).not.toHaveBeenCalled();
});
