/**
 * An invalid block that an authorized proposer has signed stops the channel. Input without an
 * authorized signature is dropped, and the channel continues.
 */
import {
  type Block,
  buildBlock,
  type ChainState,
  changeSettings,
  configBlockPart,
  encodeKey,
  genesisBlock,
  type Hash,
  initialConfig,
  nextNodes,
  orThrow,
  parseBlockNumber,
  parseChannelName,
  parseOrdererName,
  type Signer,
  startChain,
  ZERO_HASH,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Entry, EntryKind, Index, MemberId, Term } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import { type AppendMessage, ChainLog } from '../../src/blocks/chain-log.ts';
import { encoded } from '../support/submission-fixture.ts';

const signers = [1, 2, 3].map((seed) => nodeCrypto.createSigner(new Uint8Array(32).fill(seed)));
const stranger = nodeCrypto.createSigner(new Uint8Array(32).fill(9));
const batch = {
  maxTransactions: 3,
  preferredBytes: 1_000,
  maxTransactionBytes: 500,
  timeoutMs: 10,
};
const definition = {
  channel: parseChannelName('mychannel'),
  createdMs: 1_000,
  members: signers.map((signer, at) => ({
    name: parseOrdererName(`orderer${at + 1}`),
    key: encodeKey(signer.publicKey),
    role: at === 2 ? ('learner' as const) : ('voter' as const),
  })),
  batch,
};
const config = initialConfig(definition, (name) => Number(name.at(-1)));
const genesis = genesisBlock(config, nodeCrypto);
const start = orThrow(startChain(nodeCrypto, genesis)) as ChainState;

type Header = Parameters<typeof buildBlock>[0]['header'];

interface Wish {
  readonly header?: Partial<Header>;
  readonly parts?: readonly Uint8Array[];
  readonly signer?: Signer;
  readonly after?: ChainState;
}

const one = [encoded('a', 'x')];

function blockFor({ header = {}, parts = one, signer = signers[0]!, after = start }: Wish): Block {
  const number = parseBlockNumber(after.number + 1);
  return buildBlock({
    crypto: nodeCrypto,
    signer,
    header: {
      kind: 'data',
      channelId: after.channelId,
      number,
      previousHash: after.hash,
      timestampMs: after.timestampMs,
      term: 2,
      proposer: 1,
      configNumber: header.kind === 'config' ? number : after.config.number,
      ...header,
    },
    parts: [...parts],
  });
}

function entry(bytes: Uint8Array, kind: EntryKind = 'data', index = 2, term = 2): Entry {
  return { index: index as Index, term: term as Term, kind, data: bytes };
}

function append(...entries: Entry[]): AppendMessage {
  return {
    type: 'append',
    from: 1 as MemberId,
    to: 2 as MemberId,
    term: 2 as Term,
    prevIndex: 1 as Index,
    prevTerm: 1 as Term,
    commit: 1 as Index,
    entries,
  };
}

const raft = {
  term: 2 as Term,
  commit: 1 as Index,
  termAt: (index: Index) => (index === 1 ? (1 as Term) : null),
};

function newLog(): ChainLog {
  return new ChainLog(nodeCrypto, () => false, {
    index: 1 as Index,
    term: 1 as Term,
    state: start,
  });
}

const judge = (...entries: Entry[]) => newLog().checkAppend(append(...entries), raft);

const configWish = (next: typeof config, after = start): Wish => ({
  header: { kind: 'config' },
  parts: [configBlockPart(parseBlockNumber(after.number + 1), next)],
  after,
});

