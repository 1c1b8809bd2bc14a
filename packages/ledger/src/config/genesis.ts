/**
 * Config blocks, in particular the genesis block (block 0), whose hash identifies the channel.
 *
 * The genesis block has term 1, configNumber 0 and proposer 0. Its timestamp is the configuration's
 * `createdMs`, and its channel id, previous hash and signature are all zeros. It is created once
 * and then copied, never regenerated.
 */

import { type Block, buildBlock, decodeBlock, rootOf } from '../blocks/block.ts';
import { transactionAt } from '../blocks/body.ts';
import { encodeBodyTransaction } from '../blocks/transaction.ts';
import { type Crypto, nobleCrypto } from '../crypto.ts';
import { equalBytes, isZero } from '../encoding/bytes.ts';
import { wrongField } from '../encoding/fields.ts';
import { LedgerError, orThrow } from '../errors.ts';
import {
  type BlockNumber,
  type ChannelName,
  configTxId,
  type Hash,
  type OrdererName,
  parseBlockNumber,
  ZERO_HASH,
} from '../names.ts';
import {
  type Approval,
  type ChannelConfig,
  type ChannelSettings,
  type ConfigDocument,
  encodeConfig,
  type Member,
  type Policies,
  parseConfig,
  readSettings,
} from './config.ts';
import {
  type BatchConfig,
  defaultBatch,
  defaultRaft,
  type RaftConfig,
} from './numeric-settings.ts';

export const GENESIS_NUMBER: BlockNumber = parseBlockNumber(0);
const GENESIS_TERM = 1;

export interface ChannelDefinition {
  readonly channel: ChannelName;
  readonly createdMs: number;
  /** The members' nodes are assigned ids 1..n in list order. */
  readonly members: readonly Member[];
  readonly batch?: Partial<BatchConfig>;
  readonly raft?: Partial<RaftConfig>;
  readonly policies?: Policies;
}

/** Returns the settings of a new channel, without nodes. Throws if they are invalid. */
export function initialSettings(definition: ChannelDefinition): ChannelSettings {
  const { channel, createdMs, members, batch, raft, policies = {} } = definition;
  const settings: ChannelSettings = {
    version: 2,
    channel,
    createdMs,
    frozen: false,
    members: members.map(({ name, key, role }) => ({ name, key, role })),
    batch: { ...defaultBatch, ...batch },
    raft: { ...defaultRaft, ...raft },
    policies,
  };
  return orThrow(readSettings(settings));
}

/**
 * Returns the configuration of a new channel, and throws if it is invalid. `directoryOf` returns
 * the number that identifies a member's data directory.
 */
export function initialConfig(
  definition: ChannelDefinition,
  directoryOf: (name: OrdererName) => number,
): ChannelConfig {
  const { members } = definition;
  const nodes = members.map(({ name, key, role }, at) => {
    const directory = directoryOf(name);
    return { id: at + 1, name, key, directory, votes: role === 'voter' };
  });
  const nextNodeId = nodes.length + 1;
  const config = { ...initialSettings(definition), nodes, nextNodeId, outgoing: [] };
  return orThrow(parseConfig(encodeConfig(config))).config;
}

/** Builds the genesis block. Throws `BAD_GENESIS` or a `parseConfig` error. */
export function genesisBlock(config: ChannelConfig, crypto: Crypto = nobleCrypto): Block {
  const block = buildBlock({
    crypto,
    signer: null,
    header: {
      kind: 'config',
      channelId: ZERO_HASH,
      number: GENESIS_NUMBER,
      previousHash: ZERO_HASH,
      timestampMs: config.createdMs,
      term: GENESIS_TERM,
      proposer: 0,
      configNumber: GENESIS_NUMBER,
    },
    parts: [configBlockPart(GENESIS_NUMBER, config)],
  });
  orThrow(checkGenesis(crypto, block));
  return block;
}

export function configBlockPart(
  number: BlockNumber,
  config: ChannelConfig,
  approvals: readonly Approval[] = [],
  recovered?: true,
): Uint8Array {
  const payload = encodeConfig(config, approvals, recovered);
  return encodeBodyTransaction({ id: configTxId(number), payload });
}

