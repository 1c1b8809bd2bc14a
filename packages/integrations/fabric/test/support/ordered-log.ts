/** An in-memory Cairn channel with the client library's interface. Each submission is one block. */
import { setImmediate } from 'node:timers/promises';
import {
  CairnError,
  type ConnectionListener,
  type Receipt,
  type VerifiedBlock,
} from '@cairn/client';
import { cairnError, LINGER } from '@cairn/transport';
import type { Cairn } from '../../src/adapter/adapter.ts';

interface Ordered {
  readonly id: string;
  readonly payload: Buffer;
}

/** The document in a config block. */
type Document = { readonly recovered?: true; readonly config?: object };

const hashAt = (number: number): string => number.toString(16).padStart(64, '0');

export class OrderedLog {
  /** Config blocks have a document and no client transactions. */
  readonly #blocks: (readonly Ordered[] | Document)[] = [{}];
  readonly #positions = new Map<string, number>();
  readonly #listeners: ConnectionListener[] = [];
  #isLost = false;
  infoRequests = 0;
  /** Makes submissions fail as if there were no leader. */
  isDown = false;
  /** Withholds new blocks from followers. */
  isStalled = false;
  /** The timestamp of every block that is read from now on. */
  timestampMs = 0;
  /** The ids that were submitted with the linger hint. */
  readonly lingeringIds: string[] = [];

  get ids(): string[] {
    return [...this.#positions.keys()];
  }

  configure(document: Document = {}): void {
    this.#blocks.push(document);
  }

  /** Interrupts the streams, and fails all further `info` requests. */
  lose(): void {
    this.#isLost = true;
    this.interrupt();
  }

  /** Interrupts the streams, as an orderer without a leader does. */
  interrupt(): void {
    for (const tell of this.#listeners) tell(false, null);
  }

  client(): Cairn {
    const channel = {
      info: async () => {
        this.infoRequests++;
        if (this.#isLost) throw cairnError('NO_ANSWER');
        return { height: this.#blocks.length, channelId: 'ab'.repeat(32) };
      },
      height: async () => this.#blocks.length,
      submit: async (
        payload: Uint8Array | string,
        { id = '', [LINGER]: mayLinger = false } = {},
      ) => {
        if (mayLinger) this.lingeringIds.push(id);
        return this.#submit(payload, id);
      },
      transaction: async (id: string) => this.#transaction(id),
      block: async (number: number) => this.#blockAt(number),
      follow: (options: Parameters<ReturnType<Cairn['channel']>['follow']>[0]) =>
        this.#follow(options ?? {}),
    };
    const cairn = { info: channel.info, channel: () => channel };
    return cairn as unknown as Cairn;
  }

  #transaction(id: string): object {
    const block = this.#positions.get(id);
    return block === undefined ? { state: 'unknown' } : { state: 'committed', block, index: 0 };
  }

  #submit(payload: Uint8Array | string, id: string): Partial<Receipt> {
    const details = { channel: 'trial', channelId: 'ab'.repeat(32), id };
    const reject = (code: 'NO_LEADER' | 'ID_CONFLICT', retryable: boolean): CairnError =>
      new CairnError({
        ...details,
        status: 503,
        error: { code, message: code, retryable },
      } as never);
    if (this.isDown) throw reject('NO_LEADER', true);
    const bytes = Buffer.from(payload);
    const before = this.#positions.get(id);
    if (before === undefined) {
      this.#positions.set(id, this.#blocks.length);
      this.#blocks.push([{ id, payload: bytes }]);
      return { ...details, block: this.#blocks.length - 1, index: 0, duplicate: false };
    }
    const [first] = this.#blocks[before] as readonly Ordered[];
    if (!first!.payload.equals(bytes)) throw reject('ID_CONFLICT', false);
    return { ...details, block: before, index: 0, duplicate: true };
  }

  async *#follow({
    from,
    until,
    onConnectionChange,
  }: NonNullable<
    Parameters<ReturnType<Cairn['channel']>['follow']>[0]
  >): AsyncGenerator<VerifiedBlock> {
    if (onConnectionChange) this.#listeners.push(onConnectionChange);
    let number = typeof from === 'object' ? from.number + 1 : Number(from);
    while (until?.aborted !== true) {
      if (number < this.#blocks.length && !this.isStalled) yield this.#blockAt(number++);
      else await setImmediate();
    }
  }

  #blockAt(number: number): VerifiedBlock {
    const block = this.#blocks[number];
    const isData = Array.isArray(block);
    return {
      configNumber: this.#blocks.findLastIndex((each, at) => at <= number && !Array.isArray(each)),
      number,
      timestampMs: this.timestampMs,
      hash: hashAt(number),
      previousHash: hashAt(number - 1),
      kind: isData ? 'data' : 'config',
      transactions: isData
        ? block
        : [{ id: `config-${number}`, payload: Buffer.from(JSON.stringify(block)) }],
    } as object as VerifiedBlock;
  }
}
