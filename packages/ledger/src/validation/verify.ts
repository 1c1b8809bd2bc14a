/**
 * Verifies a block against its position in the chain.
 *
 * `verifyBlock` checks the signature first, so there are two classes of failure. `PROPOSER` and
 * `SIGNATURE` mean that no authorized member signed the block, so the block should be dropped and
 * counted. Any other reason means that a legitimate proposer broke a rule, or that another sender
 * altered the block's body or position. The orderer's `ChainLog` distinguishes these two cases.
 * Limits come from the latest config block that precedes the block.
 *
 * All releases must reach the same result on a block, or a channel with mixed releases would halt.
 * A new rule may therefore apply only when a new configuration field enables it.
 * `test/releases/rules.long.test.ts` compares the releases.
 */

import { authorsOf } from '../blocks/authors.ts';
import {
  type Block,
  type BlockHead,
  type BlockHeader,
  type BlockKind,
  rootOf,
  verifySignature,
} from '../blocks/block.ts';
import { duplicateId, hasReservedId } from '../blocks/body.ts';
import { readTransaction } from '../blocks/transaction.ts';
import { checkFirstSuccession } from '../compat/first-changes.ts';
import { checkApprovals, checkRecoveryApprovals } from '../config/approvals.ts';
import { bodyBytesMax, type ChannelConfig, type ConfigDocument } from '../config/config.ts';
import { parseConfigBlock } from '../config/genesis.ts';
import {
  type ConfigAt,
  checkRecovery,
  checkSuccession,
  nodeNameOf,
  proposersOf,
  votersOf,
} from '../config/membership.ts';
import type { Crypto, Verifier } from '../crypto.ts';
import { equalBytes } from '../encoding/bytes.ts';
import { LedgerError } from '../errors.ts';
import { BODY_OFFSET, TRANSACTIONS_MAX } from '../limits.ts';
import type { BlockNumber, Hash } from '../names.ts';
import { brokenWriteRule, type IsAuthentic } from './write-rules.ts';

/** These codes are stable, because metric labels and evidence files contain them. */
export const blockFaults = [
  'PROPOSER',
  'SIGNATURE',
  'NUMBER',
  'CHANNEL_ID',
  'PREVIOUS_HASH',
  'CONFIG_NUMBER',
  'TERM',
  'TIME',
  'BODY_BYTES',
  'LIMITS',
  'ROOT',
  'DUPLICATE_ID',
  'RESERVED_ID',
  'CONFIG_SHAPE',
  'CONFIG_CHANGE',
  'CONFIG_APPROVAL',
  'FROZEN',
  'REMOVED',
  'AUTHOR',
] as const;

export type BlockFault = (typeof blockFaults)[number];

interface Fault {
  readonly ok: false;
  readonly reason: BlockFault;
  readonly message: string;
}

export type BlockValidity = { readonly ok: true } | Fault;

/**
 * Everything that is needed to verify the next block. It is created only from a valid genesis block, from a
 * verified block, or from data that the caller trusts.
 */
export interface ChainState {
  readonly channelId: Hash;
  /** The number of the newest block. The next three fields also describe that block. */
  readonly number: BlockNumber;
  readonly hash: Hash;
  readonly timestampMs: number;
  readonly term: number;
  readonly config: ConfigAt;
}

export type VerifierOf = (proposer: number, kind: BlockKind) => Verifier | undefined;

export interface BlockExpectations {
  readonly crypto: Crypto;
  /** The chain state after the previous block. */
  readonly state: ChainState;
  /** Returns undefined for a node that may not propose this kind of block. */
  readonly verifierOf: VerifierOf;
  /** The term of the Raft entry that carries the block, if any. */
  readonly entryTerm?: number | undefined;
  /** Checks an author's signature. By default, each signature is verified on demand. */
  readonly isAuthentic?: IsAuthentic | undefined;
}

const OK: BlockValidity = { ok: true };

/** Verifies the signature and then all other rules. The block must come from `decodeBlock`. */
export function verifyBlock(block: Block, expectations: BlockExpectations): BlockValidity {
  const signed = verifyProposer(block, expectations.verifierOf);
  return signed.ok ? verifyBlockRules(block, expectations) : signed;
}

export function verifyProposer(head: BlockHead, verifierOf: VerifierOf): BlockValidity {
  const { proposer, kind } = head.header;
  const verifier = verifierOf(proposer, kind);
  if (verifier === undefined)
    return fault('PROPOSER', `node ${proposer} is not allowed to propose this block`);
  if (verifySignature(head, verifier)) return OK;
  return fault('SIGNATURE', `the block is not signed by node ${proposer}`);
}

/** Checks all rules except the signature, cheapest first. The signature must be verified first. */
export function verifyBlockRules(block: Block, expectations: BlockExpectations): BlockValidity {
  return (
    checkLink(block, expectations) ??
    findOrderFault(block.header, expectations.state, expectations.entryTerm) ??
    checkLimits(block, expectations.state.config.config) ??
    checkContent(block, expectations) ??
    OK
  );
}

