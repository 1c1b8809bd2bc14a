/**
 * Generates random successors for a chain. Many are valid, and the others break a rule, usually by
 * the smallest margin. They are encoded here, because the ledger encodes only valid blocks.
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

/**
 * The numbers from which keys are derived. An orderer's key is derived from the orderer's number.
 */
const ADMINS = [31, 32];
const WRITERS = [41, 42];
const STRANGER = 51;
const DAY_MS = 86_400_000;

type Loose<T> = { readonly [Field in keyof T]?: unknown };
type Change = (config: ChannelConfig) => Loose<ChannelConfig> | null;

export class RandomBlocks {
  readonly #crypto: Crypto;
  readonly #rng: Rng;

  constructor(crypto: Crypto, rng: Rng) {
    this.#crypto = crypto;
    this.#rng = rng;
  }

  after(state: ChainState): Uint8Array {
    const rng = this.#rng;
    const isConfig = rng.happens(0.4);
    const voters = state.config.config.nodes.filter(({ votes }) => votes);
    const proposer = rng.happens(0.9) ? rng.pick(voters).id : rng.between(1, 6);
    const number = parseBlockNumber(state.number + 1);
    const header: HeaderFields = {
      kind: isConfig ? 'config' : 'data',
      channelId: state.channelId,
      number,
      previousHash: state.hash,
      timestampMs: state.timestampMs + rng.pick([0, 1, 1_000]),
      term: state.term,
      proposer,
      configNumber: isConfig ? number : state.config.number,
      ...(rng.happens(0.3) && this.#oddHeader(state)),
    };
    const transactions = isConfig ? [this.#config(state, proposer)] : this.#transactions(state);
    const owner = state.config.config.nodes.find(({ id }) => id === proposer)?.name;
    const seed = rng.happens(0.98) ? Number(owner?.slice('orderer'.length) ?? 1) : STRANGER;
    return this.#seal(this.#signer(seed), header, transactions);
  }

  #signer(seed: number): Signer {
    return signerOf(this.#crypto, seed || STRANGER);
  }

  #oddHeader({ timestampMs, term, number, config }: ChainState): Partial<HeaderFields> {
    const rng = this.#rng;
    return rng.pick<Partial<HeaderFields>>([
      { timestampMs: timestampMs + rng.pick([DAY_MS, 400 * DAY_MS, 20_000 * DAY_MS]) },
      { timestampMs: timestampMs - 1 },
      // The maximum timestamp is valid, but every later block must then have the same timestamp.
      { timestampMs: TIMESTAMP_MS_MAX + (rng.happens(0.05) ? 0 : 1) },
      { term: term + rng.pick([1, 2, 1_000, 2 ** 40]) },
      { term: Math.max(0, term - 1) },
      { number: parseBlockNumber(number + 2 * rng.below(2)) },
      { configNumber: parseBlockNumber(config.number + rng.between(0, 2)) },
      { previousHash: ZERO_HASH },
      { channelId: ZERO_HASH },
    ]);
  }

  #seal(signer: Signer, fields: HeaderFields, transactions: readonly Uint8Array[]): Uint8Array {
    const rng = this.#rng;
    const parts = transactions.map((each) =>
      new ByteWriter().u32(each.length).u8(0).put(each).finish(),
    );
    const leaves = concatBytes(...transactions.map((each) => leafHash(this.#crypto, each)));
    const root = merkleRoot(this.#crypto, leaves, transactions.length);
    const bodyBytes = parts.reduce((sum, { length }) => sum + length, 0);
    const header = encodeHeader({
      ...fields,
      transactionsRoot: rng.happens(0.02) ? ZERO_HASH : root,
      transactionCount: transactions.length,
      bodyBytes: bodyBytes + (rng.happens(0.02) ? 1 : 0),
    });
    // Try other values for bytes that currently have only one valid value.
    if (rng.happens(0.02)) header[rng.below(2)] = rng.below(4);
    const hash = blockHash(this.#crypto, header);
    return concatBytes(header, signer.sign(signingBytes(hash)), ...parts);
  }

  #transactions(state: ChainState): Uint8Array[] {
    const rng = this.#rng;
    const { batch } = state.config.config;
    const most = Math.min(batch.maxTransactions, 10);
    const count = rng.happens(0.8) ? rng.between(1, most) : most + 1;
    const ids = Array.from({ length: count }, () => this.#id());
    if (rng.happens(0.05)) ids.push(ids[0]!);
    return ids.map((id) => this.#transaction(state, id, count));
  }

  #id(): string {
    const rng = this.#rng;
    if (rng.happens(0.02)) return rng.pick(['config-7', 'config-', 'config', 'Config-7', 'c']);
    const length = rng.happens(0.03) ? rng.pick([0, 65]) : rng.pick([1, 2, 17, 36, 64]);
    const [least, most] = rng.happens(0.02) ? [0x1f, 0x80] : [0x21, 0x7e];
    const letters = Array.from({ length }, () => rng.between(least!, most!));
    return String.fromCharCode(...letters);
  }

  #payload(bytesMax: number): Uint8Array {
    const rng = this.#rng;
    const texts = ['{"item":17}', 'x', 'plain text, ünïcödé\r\n', '\0', '<a/>', ' '];
    if (rng.happens(0.5)) return utf8(rng.pick(texts));
    if (rng.happens(0.2)) return rng.bytes(Math.max(0, bytesMax + rng.between(-1, 1)));
    return rng.bytes(rng.happens(0.02) ? 0 : rng.between(1, 300));
  }

  #transaction(state: ChainState, id: string, count: number): Uint8Array {
    const rng = this.#rng;
    const { batch, policies } = state.config.config;
    const isSigned = rng.happens(policies.writers === undefined ? 0.2 : 0.97);
    const room = Math.min(batch.maxTransactionBytes, batch.preferredBytes / count);
    const payload = this.#payload(Math.floor(room) - id.length - (isSigned ? 99 : 3));
    const bytes: Uint8Array[] = [
      Uint8Array.of(1, isSigned ? 1 : 0, id.length),
      Buffer.from(id, 'latin1'),
    ];
    if (isSigned) {
      const signer = this.#signer(rng.happens(0.97) ? rng.pick(WRITERS) : STRANGER);
      const content = { id: id as TxId, payload };
      const signed = attempt(() => signTransaction(this.#crypto, signer, state.channelId, content));
      const signature = signed instanceof LedgerError ? new Uint8Array(64) : signed.signature;
      bytes.push(signer.publicKey, rng.happens(0.02) ? new Uint8Array(64) : signature);
    }
    const whole = concatBytes(...bytes, payload);
    // Corrupt the version or the flags.
    if (rng.happens(0.01)) whole[rng.below(2)] = rng.below(5);
    return whole;
  }

  #config(state: ChainState, proposer: number): Uint8Array {
    const rng = this.#rng;
    const { config } = state.config;
    const steps: (() => Loose<object>)[] = [
      () => this.#settings(state),
      () => this.#settings(state),
      () => this.#node(state),
    ];
    if (rng.happens(0.1)) steps.push(() => this.#recovery(state, proposer));
    const next = nextNodes(config, () => rng.happens(0.8));
    const isDue = next !== null && rng.happens(0.8);
    const document = isDue ? { approvals: [], config: next } : rng.pick(steps)();
    const text = canonicalJson(document as JsonValue);
    const payload = utf8(rng.happens(0.01) ? `${text} ` : text);
    const id = `config-${state.number + (rng.happens(0.99) ? 1 : 2)}`;
    return concatBytes(Uint8Array.of(1, 0, id.length), utf8(id), payload);
  }

  #settings({ config: { config, settledBy }, channelId }: ChainState): Loose<object> {
    const rng = this.#rng;
    let next = config;
    for (let count = rng.pick([1, 1, 2]); count > 0; count--) {
      next = { ...next, ...rng.pick(changesBy(this.#crypto, rng))(next) } as ChannelConfig;
    }
    const required = [config, next].flatMap(({ policies }) => policies?.admins?.keys ?? []);
    const approvals = ADMINS.map((seed) => this.#signer(seed))
      .filter((signer) => required.includes(encodeKey(signer.publicKey)))
      .filter(() => rng.happens(0.95))
      .map((signer) => approveSettings(this.#crypto, signer, { channelId, settledBy }, next));
    return { approvals: sorted(approvals), config: next };
  }

  /** Builds a config change that adds a Raft node for a member's new data directory. */
  #node({ config: { config }, channelId }: ChainState): Loose<object> {
    const { name } = this.#rng.pick(config.members);
    const directory = this.#rng.between(1, 2 ** 31);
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

/** Generates settings changes at and just beyond the limits of each field. */
function changesBy(crypto: Crypto, rng: Rng): readonly Change[] {
  const keysOf = (seeds: readonly number[]): string[] =>
    seeds.map((seed) => encodeKey(signerOf(crypto, seed).publicKey)).sort();
  const some = <T>(all: readonly T[]): T[] => all.filter(() => rng.happens(0.8));
  const policies = (change: Loose<ChannelSettings['policies']>): Change => {
    return (config) => ({ policies: { ...config.policies, ...change } });
  };
  const batch = (field: keyof ChannelConfig['batch'], ...values: readonly number[]): Change => {
    return (config) => ({ batch: { ...config.batch, [field]: rng.pick(values) } });
  };
  const raft = (field: keyof ChannelConfig['raft'], ...values: readonly number[]): Change => {
    return (config) => ({ raft: { ...config.raft, [field]: rng.pick(values) } });
  };
  const number = rng.between(4, 9);
  const odd = ['a', 'z'.repeat(63), 'z'.repeat(64), 'batch', 'any', 'x--', '-x', 'X', 'a.b'];
  const name = rng.happens(0.5) ? `orderer${number}` : rng.pick(odd);
  const role = rng.pick(['voter', 'learner']);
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
    () => (rng.happens(0.2) ? { removed: true } : null),
    ({ members }) => ({ members: some(members) }),
    ({ members }) => ({ members: [...members, member].sort(byName) }),
    ({ members }) => ({
      members: members.map((each) => (rng.happens(0.3) ? { ...each, role } : each)),
    }),
    policies({ writers: { keys: keysOf(some(WRITERS)) } }),
    policies({ admins: { keys: keysOf(ADMINS), required: rng.between(0, 3) } }),
    ({ policies: { admins } }) => ({ policies: admins === undefined ? {} : { admins } }),
    () => rng.pick([{ version: 3 }, { later: 1 }, { createdMs: 7 }, { nextNodeId: 9 }]),
  ];
}