/** Returns the channel id. The caller must ensure that `genesis` is block 0. */
export function channelIdOf(genesis: Block): Hash {
  return genesis.hash;
}

/** Returns a config block's configuration. Rejects a wrong id, an author or an invalid document. */
export function configOf(block: Block): ChannelConfig | LedgerError {
  const document = parseConfigBlock(block);
  return document instanceof LedgerError ? document : document.config;
}

/** Several rules read the document of the same block, and a block is never modified. */
const documents = new WeakMap<Block, ConfigDocument | LedgerError>();

export function parseConfigBlock(block: Block): ConfigDocument | LedgerError {
  const document = documents.get(block) ?? parseDocument(block);
  documents.set(block, document);
  return document;
}

function parseDocument(block: Block): ConfigDocument | LedgerError {
  if (block.header.kind !== 'config')
    return wrongField('a data block does not contain a configuration');
  const { id, author, payload } = transactionAt(block.body, 0);
  const expected = configTxId(block.header.number);
  if (id !== expected || author !== undefined) {
    return wrongField(`its transaction must have id ${expected} and no author`);
  }
  return parseConfig(payload);
}

/** The contents of a `.genesis` file: the genesis block and its configuration. */
export interface Genesis {
  readonly block: Block;
  readonly config: ChannelConfig;
}

export function decodeGenesis(crypto: Crypto, bytes: Uint8Array): Genesis | LedgerError {
  const block = decodeBlock(crypto, bytes);
  if (block instanceof LedgerError) return block;
  const config = checkGenesis(crypto, block);
  return config instanceof LedgerError ? config : { block, config };
}

/** Validates a genesis block. Returns its configuration, `BAD_GENESIS` or a configuration error. */
export function checkGenesis(crypto: Crypto, block: Block): ChannelConfig | LedgerError {
  const document = parseConfigBlock(block);
  if (document instanceof LedgerError) return document;
  const broken = brokenGenesisRule(crypto, block, document);
  if (broken === null) return document.config;
  return new LedgerError('BAD_GENESIS', `invalid genesis block: it must ${broken}`);
}

/** Returns the rule that the block violates, worded to follow "it must", or null. */
function brokenGenesisRule(crypto: Crypto, block: Block, document: ConfigDocument): string | null {
  const { config, approvals, recovered } = document;
  const { header, signature } = block;
  if (header.number !== GENESIS_NUMBER) return 'have number 0';
  if (header.configNumber !== GENESIS_NUMBER) return 'have configNumber 0';
  if (header.term !== GENESIS_TERM) return 'have term 1';
  if (header.proposer !== 0) return 'have proposer 0';
  if (!isZero(header.channelId)) return 'have a channel id of zeros';
  if (!isZero(header.previousHash)) return 'have a previous hash of zeros';
  if (!isZero(signature)) return 'have a signature of zeros';
  if (header.timestampMs !== config.createdMs) return 'have createdMs as its time';
  if (approvals.length > 0) return 'have no approvals';
  if (recovered) return 'not be a recovery';
  if (config.outgoing.length > 0) return 'have no outgoing voters';
  if (config.removed) return 'not remove its channel';
  if (!hasFirstNodes(config)) return 'have one node for each member, numbered 1 to n';
  const hasOwnRoot = equalBytes(header.transactionsRoot, rootOf(crypto, block));
  return hasOwnRoot ? null : 'have the root of its own transactions';
}

function hasFirstNodes({ members, nodes, nextNodeId }: ChannelConfig): boolean {
  const isNumbered = nodes.every(({ id }, at) => id === at + 1) && nextNodeId === nodes.length + 1;
  const hasNode = ({ name, role }: Member): boolean =>
    nodes.find((each) => each.name === name)?.votes === (role === 'voter');
  return isNumbered && nodes.length === members.length && members.every(hasNode);
}

/** Returns true for a config block that `cairn recover` created. */
export function isRecovery(block: Block): boolean {
  const document = parseConfigBlock(block);
  return !(document instanceof LedgerError) && document.recovered === true;
}
