/**
 * Searches for forged proofs in random channel histories. A history includes membership changes,
 * key rotations, recoveries, and thefts in which a minority of the current keys is stolen. After a
 * theft, either the stolen keys or all keys are replaced.
 *
 * Starting from block 0 and from each trusted state, a model explores everything that was signed or
 * that the thief can sign. A forged proof must pass exactly when the model reaches a configuration
 * in which the thief has a majority. Set `HISTORIES=10000` for a longer search, or `FIRST=17
 * HISTORIES=1` to repeat one history.
 */
import {
  assert,
  type Block,
  blockLeaf,
  buildBlock,
  type Checkpoint,
  type Crypto,
  checkProof,
  configBlockPart,
  cosign,
  cosignerName,
  encodeBodyTransaction,
  encodeKey,
  formatCheckpoint,
  formatOrigin,
  genesisBlock,
  type Hash,
  initialConfig,
  LedgerError,
  majorityOf,
  noteSignatureOf,
  orThrow,
  parseBlockNumber,
  parseChannelName,
  parseCheckpoint,
  parseOrdererName,
  parseTxId,
  proveConfig,
  proveTransaction,
  type ReadHashes,
  type Root,
  type SignedCheckpoint,
  type Signer,
  TILE_WIDTH,
  treeRoot,
  trustAfter,
  trustGenesis,
  utf8,
  type Verifier,
} from '@cairn/ledger';
// Hundreds of histories need the fast signatures of Node.js.
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';

const HISTORIES = Number(process.env.HISTORIES ?? 60);
const FIRST = Number(process.env.FIRST ?? 1);
const channel = parseChannelName('mychannel');
const createdMs = 1_795_000_000_000;

/** An orderer's id and key generation, such as `3.1`. */
type Key = string;

const signers = new Map<Key, Signer>();
const verifiers = new Map<string, Verifier>();
/** Memoizes verification, because all proofs in a history repeat the same signatures. */
const crypto: Crypto = {
  ...nodeCrypto,
  createVerifier(publicKey) {
    const known =
      verifiers.get(`${publicKey}`) ?? remembering(nodeCrypto.createVerifier(publicKey));
    verifiers.set(`${publicKey}`, known);
    return known;
  },
};

function repeating(signer: Signer): Signer {
  const signatures = new Map<string, Uint8Array>();
  return {
    ...signer,
    sign(message) {
      const key = Buffer.from(message).toString('latin1');
      const signature = signatures.get(key) ?? signer.sign(message);
      if (signatures.size > 1_000) signatures.clear();
      signatures.set(key, signature);
      return signature;
    },
  };
}

function remembering(verifier: Verifier): Verifier {
  const results = new Map<string, boolean>();
  return {
    publicKey: verifier.publicKey,
    verify(message, signature) {
      const key = Buffer.concat([signature, message]).toString('latin1');
      const result = results.get(key) ?? verifier.verify(message, signature);
      if (results.size > 1_000) results.clear();
      results.set(key, result);
      return result;
    },
  };
}

function signerOf(key: Key): Signer {
  const known =
    signers.get(key) ?? repeating(crypto.createSigner(crypto.sha256(utf8(`key ${key}`))));
  signers.set(key, known);
  return known;
}

/** Proofs do not contain block signatures, so a dummy is enough. */
const leader: Signer = { ...signerOf('1.0'), sign: () => new Uint8Array(64) };

const nameOf = (key: Key) => parseOrdererName(`orderer${key.split('.')[0]}`);
const isMajority = (voters: readonly Key[], signed: ReadonlySet<Key>): boolean =>
  voters.filter((key) => signed.has(key)).length >= majorityOf(voters.length);

/** A small seeded generator, so that each seed identifies one history. */
function createRng(seed: number) {
  let state = seed * 2_654_435_761 + 1;
  const next = (): number => {
    state = (Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) + 0x9e3779b9) | 0;
    return ((state ^ (state >>> 13)) >>> 0) / 2 ** 32;
  };
  const below = (limit: number): number => Math.floor(next() * limit);
  const some = <T>(all: readonly T[], count: number): T[] =>
    all
      .map((value) => ({ value, order: next() }))
      .sort((left, right) => left.order - right.order)
      .slice(0, count)
      .map(({ value }) => value);
  return { below, some };
}

