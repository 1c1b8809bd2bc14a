/**
 * Blocks that could follow a chain, drawn by chance. Many are valid, and the others break a rule, mostly by a little: a
 * limit by one, a time by a millisecond. They are written here byte by byte, because the ledger writes only valid ones.
 */
import {
  type Approval,
  addNode,
  approveRecovery,
  approveSettings,
  attempt,
  BLOCK_BYTES_MAX,
  ByteWriter,
  blockHash,
  type ChainState,
  type ChannelConfig,
  type ChannelSettings,
  type Crypto,
  canonicalJson,
  concatBytes,
  encodeHeader,
  encodeKey,
  type HeaderFields,
  type JsonValue,
  LedgerError,
  leafHash,
  merkleRoot,
  nextNodes,
  nodeSigningBytes,
  parseBlockNumber,
  recoveredConfig,
  replacedBy,
  type Signer,
  signingBytes,
  signTransaction,
  TIMESTAMP_MS_MAX,
  type TxId,
  toHex,
  utf8,
  ZERO_HASH,
} from '@cairn/ledger';
import { signerOf } from '../simulation/world/crypto.ts';
import type { Rng } from '../simulation/world/random.ts';

/** Seeds of keys: orderers have their numbers. */
const ADMINS = [31, 32];
const WRITERS = [41, 42];
const STRANGER = 51;
const DAY_MS = 86_400_000;

type Loose<T> = { readonly [Field in keyof T]?: unknown };
type Change = (config: ChannelConfig) => Loose<ChannelConfig> | null;

export class RandomBlocks {
  readonly #crypto: Crypto;
  readonly #chance: Rng;

  constructor(crypto: Crypto, chance: Rng) {
    this.#crypto = crypto;
    this.#chance = chance;
  }

