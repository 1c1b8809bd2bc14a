/**
 * Verifies the signatures of upcoming blocks on all cores, while the caller checks the chain
 * sequentially.
 *
 * The caller verifies each block as usual, with `crypto`. A signature is accepted without further
 * work only if a worker thread found exactly this key, message and signature valid. Every other
 * signature is verified inline, so a wrong guess of the key costs time but cannot change a result.
 */
import { availableParallelism } from 'node:os';
import type { SignatureThreads } from '@cairn/daemon';
import {
  type Block,
  type ChannelConfig,
  type Crypto,
  configOf,
  decodeBlockBody,
  decodeBlockHead,
  decodeKey,
  LedgerError,
  type SignedMessage,
  signingBytes,
  transactionAt,
  transactionSigningBytes,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { fastestCrypto } from '@cairn/platform/sodium';

/** Starting threads takes longer than verifying this many signatures inline. */
const INLINE_SIGNATURES_MAX = 1_000;
const LOOKAHEAD_SIGNATURES = 2_048 * availableParallelism();
const LOOKAHEAD_BYTES = 16 * 1024 * 1024;

interface QueuedBatch<T> {
  readonly items: readonly T[];
  readonly signatureCount: number;
  readonly bytes: number;
  readonly valid: Promise<ReadonlySet<string>>;
}

const fingerprint = ({ author, message, signature }: SignedMessage): string =>
  Buffer.concat([author, signature, message]).toString('latin1');

export class SignatureLookahead {
  readonly #inlineSignatures: number;
  readonly #inline: Crypto;
  #threads: SignatureThreads | null = null;
  #signatureCount = 0;
  /** The valid signatures of the batch that the caller is processing. */
  #valid: ReadonlySet<string> = new Set();
  /** The unverified configuration after the last block that was read ahead. */
  #config: ChannelConfig | null = null;
  #proposerKeys = new Map<number, Uint8Array | LedgerError>();

  readonly crypto: Crypto = {
    ...nodeCrypto,
    createVerifier: (author) => {
      const { publicKey, verify } = this.#inline.createVerifier(author);
      return {
        publicKey,
        verify: (message, signature) =>
          this.#valid.has(fingerprint({ author: publicKey, message, signature })) ||
          verify(message, signature),
      };
    },
  };

  constructor(inlineSignatures = INLINE_SIGNATURES_MAX, inline = fastestCrypto()) {
    this.#inlineSignatures = inlineSignatures;
    this.#inline = inline;
  }

  /** Stops the threads, which would otherwise keep the process alive. */
  async close(): Promise<void> {
    await this.#threads?.close();
    this.#threads = null;
  }

  /**
   * Yields the batches in order, each once the signatures of its blocks have been verified. An error
   * from `batches` is thrown after the batches that precede it.
   */
  async *readAhead<T>(
    batches: AsyncIterable<readonly T[]> | Iterable<readonly T[]>,
    blockOf: (item: T) => Uint8Array | undefined,
  ): AsyncGenerator<readonly T[], void, undefined> {
    const queue: QueuedBatch<T>[] = [];
    const total = (field: 'bytes' | 'signatureCount') =>
      queue.reduce((sum, batch) => sum + batch[field], 0);
    const take = async (): Promise<readonly T[]> => {
      const { items, valid } = queue.shift()!;
      this.#valid = await valid;
      return items;
    };
    const errors: unknown[] = [];
    async function* untilError() {
      try {
        yield* batches;
      } catch (error) {
        errors.push(error);
      }
    }
    for await (const items of untilError()) {
      const blocks = items.map(blockOf).filter((bytes) => bytes !== undefined);
      const signed = blocks.flatMap((bytes) => this.#signaturesIn(bytes));
      this.#signatureCount += signed.length;
      if (this.#threads === null && this.#signatureCount > this.#inlineSignatures) {
        const { SignatureThreads } = await import('@cairn/daemon');
        this.#threads = new SignatureThreads(availableParallelism());
      }
      queue.push({
        items,
        // Count unsigned items too. Otherwise, they could make the lookahead queue grow without
        // bound.
        signatureCount: Math.max(signed.length, items.length),
        bytes: blocks.reduce((sum, { length }) => sum + length, 0),
        valid: this.#verify(signed),
      });
      while (total('signatureCount') > LOOKAHEAD_SIGNATURES || total('bytes') > LOOKAHEAD_BYTES) {
        yield await take();
      }
    }
    while (queue.length > 0) yield await take();
    if (errors.length > 0) throw errors[0];
  }

  #verify(signed: readonly SignedMessage[]): Promise<ReadonlySet<string>> {
    return new Promise((resolve) => {
      if (this.#threads === null) return resolve(new Set());
      this.#threads.verify(signed, (isValid) =>
        resolve(new Set(signed.filter((_, at) => isValid[at]).map(fingerprint))),
      );
    });
  }

  #signaturesIn(bytes: Uint8Array): SignedMessage[] {
    const head = decodeBlockHead(nodeCrypto, bytes);
    if (head instanceof LedgerError) return [];
    const { header, hash, signature } = head;
    if (header.kind === 'config') {
      const block = decodeBlockBody(head, bytes);
      const config = block instanceof LedgerError ? block : configOf(block);
      this.#config = config instanceof LedgerError ? null : config;
      this.#proposerKeys = new Map(this.#config?.nodes.map(({ id, key }) => [id, decodeKey(key)]));
      return [];
    }
    const author = this.#proposerKeys.get(header.proposer);
    if (author === undefined || author instanceof LedgerError) return [];
    const ofProposer = { author, message: signingBytes(hash), signature };
    if (this.#config?.policies.writers === undefined) return [ofProposer];
    const block = decodeBlockBody(head, bytes);
    return block instanceof LedgerError ? [] : [ofProposer, ...authorSignaturesIn(block)];
  }
}

export function withSignatureLookahead<Result>(
  work: (lookahead: SignatureLookahead) => Promise<Result>,
): Promise<Result> {
  const lookahead = new SignatureLookahead();
  return work(lookahead).finally(() => lookahead.close());
}

function authorSignaturesIn({ header, body }: Block): SignedMessage[] {
  return Array.from({ length: body.count }, (_, at) => transactionAt(body, at)).flatMap((each) => {
    const { author, signature } = each;
    if (author === undefined || signature === undefined) return [];
    const message = transactionSigningBytes(nodeCrypto, header.channelId, author, each);
    return [{ author, message, signature }];
  });
}