/** The voters after a config block, and the signers of the tree that ends with that block. */
interface Configuration {
  readonly number: number;
  readonly voters: readonly Key[];
  readonly origin: string;
  readonly signed: ReadonlySet<Key>;
}

const configOf = (voters: readonly Key[]) => {
  const members = voters.map((key) => ({
    name: nameOf(key),
    key: encodeKey(signerOf(key).publicKey),
    role: 'voter' as const,
  }));
  members.sort((left, right) => (left.name < right.name ? -1 : 1));
  let directory = 1_000;
  return initialConfig({ channel, createdMs, members }, () => ++directory);
};

class History {
  readonly configurations: Configuration[] = [];
  readonly stolen = new Set<Key>();
  readonly blocks: Block[] = [];
  readonly #leaves: Hash[] = [];
  readonly #rng: ReturnType<typeof createRng>;
  /** The number of keys generated since block 0. */
  #keys = 0;

  constructor(seed: number) {
    const rng = createRng(seed);
    this.#rng = rng;
    const voters = Array.from({ length: 3 + 2 * rng.below(3) }, (_, at) => `${at + 1}.0`);
    this.#add(genesisBlock(configOf(voters)));
    this.configurations.push({
      number: 0,
      voters,
      origin: this.#originAt(0),
      signed: new Set(voters),
    });
    this.#append('data', encodeBodyTransaction({ id: parseTxId('true'), payload: utf8('true') }));
    this.#append('data', encodeBodyTransaction({ id: parseTxId('more'), payload: utf8('more') }));
    for (let events = 2 + rng.below(4); events > 0; events--) this.#happen();
  }

  get newest(): Configuration {
    return this.configurations.at(-1)!;
  }