function checkLink({ header }: BlockHead, { state }: BlockExpectations): Fault | null {
  const number = state.number + 1;
  if (header.number !== number) {
    return fault('NUMBER', `number ${header.number} instead of ${number}`);
  }
  if (!equalBytes(header.channelId, state.channelId)) {
    return fault('CHANNEL_ID', 'the block belongs to another channel');
  }
  if (!equalBytes(header.previousHash, state.hash)) {
    return fault('PREVIOUS_HASH', 'the block does not contain the hash of the previous block');
  }
  const configNumber = header.kind === 'config' ? header.number : state.config.number;
  if (header.configNumber === configNumber) return null;
  return fault('CONFIG_NUMBER', `configNumber ${header.configNumber}, not ${configNumber}`);
}

export function findOrderFault(
  { term, timestampMs }: BlockHeader,
  before: ChainState,
  entryTerm = term,
): Fault | null {
  if (term !== entryTerm) return fault('TERM', `term ${term} in an entry of term ${entryTerm}`);
  if (term < before.term) return fault('TERM', `term ${term} after term ${before.term}`);
  if (timestampMs >= before.timestampMs) return null;
  return fault('TIME', `time ${timestampMs} after ${before.timestampMs}`);
}

/** A config block is subject only to the limits of the format, which decoding has checked. */
function checkLimits(block: Block, { batch }: ChannelConfig): BlockValidity | null {
  const { kind, bodyBytes } = block.header;
  if (bodyBytes !== block.bytes.length - BODY_OFFSET) {
    return fault('BODY_BYTES', `bodyBytes ${bodyBytes} is not the size of the body`);
  }
  if (kind === 'config') return null;
  const { count } = block.body;
  if (count > batch.maxTransactions || count > TRANSACTIONS_MAX) {
    return fault('LIMITS', `${count} transactions exceed the limit of ${batch.maxTransactions}`);
  }
  const bytesMax = bodyBytesMax(batch);
  if (bodyBytes <= bytesMax) return null;
  return fault('LIMITS', `a body of ${bodyBytes} bytes exceeds the limit of ${bytesMax}`);
}

function checkContent(block: Block, expected: BlockExpectations): BlockValidity | null {
  if (!equalBytes(block.header.transactionsRoot, rootOf(expected.crypto, block))) {
    return fault('ROOT', 'the transactions do not hash to transactionsRoot');
  }
  if (block.header.kind === 'config') return checkConfigBlock(block, expected);
  return checkIds(block) ?? checkWriteRules(block, expected);
}

function checkIds({ body }: Block): BlockValidity | null {
  const twice = duplicateId(body);
  if (twice !== null) return fault('DUPLICATE_ID', `id ${twice} occurs in the block twice`);
  if (!hasReservedId(body)) return null;
  return fault('RESERVED_ID', 'a data block contains a reserved config- id');
}

/**
 * Runs last because verifying authors is expensive. A body that was altered in transit fails an
 * earlier check.
 */
function checkWriteRules({ body }: Block, expected: BlockExpectations): BlockValidity | null {
  const { crypto, state } = expected;
  const isAuthentic =
    expected.isAuthentic ??
    ((bytes, start, end) =>
      authorsOf(crypto).isSigned(readTransaction(bytes, start, end), state.channelId));
  for (let i = 0; i < body.count; i++) {
    const [start, end] = [body.starts[i]!, body.ends[i]!];
    const broken = brokenWriteRule(state.config.config, body.bytes, start, end, isAuthentic);
    if (broken !== null) return fault(broken.fault, broken.message);
  }
  return null;
}

function checkConfigBlock(block: Block, expected: BlockExpectations): BlockValidity | null {
  const { crypto, state } = expected;
  const { channelId, config: inForce } = state;
  const next = parseConfigBlock(block);
  if (next instanceof LedgerError) return fault('CONFIG_SHAPE', next.message);
  const { proposer } = block.header;
  const hasVote = proposersOf(inForce.config).some(({ id }) => id === proposer);
  const isOwnRecovery =
    next.recovered && votersOf(next.config)[0]?.name === nodeNameOf(inForce.config, proposer);
  if (!hasVote && !isOwnRecovery) {
    return fault(
      'PROPOSER',
      `node ${proposer} is not a voter, so it can propose only its own recovery`,
    );
  }
  if (next.recovered) return checkRecoveryBlock(next, expected);
  if (next.isFirstVersion && !inForce.isFirstVersion) {
    return fault('CONFIG_CHANGE', 'a version 1 configuration cannot follow a newer version');
  }
  const checkChange = next.isFirstVersion ? checkFirstSuccession : checkSuccession;
  const error = checkChange(inForce.config, next.config);
  if (error !== null) return fault('CONFIG_CHANGE', error.message);
  if (next.isFirstVersion) return null;
  const unapproved = checkApprovals(crypto, channelId, inForce, next);
  return unapproved === null ? null : fault('CONFIG_APPROVAL', unapproved.message);
}

function checkRecoveryBlock(
  { config, approvals }: ConfigDocument,
  { crypto, state: { channelId, hash: previousHash, config: inForce } }: BlockExpectations,
): BlockValidity | null {
  const error = checkRecovery(inForce.config, config);
  if (error !== null) return fault('CONFIG_CHANGE', error.message);
  const target = { channelId, previousHash, orderer: votersOf(config)[0]!.name };
  const unapproved = checkRecoveryApprovals(crypto, inForce.config, target, approvals);
  return unapproved === null ? null : fault('CONFIG_APPROVAL', unapproved.message);
}

function fault(reason: BlockFault, message: string): Fault {
  return { ok: false, reason, message };
}
