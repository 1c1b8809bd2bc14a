/**
 * An in-memory model of a channel: its blocks, their Merkle tree, and voters that cosign, hand over
 * and rotate keys. All voters are honest, but a test can create two channels that diverge.
 */
import {
  type Approval,
  addNode,
  approveRecovery,
  type Block,
  blockConsistency,
  blockLeaf,
  buildBlock,
  type ChainState,
  type ChannelConfig,
  changeSettings,
  configBlockPart,
  cosign,
  cosignerName,
  encodeBodyTransaction,
  encodeKey,
  entryTile,
  formatCheckpoint,
  formatNote,
  formatOrigin,
  formatUpdate,
  genesisBlock,
  type Hash,
  hashTile,
  initialConfig,
  merkleRoot,
  type Node,
  nextNodes,
  nodeSigningBytes,
  noteSignatureOf,
  orThrow,
  parseBlockNumber,
  parseChannelName,
  parseCheckpoint,
  parseOrdererName,
  parseTilePath,
  parseTxId,
  proveConfig,
  proveHeader,
  proveTransaction,
  type ReadHashes,
  type Root,
  recoveredConfig,
  replacedBy,
  type SignedCheckpoint,
  type Signer,
  signAsLog,
  startChain,
  stepOver,
  TILE_WIDTH,
  tileWidthAt,
  toHex,
  treeRoot,
  trustAfter,
  trustGenesis,
  utf8,
  votersOf,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';

/** An orderer's id, and how many times its key has been rotated. */
export type Voter = readonly [id: number, generation: number];

export const firstVoters: readonly Voter[] = [
  [1, 0],
  [2, 0],
  [3, 0],
];

const CREATED_MS = 1_795_000_000_000;
const signers = new Map<string, Signer>();

/** Deterministic, so that two channels have the same block 0. */
export function signerOf(id: number, generation = 0): Signer {
  return crypto.createSigner(crypto.sha256(utf8(`member-${id}-${generation}`)));
}

const part = (id: string, payload: string): Uint8Array =>
  encodeBodyTransaction({ id: parseTxId(id), payload: utf8(payload) });

function memberOf([id, generation]: Voter, prefix: string) {
  const signer = signerOf(id, generation);
  const key = encodeKey(signer.publicKey);
  signers.set(key, signer);
  return { name: parseOrdererName(`${prefix}${id}`), key, role: 'voter' as const };
}

export const signerOfNode = ({ key }: Pick<Node, 'key'>): Signer => signers.get(key)!;

export class ModelChannel {
  readonly blocks: Block[] = [];
  /** The proofs of the config blocks that changed the voters. */
  readonly handovers: { readonly number: number; readonly text: string }[] = [];
  readonly #leaves: Uint8Array[] = [];
  readonly #checkpoints = new Map<string, SignedCheckpoint>();
  readonly #administrators: readonly Signer[];
  readonly #ordererPrefix: string;
  #state: ChainState;
  /** The hash of the block that starts the history: block 0, or the latest recovery. */
  #history: Hash;
  #directories = 1_000;
  /** The Unix time in seconds for cosignatures. */
  timeS = CREATED_MS / 1000;

  /** If there are administrators, one of them must approve a recovery. */
  constructor(
    voters: readonly Voter[] = firstVoters,
    name = 'mychannel',
    administrators: readonly Signer[] = [],
    ordererPrefix = 'orderer',
  ) {
    this.#ordererPrefix = ordererPrefix;
    const members = voters.map((voter) => memberOf(voter, ordererPrefix));
    const keys = administrators.map(({ publicKey }) => encodeKey(publicKey)).toSorted();
    const policies = keys.length === 0 ? {} : { admins: { keys, required: 1 } };
    const config = initialConfig(
      { channel: parseChannelName(name), createdMs: CREATED_MS, members, policies },
      () => ++this.#directories,
    );
    this.#administrators = administrators;
    const genesis = genesisBlock(config);
    this.#state = orThrow(startChain(crypto, genesis));
    this.#history = genesis.hash;
    this.#add(genesis);
  }

  get genesis(): Uint8Array {
    return this.blocks[0]!.bytes;
  }

  /** The channel id in hex. */
  get channelId(): string {
    return toHex(this.blocks[0]!.hash);
  }

  get size(): number {
    return this.blocks.length;
  }

  get config(): ChannelConfig {
    return this.#state.config.config;
  }

  /** Appends data blocks. `note` is part of their content, so that two channels can differ. */
  grow(count: number, note = ''): void {
    for (let i = 0; i < count; i++) {
      const id = `tx-${this.size}`;
      this.append(part(`${id}-a`, `${id}${note}`), part(`${id}-b`, id));
    }
  }

  /** Appends one data block with these encoded transactions. */
  append(...parts: Uint8Array[]): void {
    this.#propose('data', parts);
  }

  #configure(next: ChannelConfig, approvals: readonly Approval[] = []): void {
    this.#propose('config', [configBlockPart(parseBlockNumber(this.size), next, approvals)]);
  }

  /** Adds a Raft node for the orderer's new data directory. The orderer signs the change. */
  #addNode({ name, key }: ChannelConfig['members'][number]): void {
    const { config } = this;
    const directory = ++this.#directories;
    const replaced = replacedBy({ config }, { name });
    const message = nodeSigningBytes(this.#state.channelId, { replaced, directory });
    const signature = toHex(signerOfNode({ key }).sign(message));
    this.#configure(addNode(config, { name, directory }), [{ key, signature }]);
  }

  /** `by` is the id of the proposing voter. It defaults to the first voter. */
  #propose(kind: 'data' | 'config', parts: Uint8Array[], by?: number): void {
    const { channelId, hash, timestampMs, term, config } = this.#state;
    const number = parseBlockNumber(this.size);
    const voters = votersOf(this.config);
    const proposer =
      voters.find((node) => node.name === `${this.#ordererPrefix}${by}`) ?? voters[0];
    const block = buildBlock({
      crypto,
      signer: signerOfNode(proposer!),
      header: {
        kind,
        channelId,
        number,
        previousHash: hash,
        timestampMs: timestampMs + 1,
        term,
        proposer: proposer!.id,
        configNumber: kind === 'config' ? number : config.number,
      },
      parts,
    });
    this.#state = stepOver(this.#state, block);
    this.#add(block);
  }

  #add(block: Block): void {
    this.blocks.push(block);
    this.#leaves.push(blockLeaf(crypto, block.hash));
  }

  /** Changes the voters as a leader does, one config block at a time. */
  exchange(voters: readonly Voter[]): void {
    const wanted = voters.map((voter) => memberOf(voter, this.#ordererPrefix));
    const current = new Map(this.config.members.map(({ name, key }) => [name, key]));
    // A member with a new key is first removed, and then added again.
    const kept = this.config.members.filter(
      ({ name, key }) => wanted.find((each) => each.name === name)?.key === key,
    );
    const isRotated = wanted.some(({ name, key }) => (current.get(name) ?? key) !== key);
    if (isRotated && kept.length === 0) throw new Error('rotate some keys first');
    if (isRotated) this.#settle(kept);
    this.#settle(wanted);
  }

  #settle(members: ChannelConfig['members']): void {
    const sorted = members.toSorted((left, right) => (left.name < right.name ? -1 : 1));
    this.#configure(changeSettings(this.config, { members: sorted }));
    for (const member of sorted) {
      if (!this.config.nodes.some(({ name }) => name === member.name)) this.#addNode(member);
    }
    this.#exchangeVoters();
  }

  /** Continues with a single voter, as after `cairn recover`. */
  recover(id: number, approving: readonly Signer[] = this.#administrators.slice(0, 1)): void {
    const { channelId, hash: previousHash } = this.#state;
    const orderer = parseOrdererName(`${this.#ordererPrefix}${id}`);
    const next = recoveredConfig(this.config, { name: orderer, directory: ++this.#directories });
    const place = { channelId, previousHash, orderer };
    const approvals = approving.map((signer) => approveRecovery(signer, place));
    const number = parseBlockNumber(this.size);
    this.#propose('config', [configBlockPart(number, next, approvals, true)], id);
    this.#history = this.blocks.at(-1)!.hash;
    this.#exchangeVoters();
  }

  #exchangeVoters(): void {
    for (;;) {
      const next = nextNodes(this.config, () => true);
      if (next === null) return;
      this.#configure(next);
      if (next.outgoing.length > 0) this.#handOver(next);
    }
  }

  #handOver({ nodes, outgoing }: ChannelConfig): void {
    const checkpoint = this.checkpoint({
      by: nodes.filter(({ id }) => outgoing.includes(id)),
    });
    const number = this.size - 1;
    const text = proveConfig({ crypto, read: this.read, checkpoint }, this.blocks[number]!);
    this.handovers.push({ number, text });
  }

  /** Returns the roots of complete subtrees, at the levels that a store keeps. */
  readonly read: ReadHashes = (level, first, count) => {
    const width = TILE_WIDTH ** level;
    const hashes = Array.from({ length: count }, (_, at) => {
      const start = (first + at) * width;
      const leaves = Buffer.concat(this.#leaves.slice(start, start + width));
      return merkleRoot(crypto, Uint8Array.from(leaves), width);
    });
    return Uint8Array.from(Buffer.concat(hashes));
  };

  /** Returns the checkpoint of the first `size` blocks, cosigned by `by` or by all voters. */
  checkpoint({ size = this.size, by = votersOf(this.config) }: CheckpointOptions = {}) {
    const key = [size, this.timeS, ...by.map((node) => node.key)].join();
    const known = this.#checkpoints.get(key) ?? this.#sign(size, by);
    this.#checkpoints.set(key, known);
    return known;
  }

  #sign(size: number, by: readonly Pick<Node, 'name' | 'key'>[]): SignedCheckpoint {
    const root = treeRoot(crypto, this.read, size);
    const origin = formatOrigin({ channel: this.config.channel, history: this.#history });
    const checkpoint = { origin, size, root };
    const lines = by.map((node) =>
      noteSignatureOf(
        crypto,
        cosign(signerOfNode(node), cosignerName(node.name), checkpoint, this.timeS),
      ),
    );
    const log = signAsLog(crypto, signerOfNode(by[0]!), checkpoint);
    return orThrow(parseCheckpoint(formatCheckpoint(checkpoint, [log, ...lines])));
  }
}

/** Returns the trusted state that an administrator would export now. */
export function stateOf(channel: ModelChannel): Root {
  const first = orThrow(trustGenesis(crypto, channel.genesis));
  const block = channel.blocks[channel.blocks.at(-1)!.header.configNumber]!;
  return { trust: orThrow(trustAfter(crypto, first, block)), checkpoint: channel.checkpoint() };
}

interface CheckpointOptions {
  readonly size?: number;
  readonly by?: readonly Pick<Node, 'name' | 'key'>[];
}

/** Replies to a request for a channel's Merkle tree. */
export type Serve = (request: string) => string | Uint8Array | null;

/** Replies like an honest orderer that has certified `size` blocks, or all of them by default. */
export function repliesOf(channel: ModelChannel, size?: number): Serve {
  const { read } = channel;
  return (request) => {
    const [kind = '', argument, position] = request.split(' ');
    const number = Number(argument);
    const checkpoint = channel.checkpoint({ ...(size !== undefined && { size }) });
    switch (kind) {
      case 'update': {
        const isNewer = number <= checkpoint.size;
        const proof = isNewer ? blockConsistency(crypto, read, number, checkpoint.size) : [];
        return formatUpdate(number, proof, checkpoint);
      }
      case 'checkpoint':
        return formatNote(checkpoint);
      case 'proof': {
        const block = channel.blocks[number]!;
        const source = { crypto, read, checkpoint };
        if (position !== undefined)
          return proveTransaction(
            source,
            block,
            Number(position),
            channel.handovers.map((each) => each.text),
          );
        const prove = block.header.kind === 'config' ? proveConfig : proveHeader;
        return prove(source, block);
      }
      case 'handover':
        return channel.handovers.find((each) => each.number >= number)?.text ?? null;
      default: {
        const tile = orThrow(parseTilePath(request));
        if (tileWidthAt(channel.size, tile) < tile.width) return null;
        const from = tile.index * TILE_WIDTH;
        if (tile.level === 'entries')
          return entryTile(channel.blocks.slice(from, from + tile.width).map(({ hash }) => hash));
        return hashTile(read, Number(tile.level), tile);
      }
    }
  };
}
