/**
 * The history of an old channel: ten blocks per second, and evenly spaced elections and changes of
 * settings. The first member proposes every block.
 */
import { createHash, randomUUID } from 'node:crypto';
import {
  approveSettings,
  type Block,
  type BlockNumber,
  buildBlock,
  type ChannelConfig,
  configBlockPart,
  encodeBodyTransaction,
  encodeKey,
  findFirstIndex,
  genesisBlock,
  type Hash,
  initialConfig,
  parseBlockNumber,
  parseChannelName,
  parseOrdererName,
  parseTxId,
} from '@cairn/ledger';
import { fastestCrypto } from '@cairn/platform/sodium';
import { CHANNEL, payloadOf } from '../load.ts';

const nameOf = (at: number) => `orderer${at + 1}`;
export const VOTER = nameOf(0);
export const LEARNER = nameOf(1);
/** Returns the number that identifies a member's data directory. */
export const directoryOf = (name: string): number => Number(name.slice('orderer'.length));
export const PAYLOAD_BYTES = 256;
const BLOCK_INTERVAL_MS = 100;

export const crypto = fastestCrypto();

/** Keys are derived from names, so that a later run can use a ledger that was built earlier. */
export const seedOf = (name: string) => new Uint8Array(createHash('sha256').update(name).digest());
const signerOf = (name: string) => crypto.createSigner(seedOf(name));
const keyOf = (name: string) => encodeKey(signerOf(name).publicKey);

export interface HistoryPlan {
  readonly height: number;
  readonly terms: number;
  readonly changes: number;
  /** The roles of `orderer1`, `orderer2` and so on. Defaults to one voter and one learner. */
  readonly roles?: readonly ('voter' | 'learner')[];
  /** The transactions in each data block. Defaults to 1. */
  readonly transactions?: number;
  /** Returns the id of the transaction at a position. Defaults to a random id. */
  readonly idOf?: (number: number, index: number) => string;
}

export class History {
  readonly height: number;
  readonly transactions: number;
  readonly genesis: Block;
  /** The first block of each term. The genesis block has term 1, and block 1 has term 2. */
  readonly termStarts: readonly number[];
  /** The config blocks after the genesis block, in ascending order. */
  readonly configNumbers: ReadonlySet<number>;
  readonly #voter = signerOf(VOTER);
  readonly #administrator = signerOf('administrator');
  readonly #payload = payloadOf(PAYLOAD_BYTES);
  readonly #idOf: (number: number, index: number) => string;
  #config: ChannelConfig;
  #configBlock: Block;

  constructor(plan: HistoryPlan) {
    const { height, terms, changes, roles = ['voter', 'learner'], transactions = 1, idOf } = plan;
    this.transactions = transactions;
    this.height = height;
    this.#idOf = idOf ?? (() => randomUUID());
    const spread = (count: number, offset: number) =>
      Array.from({ length: count }, (_, at) => 1 + Math.floor(((at + offset) * height) / count));
    this.termStarts = spread(terms, 0);
    this.configNumbers = new Set(spread(changes, 0.5));
    const definition = {
      channel: parseChannelName(CHANNEL),
      createdMs: Date.now() - height * BLOCK_INTERVAL_MS,
      members: roles.map((role, at) => ({
        name: parseOrdererName(nameOf(at)),
        key: keyOf(nameOf(at)),
        role,
      })),
      policies: { admins: { keys: [keyOf('administrator')], required: 1 } },
    };
    this.#config = initialConfig(definition, directoryOf);
    this.genesis = genesisBlock(this.#config, crypto);
    this.#configBlock = this.genesis;
  }

  termOf(number: number): number {
    const { termStarts } = this;
    return 1 + findFirstIndex(termStarts.length, (at) => termStarts[at]! > number);
  }

  /** Every term begins with an entry that has no block. */
  indexOf(number: number): number {
    return number + this.termOf(number);
  }

  /** Blocks must be built in ascending order, and only data blocks may be skipped. */
  build(at: number, previousHash: Hash): Block {
    const number = parseBlockNumber(at);
    const isConfig = this.configNumbers.has(number);
    const block = buildBlock({
      crypto,
      signer: this.#voter,
      header: {
        kind: isConfig ? 'config' : 'data',
        channelId: this.genesis.hash,
        number,
        previousHash,
        timestampMs: this.#config.createdMs + number * BLOCK_INTERVAL_MS,
        term: this.termOf(number),
        proposer: 1,
        configNumber: isConfig ? number : this.#configBlock.header.number,
      },
      parts: isConfig ? [this.#changeSettings(number)] : this.#transactionsOf(number),
    });
    if (isConfig) this.#configBlock = block;
    return block;
  }

  #transactionsOf(number: number): Uint8Array[] {
    return Array.from({ length: this.transactions }, (_, index) =>
      encodeBodyTransaction({ id: parseTxId(this.#idOf(number, index)), payload: this.#payload }),
    );
  }

  #changeSettings(number: BlockNumber): Uint8Array {
    const { batch } = this.#config;
    const maxTransactions = batch.maxTransactions === 1_000 ? 2_000 : 1_000;
    this.#config = { ...this.#config, batch: { ...batch, maxTransactions } };
    const base = { channelId: this.genesis.hash, settledBy: this.#configBlock.hash };
    const approval = approveSettings(crypto, this.#administrator, base, this.#config);
    return configBlockPart(number, this.#config, [approval]);
  }
}