describe('a block signed by an authorized proposer', () => {
  test('is accepted if it is valid, and so are the valid blocks after it', () => {
    const first = blockFor({});
    const noop = entry(new Uint8Array(0), 'noop', 3);
    const result = judge(entry(first.bytes), noop);
    expect(result).toMatchObject({
      kind: 'pass',
      fresh: [{ index: 2 }, { index: 3, block: null }],
    });
  });

  test.each<[string, Wish]>([
    ['NUMBER', { header: { number: parseBlockNumber(2) } }],
    ['CHANNEL_ID', { header: { channelId: new Uint8Array(32).fill(1) as Hash } }],
    ['CONFIG_NUMBER', { header: { configNumber: parseBlockNumber(1) } }],
    ['TERM', { header: { term: 3 } }],
    ['TERM', { header: { term: 1 } }],
  ])(
    'is dropped with the error %s, because it could be valid at another position in the log (%#)',
    (reason, wish) => {
      const { bytes, header } = blockFor(wish);
      expect(judge(entry(bytes, header.kind))).toEqual({ kind: 'drop', reason, number: 1 });
    },
  );

  test.each<[string, Wish]>([
    ['TIME', { header: { timestampMs: 999 } }],
    ['LIMITS', { parts: ['a', 'b', 'c', 'd'].map((id) => encoded(id, 'x')) }],
    ['LIMITS', { parts: [encoded('a', 'x'.repeat(501))] }],
    ['LIMITS', { parts: ['a', 'b', 'c'].map((id) => encoded(id, 'x'.repeat(400))) }],
    ['DUPLICATE_ID', { parts: [encoded('a', 'x'), encoded('a', 'y')] }],
    ['RESERVED_ID', { parts: [encoded('config-7', 'x')] }],
    ['CONFIG_CHANGE', configWish(config)],
    ['CONFIG_SHAPE', { header: { kind: 'config' }, parts: [encoded('config-1', '{}')] }],
  ])('stops the channel with the error %s (%#)', (reason, wish) => {
    const { bytes, header } = blockFor(wish);
    const result = judge(entry(bytes, header.kind));
    expect(result).toMatchObject({ kind: 'violation', reason });
    expect(result.kind === 'violation' && result.evidence).toBe(bytes);
  });

  test('stops the channel if it breaks the writer policy, which the leader must enforce', () => {
    const writers = { keys: [encodeKey(stranger.publicKey)] };
    const log = newLog();
    const closing = blockFor(configWish(changeSettings(config, { policies: { writers } })));
    log.append(log.entryAfter(log.newest, entry(closing.bytes, 'config'), closing));
    const { bytes } = blockFor({ after: log.newest.state });
    const view = { ...raft, termAt: () => 1 as Term };
    const message = { ...append(entry(bytes, 'data', 3)), prevIndex: 2 as Index };
    expect(log.checkAppend(message, view)).toMatchObject({ kind: 'violation', reason: 'AUTHOR' });
  });

  test('is dropped on a ROOT error, because no signature covers the body itself', () => {
    const bytes = Uint8Array.from(blockFor({}).bytes);
    bytes[bytes.length - 1]! ^= 1;
    expect(judge(entry(bytes))).toEqual({ kind: 'drop', reason: 'ROOT', number: 1 });
  });

  test('is dropped if its body is unreadable', () => {
    const { bytes } = blockFor({});
    for (const broken of [bytes.subarray(0, bytes.length - 1), Buffer.concat([bytes, one[0]!])]) {
      expect(judge(entry(broken))).toEqual({ kind: 'drop', reason: 'MALFORMED', number: 1 });
    }
  });

  test('is dropped if its entry has the wrong kind, which the signature does not cover', () => {
    const next = changeSettings(config, { batch: { ...config.batch, timeoutMs: 20 } });
    const changed = blockFor(configWish(next));
    const dropped = { kind: 'drop', reason: 'KIND', number: 1 };
    expect(judge(entry(changed.bytes, 'data'))).toEqual(dropped);
    expect(judge(entry(blockFor({}).bytes, 'config'))).toEqual(dropped);
  });

  test('is also checked if it follows a valid block in the same append', () => {
    const good = blockFor({});
    const bad = blockFor({ header: { number: parseBlockNumber(2) } });
    expect(judge(entry(good.bytes), entry(bad.bytes, 'data', 3))).toMatchObject({
      kind: 'drop',
      number: 2,
      reason: 'PREVIOUS_HASH',
    });
  });
});