  after(state: ChainState): Uint8Array {
    const chance = this.#chance;
    const isConfig = chance.happens(0.4);
    const voters = state.config.config.nodes.filter(({ votes }) => votes);
    const proposer = chance.happens(0.9) ? chance.pick(voters).id : chance.between(1, 6);
    const number = parseBlockNumber(state.number + 1);
    const header: HeaderFields = {
      kind: isConfig ? 'config' : 'data',
      channelId: state.channelId,
      number,
      previousHash: state.hash,
      timestampMs: state.timestampMs + chance.pick([0, 1, 1_000]),
      term: state.term,
      proposer,
      configNumber: isConfig ? number : state.config.number,
      ...(chance.happens(0.3) && this.#oddHeader(state)),
    };
    const transactions = isConfig ? [this.#config(state, proposer)] : this.#transactions(state);
    const owner = state.config.config.nodes.find(({ id }) => id === proposer)?.name;
    const seed = chance.happens(0.98) ? Number(owner?.slice('orderer'.length) ?? 1) : STRANGER;
    return this.#seal(this.#signer(seed), header, transactions);
  }

  #signer(seed: number): Signer {
    return signerOf(this.#crypto, seed || STRANGER);
  }

  #oddHeader({ timestampMs, term, number, config }: ChainState): Partial<HeaderFields> {
    const chance = this.#chance;
    return chance.pick<Partial<HeaderFields>>([
      { timestampMs: timestampMs + chance.pick([DAY_MS, 400 * DAY_MS, 20_000 * DAY_MS]) },
      { timestampMs: timestampMs - 1 },
      // The last one is valid, and nothing but itself can follow.
      { timestampMs: TIMESTAMP_MS_MAX + (chance.happens(0.05) ? 0 : 1) },
      { term: term + chance.pick([1, 2, 1_000, 2 ** 40]) },
      { term: Math.max(0, term - 1) },
      { number: parseBlockNumber(number + 2 * chance.below(2)) },
      { configNumber: parseBlockNumber(config.number + chance.between(0, 2)) },
      { previousHash: ZERO_HASH },
      { channelId: ZERO_HASH },
    ]);
  }

  #seal(signer: Signer, fields: HeaderFields, transactions: readonly Uint8Array[]): Uint8Array {
    const chance = this.#chance;
    const parts = transactions.map((each) =>
      new ByteWriter().u32(each.length).u8(0).put(each).finish(),
    );
    const leaves = concatBytes(...transactions.map((each) => leafHash(this.#crypto, each)));
    const root = merkleRoot(this.#crypto, leaves, transactions.length);
    const bodyBytes = parts.reduce((sum, { length }) => sum + length, 0);
    const header = encodeHeader({
      ...fields,
      transactionsRoot: chance.happens(0.02) ? ZERO_HASH : root,
      transactionCount: transactions.length,
      bodyBytes: bodyBytes + (chance.happens(0.02) ? 1 : 0),
    });
    // Any other value of a byte that has one value today.
    if (chance.happens(0.02)) header[chance.below(2)] = chance.below(4);
    const hash = blockHash(this.#crypto, header);
    return concatBytes(header, signer.sign(signingBytes(hash)), ...parts);
  }

  #transactions(state: ChainState): Uint8Array[] {
    const chance = this.#chance;
    const { batch } = state.config.config;
    const most = Math.min(batch.maxTransactions, 10);
    const count = chance.happens(0.8) ? chance.between(1, most) : most + 1;
    const ids = Array.from({ length: count }, () => this.#id());
    if (chance.happens(0.05)) ids.push(ids[0]!);
    return ids.map((id) => this.#transaction(state, id, count));
  }

  #id(): string {
    const chance = this.#chance;
    if (chance.happens(0.02))
      return chance.pick(['config-7', 'config-', 'config', 'Config-7', 'c']);
    const length = chance.happens(0.03) ? chance.pick([0, 65]) : chance.pick([1, 2, 17, 36, 64]);
    const [least, most] = chance.happens(0.02) ? [0x1f, 0x80] : [0x21, 0x7e];
    const letters = Array.from({ length }, () => chance.between(least!, most!));
    return String.fromCharCode(...letters);
  }

  #payload(bytesMax: number): Uint8Array {
    const chance = this.#chance;
    const texts = ['{"item":17}', 'x', 'plain text, ünïcödé\r\n', '\0', '<a/>', ' '];
    if (chance.happens(0.5)) return utf8(chance.pick(texts));
    if (chance.happens(0.2)) return chance.bytes(Math.max(0, bytesMax + chance.between(-1, 1)));
    return chance.bytes(chance.happens(0.02) ? 0 : chance.between(1, 300));
  }

  #transaction(state: ChainState, id: string, count: number): Uint8Array {
    const chance = this.#chance;
    const { batch, policies } = state.config.config;
    const isSigned = chance.happens(policies.writers === undefined ? 0.2 : 0.97);
    const room = Math.min(batch.maxTransactionBytes, batch.preferredBytes / count);
    const payload = this.#payload(Math.floor(room) - id.length - (isSigned ? 99 : 3));
    const bytes: Uint8Array[] = [
      Uint8Array.of(1, isSigned ? 1 : 0, id.length),
      Buffer.from(id, 'latin1'),
    ];
    if (isSigned) {
      const signer = this.#signer(chance.happens(0.97) ? chance.pick(WRITERS) : STRANGER);
      const content = { id: id as TxId, payload };
      const signed = attempt(() => signTransaction(this.#crypto, signer, state.channelId, content));
      const signature = signed instanceof LedgerError ? new Uint8Array(64) : signed.signature;
      bytes.push(signer.publicKey, chance.happens(0.02) ? new Uint8Array(64) : signature);
    }
    const whole = concatBytes(...bytes, payload);
    // Version and flags.
    if (chance.happens(0.01)) whole[chance.below(2)] = chance.below(5);
    return whole;
  }

  #config(state: ChainState, proposer: number): Uint8Array {
    const chance = this.#chance;
    const { config } = state.config;
    const steps: (() => Loose<object>)[] = [
      () => this.#settings(state),
      () => this.#settings(state),
      () => this.#node(state),
    ];
    if (chance.happens(0.1)) steps.push(() => this.#recovery(state, proposer));
    const next = nextNodes(config, () => chance.happens(0.8));
    const isDue = next !== null && chance.happens(0.8);
    const document = isDue ? { approvals: [], config: next } : chance.pick(steps)();
    const text = canonicalJson(document as JsonValue);
    const payload = utf8(chance.happens(0.01) ? `${text} ` : text);
    const id = `config-${state.number + (chance.happens(0.99) ? 1 : 2)}`;
    return concatBytes(Uint8Array.of(1, 0, id.length), utf8(id), payload);
  }

  #settings({ config: { config, settledBy }, channelId }: ChainState): Loose<object> {
    const chance = this.#chance;
    let next = config;
    for (let count = chance.pick([1, 1, 2]); count > 0; count--) {
      next = { ...next, ...chance.pick(changesBy(this.#crypto, chance))(next) } as ChannelConfig;
    }
    const required = [config, next].flatMap(({ policies }) => policies?.admins?.keys ?? []);
    const approvals = ADMINS.map((seed) => this.#signer(seed))
      .filter((signer) => required.includes(encodeKey(signer.publicKey)))
      .filter(() => chance.happens(0.95))
      .map((signer) => approveSettings(this.#crypto, signer, { channelId, settledBy }, next));
    return { approvals: sorted(approvals), config: next };
  }

  /** A new data directory of a member. */
  #node({ config: { config }, channelId }: ChainState): Loose<object> {
    const { name } = this.#chance.pick(config.members);
    const directory = this.#chance.between(1, 2 ** 31);
    const next = attempt(() => addNode(config, { name, directory }));
    if (next instanceof LedgerError) return { approvals: [], config };
    const replaced = replacedBy({ config }, { name });
    const signer = this.#signer(Number(name.slice('orderer'.length)));
    const signature = toHex(signer.sign(nodeSigningBytes(channelId, { replaced, directory })));
    return { approvals: [{ key: encodeKey(signer.publicKey), signature }], config: next };
  }

  #recovery({ config: { config }, channelId, hash }: ChainState, proposer: number): Loose<object> {
    const { name } = config.nodes.find(({ id }) => id === proposer) ?? config.nodes[0]!;
    const next = attempt(() => recoveredConfig(config, { name, directory: 77 }));
    if (next instanceof LedgerError) return { approvals: [], config };
    const place = { channelId, previousHash: hash, orderer: name };
    const keys = config.policies.admins?.keys ?? [];
    const signers = ADMINS.map((seed) => this.#signer(seed));
    const approvals = signers
      .filter(({ publicKey }) => keys.includes(encodeKey(publicKey)))
      .map((signer) => approveRecovery(signer, place));
    return { approvals: sorted(approvals), config: next, recovered: true };
  }
}

const sorted = (approvals: readonly Approval[]) =>
  approvals.toSorted((one, other) => (one.key < other.key ? -1 : 1));

/** Changes of settings: at the limits of each field, and one beyond them. */
function changesBy(crypto: Crypto, chance: Rng): readonly Change[] {
  const keysOf = (seeds: readonly number[]): string[] =>
    seeds.map((seed) => encodeKey(signerOf(crypto, seed).publicKey)).sort();
  const some = <T>(all: readonly T[]): T[] => all.filter(() => chance.happens(0.8));
  const policies = (change: Loose<ChannelSettings['policies']>): Change => {
    return (config) => ({ policies: { ...config.policies, ...change } });
  };
  const batch = (field: keyof ChannelConfig['batch'], ...values: readonly number[]): Change => {
    return (config) => ({ batch: { ...config.batch, [field]: chance.pick(values) } });
  };
  const raft = (field: keyof ChannelConfig['raft'], ...values: readonly number[]): Change => {
    return (config) => ({ raft: { ...config.raft, [field]: chance.pick(values) } });
  };
  const number = chance.between(4, 9);
  const odd = ['a', 'z'.repeat(63), 'z'.repeat(64), 'batch', 'any', 'x--', '-x', 'X', 'a.b'];
  const name = chance.happens(0.5) ? `orderer${number}` : chance.pick(odd);
  const role = chance.pick(['voter', 'learner']);
  const member = { name, key: keysOf([number])[0], role };
  const byName = (one: { name: string }, other: { name: string }) =>
    one.name < other.name ? -1 : 1;
  return [
    batch('maxTransactions', 0, 1, 2, 5, 5, 5_000, 5_001),
    batch('preferredBytes', 0, 1, 500, 2_000, 2_000, BLOCK_BYTES_MAX - 206, BLOCK_BYTES_MAX - 205),
    batch('maxTransactionBytes', 4, 5, 200, 400, 400, BLOCK_BYTES_MAX - 211, BLOCK_BYTES_MAX - 210),
    batch('timeoutMs', 0, 1, 100, 2 ** 31 - 1, 2 ** 31),
    raft('tickMs', 9, 10, 100, 5_000, 5_001),
    raft('electionTicks', 1, 2, 10, 600, 601, 6_000),
    raft('heartbeatTicks', 0, 1, 9, 10),
    ({ frozen }) => ({ frozen: !frozen }),
    ({ frozen }) => (frozen ? { frozen: false } : null),
    () => (chance.happens(0.2) ? { removed: true } : null),
    ({ members }) => ({ members: some(members) }),
    ({ members }) => ({ members: [...members, member].sort(byName) }),
    ({ members }) => ({
      members: members.map((each) => (chance.happens(0.3) ? { ...each, role } : each)),
    }),
    policies({ writers: { keys: keysOf(some(WRITERS)) } }),
    policies({ admins: { keys: keysOf(ADMINS), required: chance.between(0, 3) } }),
    ({ policies: { admins } }) => ({ policies: admins === undefined ? {} : { admins } }),
    () => chance.pick([{ version: 3 }, { later: 1 }, { createdMs: 7 }, { nextNodeId: 9 }]),
  ];
}
