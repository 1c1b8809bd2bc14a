/** A small channel with known keys, for tests. */
import { createHash } from 'node:crypto';
import {
  type Approval,
  type Block,
  buildBlock,
  type ChainState,
  type ChannelConfig,
  type ConfigAt,
  type Crypto,
  configBlockPart,
  consistencyRanges,
  encodeBodyTransaction,
  encodeKey,
  genesisBlock,
  type Hash,
  type HeaderFields,
  initialConfig,
  type MemberRole,
  merkleRoot,
  nodeSigningBytes,
  orThrow,
  parseBlockNumber,
  parseChannelName,
  parseOrdererName,
  parseTxId,
  replacedBy,
  type Signer,
  startChain,
  stepOver,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';

/**
 * Many times faster than `nobleCrypto`. `test/vectors` and the platform's tests check that both
 * return the same bytes and results.
 */
export const crypto = nodeCrypto;

const signers = new Map<string, Signer>();

/** Derives a member's key deterministically from its id and generation. */
export function signerOf(id: number, generation = 0): Signer {
  const text = `member-${id}-${generation}`;
  const signer =
    signers.get(text) ?? crypto.createSigner(createHash('sha256').update(text).digest());
  signers.set(text, signer);
  return signer;
}

export function memberOf(id: number, role: MemberRole = 'voter') {
  return {
    name: parseOrdererName(`orderer${id}`),
    key: encodeKey(signerOf(id).publicKey),
    role,
  };
}

export const CREATED_MS = 1_795_000_000_000;

/** The number that identifies the initial data directory of `orderer<id>`. */
export const directoryOf = (name: string): number => 100 + Number(name.slice('orderer'.length));

export const definition = {
  channel: parseChannelName('mychannel'),
  createdMs: CREATED_MS,
  members: [memberOf(1), memberOf(2), memberOf(3)],
};

export const config: ChannelConfig = initialConfig(definition, directoryOf);

export const genesis: Block = genesisBlock(config);
export const configAt: ConfigAt = {
  number: parseBlockNumber(0),
  config,
  settledBy: genesis.hash,
};

export function firstState(): ChainState {
  return orThrow(startChain(crypto, genesis));
}

/** Computes the proof directly from all leaves, as RFC 6962 defines it. */
export function consistencyProof(crypto: Crypto, leaves: Uint8Array, oldSize: number): Hash[] {
  return consistencyRanges(oldSize, leaves.length / 32).map(({ start, end }) =>
    merkleRoot(crypto, leaves.subarray(start * 32, end * 32), end - start),
  );
}

export function part(id: string, payload = `payload of ${id}`): Uint8Array {
  return encodeBodyTransaction({ id: parseTxId(id), payload: new TextEncoder().encode(payload) });
}

export interface NextOptions {
  readonly proposer?: number;
  readonly signer?: Signer;
  readonly parts?: readonly Uint8Array[];
  readonly header?: Partial<HeaderFields>;
  /** Applies only to config blocks. */
  readonly approvals?: readonly Approval[];
}

/** Builds a valid data block after `state`, and applies the overrides in `options`. */
export function nextBlock(state: ChainState, options: NextOptions = {}): Block {
  const proposer = options.proposer ?? 1;
  return buildBlock({
    crypto,
    signer: options.signer ?? signerOf(proposer),
    header: {
      kind: 'data',
      channelId: state.channelId,
      number: parseBlockNumber(state.number + 1),
      previousHash: state.hash,
      timestampMs: state.timestampMs + 1,
      term: state.term,
      proposer,
      configNumber: state.config.number,
      ...options.header,
    },
    parts: options.parts ?? [part(`tx-${state.number + 1}-a`), part(`tx-${state.number + 1}-b`)],
  });
}

export function nextConfigBlock(
  state: ChainState,
  next: ChannelConfig,
  options: NextOptions = {},
): Block {
  const number = parseBlockNumber(state.number + 1);
  return nextBlock(state, {
    ...options,
    parts: options.parts ?? [configBlockPart(number, next, options.approvals)],
    header: { kind: 'config', configNumber: number, ...options.header },
  });
}

/** Builds the approval that an orderer signs to have its data directory added as a Raft node. */
export function approvalOf(id: number, before: ChannelConfig, directory: number): Approval {
  const replaced = replacedBy({ config: before }, memberOf(id));
  const signature = signerOf(id).sign(nodeSigningBytes(genesis.hash, { replaced, directory }));
  return { key: memberOf(id).key, signature: toHex(signature) };
}

export function after(state: ChainState, block: Block): ChainState {
  return stepOver(state, block);
}