describe('input from an unauthorized sender', () => {
  test.each<[string, string, Wish]>([
    ['PROPOSER', 'of no member', { header: { proposer: 9 } }],
    ['PROPOSER', 'of a learner', { header: { proposer: 3 }, signer: signers[2]! }],
    ['SIGNATURE', 'of a stranger', { signer: stranger }],
    ['SIGNATURE', 'of another voter', { signer: signers[1]! }],
  ])('%s: a block %s is dropped', (reason, _, wish) => {
    expect(judge(entry(blockFor(wish).bytes))).toEqual({ kind: 'drop', reason, number: 1 });
  });

  test('bytes that are not a block, and a no-op with content, are dropped', () => {
    const dropped = { kind: 'drop', reason: 'MALFORMED', number: 1 };
    expect(judge(entry(Uint8Array.of(1, 2, 3)))).toEqual(dropped);
    expect(judge(entry(new Uint8Array(0)))).toEqual(dropped);
    expect(judge(entry(Uint8Array.of(1), 'noop'))).toEqual(dropped);
  });

  test('a block with a changed header or signature byte is dropped, and is never evidence', () => {
    const { bytes } = blockFor({});
    for (let at = 0; at < 206; at++) {
      const forged = Uint8Array.from(bytes);
      forged[at]! ^= 1;
      expect(judge(entry(forged)), `byte ${at}`).toMatchObject({ kind: 'drop' });
    }
  });
});

describe('input that is not validated', () => {
  const forged = entry(Uint8Array.of(1));

  test.each<[string, Partial<AppendMessage>]>([
    ['an older term', { term: 1 as Term }],
    ['a previous entry that is not here', { prevIndex: 5 as Index }],
    ['no entries', { entries: [] }],
  ])('an append with %s is left to Raft', (_, change) => {
    const message = { ...append(forged), ...change };
    expect(newLog().checkAppend(message, raft)).toEqual({ kind: 'pass', fresh: [] });
  });

  test('entries that the log already holds are left to Raft', () => {
    const view = { ...raft, lastIndex: 2 as Index, termAt: (at: Index) => at as unknown as Term };
    expect(newLog().checkAppend(append(forged), view)).toEqual({ kind: 'pass', fresh: [] });
  });
});

describe('a conflict with committed entries is detected if the leader sends', () => {
  const own = blockFor({});
  const other = blockFor({ header: { timestampMs: own.header.timestampMs + 1 } });

  /** `own` is committed at index 2, in term 1. */
  function committed() {
    const log = newLog();
    log.append(log.entryAfter(log.newest, { ...entry(own.bytes), term: 1 as Term }, own));
    log.advance(2 as Index);
    const index = 2 as Index;
    return { log, view: { ...raft, commit: index, lastIndex: index, termAt: () => 1 as Term } };
  }

  const judged = (change: Partial<AppendMessage>) => {
    const { log, view } = committed();
    return log.checkAppend({ ...append(), ...change }, view);
  };

  test('a different previous term', () => {
    const conflict = { index: 1, block: null };
    expect(judged({ prevTerm: 2 as Term })).toEqual({ kind: 'conflict', conflict });
  });

  test('an entry of another term', () => {
    const conflict = { index: 2, block: other.bytes };
    expect(judged({ entries: [entry(other.bytes)] })).toEqual({ kind: 'conflict', conflict });
  });

  test('a different block of the same term', () => {
    const [same, changed] = [own, other].map(({ bytes }) => ({
      ...entry(bytes),
      term: 1 as Term,
    }));
    const conflict = { index: 2, block: other.bytes };
    expect(judged({ entries: [changed!] })).toEqual({ kind: 'conflict', conflict });
    expect(judged({ entries: [same!] })).toEqual({ kind: 'pass', fresh: [] });
  });

  test('a block that does not follow the latest committed block', () => {
    const { bytes } = blockFor({ header: { previousHash: ZERO_HASH } });
    const conflict = { index: 1, block: bytes };
    expect(judge(entry(bytes))).toEqual({ kind: 'conflict', conflict });
  });
});

