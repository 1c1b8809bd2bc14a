/**
 * Copies the blocks that a channel had before it migrated to Cairn, either from one of its previous
 * orderers or from another adapter.
 *
 * The hashes link each block to the next. Joining with a config block from a trusted source
 * therefore authenticates the blocks before it. For later blocks, the source is trusted.
 */

import { connect } from 'node:http2';
import type { PeerCertificate } from 'node:tls';
import { type BlockSigner, dataHashOf, hashOf, sha256 } from '../blocks.ts';
import { signEnvelope } from '../envelopes.ts';
import { Rejected, UnsupportedInput } from '../errors.ts';
import { block, deliverResponse, headerOf, headerTypes, seekInfo, seekModes } from '../messages.ts';
import { fromPem } from '../x509/certificate.ts';
import type { BlockStore } from './block-store.ts';
import { frameMessage, messagesIn } from './grpc.ts';
import { statuses } from './requests.ts';

export interface CopyOptions {
  /** The address of the source, such as `127.0.0.1:7050`. */
  readonly source: string;
  readonly tls: {
    readonly ca: Buffer;
    readonly cert: Buffer;
    readonly key: Buffer;
    /** The name in the source's TLS certificate, if it differs from the address. */
    readonly servername?: string;
  };
  readonly signer: BlockSigner;
  readonly channelId: string;
  readonly store: BlockStore;
  /** The number of the first block that is not needed, or null to copy all blocks. */
  readonly end: number | null;
  readonly signal?: AbortSignal | undefined;
}

/** The header type of a Deliver request. */
const SEEK_HEADER_TYPE = 5n;
const BLOCK_BYTES_MAX = 128 * 2 ** 20;
const SILENCE_MS_MAX = 60_000;

/** Builds a request for all blocks that the source currently has, beginning at `start`. */
function requestFor(options: CopyOptions, start: number): Buffer {
  const { signer, channelId, tls, end } = options;
  const at = (number: number) => ({ specified: { number: BigInt(number) } });
  const data = seekInfo.write({
    start: at(start),
    stop: end === null ? { newest: {} } : at(end - 1),
    behaviour: seekModes.failIfNotReady,
    errorResponse: seekModes.bestEffort,
  });
  const tlsCertificateHash = sha256(fromPem(tls.cert));
  return signEnvelope(signer, { type: SEEK_HEADER_TYPE, channelId, tlsCertificateHash }, data);
}

/** Explains a TLS name mismatch. Orderer certificates usually list only a host name. */
function nameMismatchError(source: string, error: NodeJS.ErrnoException): Rejected | null {
  if (error.code !== 'ERR_TLS_CERT_ALTNAME_INVALID') return null;
  const { cert } = error as { readonly cert?: Partial<PeerCertificate> };
  const names = cert?.subjectaltname?.replaceAll(/DNS:|IP Address:/g, '') ?? cert?.subject?.CN;
  return new Rejected(
    `The certificate of ${source} was issued for ${names}. Specify the name with --from-name.`,
  );
}

/** Copies the missing blocks, and returns the new height of the store. */
export async function copyBlocks(options: CopyOptions): Promise<number> {
  const { store, source, tls, end, signal } = options;
  signal?.throwIfAborted();
  if (end !== null && store.height >= end) return store.height;
  let last = store.height === 0 ? null : store.read(store.height - 1);
  let previous = last && (block.read(last.bytes).header ?? null);
  const session = connect(`https://${source}`, { ...tls });
  const failed = new Promise<never>((_, reject) => {
    session.once('error', (error) => reject(nameMismatchError(source, error) ?? error));
    signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
    session.setTimeout(SILENCE_MS_MAX, () =>
      reject(new Rejected(`${source} sent nothing for a minute. Repeat the command to continue.`)),
    );
  });
  const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
  const stream = session.request({ ...headers, ':path': '/orderer.AtomicBroadcast/Deliver' });
  // Destroying the session also fails the stream, after the outcome is already known.
  stream.on('error', () => {});
  const copy = async (): Promise<void> => {
    stream.write(frameMessage(requestFor(options, store.height)));
    for await (const message of messagesIn(stream, BLOCK_BYTES_MAX)) {
      const { status, block: bytes } = deliverResponse.read(message);
      if (bytes.length === 0) {
        const isComplete = status === statuses.NOT_FOUND && end === null && store.height > 0;
        if (status === statuses.SUCCESS || isComplete) return;
        throw new UnsupportedInput(`${source} responded with status ${status}.`);
      }
      const { header, data } = block.read(bytes);
      const items = data?.items ?? [];
      const isNext =
        header?.number === BigInt(store.height) &&
        header.dataHash.equals(dataHashOf(items)) &&
        (previous === null || header.previousHash.equals(hashOf(previous)));
      if (!isNext)
        throw new UnsupportedInput(
          `${source} sent a block that does not follow block ${store.height - 1}.`,
        );
      const isConfig = items.length === 1 && headerOf(items[0]!).type === headerTypes.config;
      last = {
        bytes,
        lastConfig: isConfig ? store.height : (last?.lastConfig ?? 0),
        position: null,
      };
      store.append(last);
      previous = header;
    }
    throw new UnsupportedInput(`${source} closed the stream before the copy was complete.`);
  };
  try {
    await Promise.race([copy(), failed]);
    store.sync();
    return store.height;
  } finally {
    session.destroy();
  }
}