  #happen(): void {
    const { below, some } = this.#rng;
    const { voters } = this.newest;
    switch (below(6)) {
      case 0:
        return this.#recover(some(voters, 1));
      case 1:
        return this.#replace(some(voters, 1 + below(voters.length)), this.#another);
      case 2:
        return this.#replace(some(voters, 1), this.#renewed);
      default: {
        const taken = some(voters, 1 + below(majorityOf(voters.length) - 1));
        for (const key of taken) this.stolen.add(key);
        const others = below(4) === 0 ? [] : voters.filter((key) => !taken.includes(key));
        return this.#replace([...taken, ...others], this.#renewed);
      }
    }
  }

  readonly #renewed = (key: Key): Key => `${key.split('.')[0]}.${++this.#keys}`;

  readonly #another = (): Key => `${100 + ++this.#keys}.0`;

  /**
   * Replaces each key by removing it and then adding its successor. With an odd number of voters,
   * no step lowers the quorum.
   */
  #replace(leaving: readonly Key[], successorOf: (key: Key) => Key): void {
    for (const key of leaving) {
      const others = this.newest.voters.filter((each) => each !== key);
      this.#exchange(others);
      this.#exchange([...others, successorOf(key)]);
    }
  }

  /** A majority of the outgoing voters signs, and so does a majority of the incoming ones. */
  #exchange(voters: readonly Key[], origin = this.newest.origin): void {
    const { some, below } = this.#rng;
    const number = this.#configure(voters);
    const majority = (all: readonly Key[]) =>
      some(all, majorityOf(all.length) + below(all.length - majorityOf(all.length) + 1));
    const signed = new Set([...majority(this.newest.voters), ...majority(voters)]);
    this.configurations.push({ number, voters, origin, signed });
  }

  /** One voter continues alone in a new history, until others join it. */
  #recover(voters: readonly Key[]): void {
    const number = this.#configure(voters);
    const origin = this.#originAt(number);
    this.configurations.push({ number, voters, origin, signed: new Set(voters) });
    for (let count = 2; count > 0; count--) {
      this.#exchange([...this.newest.voters, this.#another()]);
    }
  }

  #configure(voters: readonly Key[]): number {
    const number = parseBlockNumber(this.blocks.length);
    this.#append('config', configBlockPart(number, configOf(voters)));
    return number;
  }

  #originAt = (number: number): string =>
    formatOrigin({ channel, history: this.blocks[number]!.hash });

  #append(kind: 'data' | 'config', part: Uint8Array): void {
    this.#add(this.blockAfter(this.blocks.length, kind, part));
  }

  blockAfter(height: number, kind: 'data' | 'config', part: Uint8Array): Block {
    const number = parseBlockNumber(height);
    const { hash: channelId } = this.blocks[0]!;
    const configNumber = kind === 'config' ? number : parseBlockNumber(0);
    const previousHash = this.blocks[height - 1]!.hash;
    const header = {
      kind,
      channelId,
      number,
      previousHash,
      timestampMs: createdMs,
      term: 1,
      proposer: 1,
      configNumber,
    };
    return buildBlock({ crypto, signer: leader, header, parts: [part] });
  }

  #add(block: Block): void {
    this.blocks.push(block);
    this.#leaves.push(blockLeaf(crypto, block.hash));
  }

  /** Returns the tree of the first `size` blocks, optionally followed by one more block. */
  #tree(size: number, last?: Block) {
    const leaves = this.#leaves.slice(0, size);
    if (last !== undefined) leaves.push(blockLeaf(crypto, last.hash));
    assert(leaves.length < TILE_WIDTH, 'one level suffices');
    const read: ReadHashes = (_, first, count) =>
      Uint8Array.from(Buffer.concat(leaves.slice(first, first + count)));
    return { read, root: treeRoot(crypto, read, leaves.length), size: leaves.length };
  }

  /**
   * Returns the tree that ends with a config block, with its real signatures and any that the thief
   * can add. For block 0, the tree includes the following data.
   */
  #source(at: Configuration, keys: Iterable<Key>) {
    const { read, ...tree } = this.#tree(Math.max(3, at.number + 1));
    return { crypto, read, checkpoint: signedBy({ ...tree, origin: at.origin }, keys) };
  }

  handover(to: Configuration, by: Configuration, keys: Iterable<Key> = by.signed): string {
    return proveConfig(this.#source(by, keys), this.blocks[to.number]!);
  }

  stateAt(configuration: Configuration): Root {
    const { number, origin } = configuration;
    const first = { ...orThrow(trustGenesis(crypto, this.blocks[0]!.bytes)), origin };
    const trust = number === 0 ? first : orThrow(trustAfter(crypto, first, this.blocks[number]!));
    return { trust, checkpoint: this.#source(configuration, []).checkpoint };
  }

  /** Proves the genuine transaction in this state's tree. */
  inTreeOf(state: Configuration): string {
    return proveTransaction(this.#source(state, []), this.blocks[1]!, 0, []);
  }

  /**
   * Proves the genuine transaction in the history's last tree, with as few voter-change proofs
   * (handovers) as possible.
   */
  truth(from: Configuration): string {
    const last = this.#after(from).at(-1) ?? from;
    const handovers: string[] = [];
    let here = from;
    while (!isMajority(here.voters, last.signed)) {
      const { voters } = here;
      here = this.#after(here).findLast(({ signed }) => isMajority(voters, signed))!;
      handovers.push(this.handover(here, here));
    }
    return proveTransaction(this.#source(last, last.signed), this.blocks[1]!, 0, handovers);
  }

  /** Proves a transaction that was never ordered, in a tree that only these keys signed. */
  lie(origin: string, handovers: readonly string[], keys: Iterable<Key>): string {
    const height = this.blocks.length;
    const part = encodeBodyTransaction({ id: parseTxId('lie'), payload: utf8('lie') });
    const block = this.blockAfter(height, 'data', part);
    const { read, ...tree } = this.#tree(height, block);
    const checkpoint = signedBy({ ...tree, origin }, keys);
    return proveTransaction({ crypto, read, checkpoint }, block, 0, handovers);
  }

  /**
   * Returns the voter-change proofs (handovers) that lead to a configuration in which the thief has
   * a majority, or null. The thief is allowed to add signatures to genuine trees.
   */
  pathToStolenMajority(from: Configuration): readonly string[] | null {
    const ways = new Map<Configuration, readonly (() => string)[]>([[from, []]]);
    for (const [here, way] of ways) {
      if (isMajority(here.voters, this.stolen)) return way.map((handover) => handover());
      const later = this.#after(here);
      for (const by of later) {
        const signed = new Set([...by.signed, ...this.stolen]);
        if (!isMajority(here.voters, signed)) continue;
        for (const to of later) {
          if (to.number > by.number || ways.has(to)) continue;
          ways.set(to, [...way, () => this.handover(to, by, signed)]);
        }
      }
    }
    return null;
  }

  /** Returns the later configurations in the same history. */
  #after({ number, origin }: Configuration): readonly Configuration[] {
    return this.configurations.filter((each) => each.number > number && each.origin === origin);
  }

  /**
   * Tries a mix of voter-change proofs, including one that makes the thief's own keys the voters.
   */
  attempt(from: Configuration): string {
    const { origin } = from;
    const { some, below } = this.#rng;
    const own = ['90.0', '91.0', '92.0'];
    const later = this.#after(from);
    const chosen = some(later, 5).sort((left, right) => left.number - right.number);
    const handovers = chosen.map((to) => {
      const by = some(
        later.filter((each) => each.number >= to.number),
        1,
      )[0]!;
      return this.handover(to, by, new Set([...by.signed, ...this.stolen]));
    });
    const height = this.blocks.length;
    const block = this.blockAfter(
      height,
      'config',
      configBlockPart(parseBlockNumber(height), configOf(own)),
    );
    const { read, ...tree } = this.#tree(height, block);
    const checkpoint = signedBy({ ...tree, origin }, this.stolen);
    handovers.splice(
      below(handovers.length + 1),
      0,
      proveConfig({ crypto, read, checkpoint }, block),
    );
    return this.lie(origin, handovers, [...this.stolen, ...own]);
  }

  /** Block 0, the latest state, and some states in between. */
  get roots(): readonly Configuration[] {
    const states = this.configurations.filter(({ voters }) => voters.length > 1);
    return [...new Set([...this.#rng.some(states, 2), this.newest])];
  }
}

/** A note needs at least one signature, and readers ignore those of unknown keys. */
const strange = {
  name: 'example.org/log',
  keyId: new Uint8Array(4),
  signature: new Uint8Array(64),
};

function signedBy(checkpoint: Checkpoint, keys: Iterable<Key>): SignedCheckpoint {
  const timeS = createdMs / 1000;
  const lines = [...keys].map((key) =>
    noteSignatureOf(crypto, cosign(signerOf(key), cosignerName(nameOf(key)), checkpoint, timeS)),
  );
  return orThrow(parseCheckpoint(formatCheckpoint(checkpoint, [strange, ...lines])));
}

test(`no forged proof passes in ${HISTORIES} histories, unless the thief has a majority`, {
  timeout: 60_000 + HISTORIES * 1_000,
}, () => {
  const found = { forged: 0, refused: 0, true: 0 };
  for (let seed = FIRST; seed < FIRST + HISTORIES; seed++) {
    const history = new History(seed);
    const genesis = history.blocks[0]!.bytes;
    const [first] = history.configurations;
    const validate = (proof: string, state?: Root) => checkProof(proof, { crypto, genesis, state });
    const roots = history.roots.map((at) => ({ at, state: history.stateAt(at) }));
    for (const { at, state } of [{ at: first!, state: undefined }, ...roots]) {
      const where = `history ${seed}, from block ${at.number}${state === undefined ? '' : ', with its state'}`;
      const way = history.pathToStolenMajority(at);
      const lie = way === null ? history.attempt(at) : history.lie(at.origin, way, history.stolen);
      expect(validate(lie, state) instanceof LedgerError, where).toBe(way === null);
      if (at === history.newest) expect(way, where).toBeNull();
      found[way === null ? 'refused' : 'forged'] += 1;
      expect(validate(history.truth(at), state), where).toMatchObject({ id: 'true' });
      if (state !== undefined) {
        expect(validate(history.inTreeOf(at), state), where).toMatchObject({ restsOn: null });
      }
      found.true += 1;
    }
  }
  process.stdout.write(`${JSON.stringify({ histories: HISTORIES, ...found })}\n`);
  expect(Math.min(found.forged, found.refused)).toBeGreaterThanOrEqual(Math.floor(HISTORIES / 10));
});