describe('the configuration used for validation', () => {
  const members = config.members.map((member) => ({ ...member, role: 'voter' as const }));
  const wanted = changeSettings(config, { members });

  /** Returns a log in which the learner is due for promotion, and the entry that promotes it. */
  function aboutToVote() {
    const log = newLog();
    const settings = blockFor(configWish(wanted));
    log.append(log.entryAfter(log.newest, entry(settings.bytes, 'config'), settings));
    const exchange = blockFor(configWish(nextNodes(wanted, () => true)!, log.newest.state));
    const joined = log.entryAfter(log.newest, entry(exchange.bytes, 'config', 3), exchange);
    return { log, joined };
  }

  test('comes from the previous entry, and is reverted by a truncation', () => {
    const { log, joined } = aboutToVote();
    const later = blockFor({
      after: joined.state,
      header: { proposer: 3 },
      signer: signers[2]!,
    });
    const message = { ...append(entry(later.bytes, 'data', 4)), prevIndex: 3 as Index };
    const view = { ...raft, lastIndex: 3 as Index, termAt: () => 1 as Term };
    log.append(joined);
    expect(log.checkAppend(message, view).kind).toBe('pass');
    expect(log.truncateFrom(3 as Index)).toEqual([joined]);
    expect(log.newest.state.config.number).toBe(1);
    log.truncateFrom(2 as Index);
    const onBase = blockFor({ header: { proposer: 3 }, signer: signers[2]! });
    expect(log.checkAppend(append(entry(onBase.bytes)), raft)).toEqual({
      kind: 'drop',
      number: 1,
      reason: 'PROPOSER',
    });
  });

  test('is tracked by the cache key `known`, which changes whenever the configurations in the log change', () => {
    const { log, joined } = aboutToVote();
    const later = blockFor({ after: joined.state });
    const before = log.known;
    log.append(joined);
    const proposed = log.known;
    log.append(log.entryAfter(joined, entry(later.bytes, 'data', 4), later));
    log.truncateFrom(4 as Index);
    expect(log.known).toBe(proposed);
    log.truncateFrom(3 as Index);
    const cut = log.known;
    log.append(joined);
    const again = log.known;
    log.advance(2 as Index);
    expect(new Set([before, proposed, cut, again, log.known]).size).toBe(5);
  });

  test("identifies a frame's sender by its name and data directory, or as a node that is not yet added", () => {
    const log = newLog();
    const sender = { name: 'orderer2', node: 2, directory: 2 };
    expect(log.senderOf(sender)).toBe(2);
    expect(log.senderOf({ ...sender, node: 0 })).toBe(2);
    expect(log.senderOf({ ...sender, node: 1 }), 'it may not know its new id').toBe(2);
    for (const change of [{ name: 'orderer1' }, { directory: 9 }, { node: 0, directory: 9 }]) {
      expect(log.senderOf({ ...sender, ...change })).toBeNull();
    }
    expect(log.senderOf({ name: 'orderer7', node: 4, directory: 9 })).toBe(4);
  });

  test('entries are contiguous, applied in order, and never truncated below the base', () => {
    const log = newLog();
    const block = blockFor({});
    expect(() =>
      log.append(log.entryAfter(log.newest, entry(block.bytes, 'data', 3), block)),
    ).toThrow(/contiguous/);
    log.append(log.entryAfter(log.newest, entry(block.bytes), block));
    expect(() => log.advance(3 as Index)).toThrow();
    const other = newLog();
    expect(() => other.truncateFrom(1 as Index)).toThrow(/never truncated/);
  });
});
