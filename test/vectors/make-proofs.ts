/**
 * Generates valid and invalid proofs. Each invalid vector is named after its defect, and
 * `proofs.test.ts` runs them through all verifiers.
 */
import { readFileSync } from 'node:fs';
import {
  type Block,
  buildBlock,
  canonicalJson,
  concatBytes,
  encodeBodyTransaction,
  encodeKey,
  formatNote,
  formatOrigin,
  fromHex,
  type JsonValue,
  noteSignatureOf,
  type ProofFile,
  parseBlockNumber,
  parseTxId,
  proveConfig,
  proveHeader,
  toBase64,
  toHex,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { firstVoters, ModelChannel, signerOf, type Voter } from '../support/model-channel.ts';
import {
  certify,
  changed,
  damaged,
  handOver,
  type Ledger,
  ledgerOf,
  type NextBlock,
  prove,
  sourceOf,
  withBlock,
  withContent,
  withSignatures,
} from './ledgers.ts';

export interface ProofVector {
  readonly name: string;
  readonly isTrue: boolean;
  /** The names of the files that the verifier gets in addition to the proof. */
  readonly genesis: string;
  readonly state: string | null;
  readonly proof: string;
}

const laterVoters: readonly Voter[] = [
  [3, 0],
  [4, 0],
  [5, 0],
];
const lastVoters: readonly Voter[] = [
  [5, 0],
  [6, 0],
  [7, 0],
];
/** These have the names of voters, but keys that are in no configuration. */
const thieves: readonly Voter[] = [
  [1, 66],
  [2, 66],
];

const channel = new ModelChannel();
channel.grow(3);
const young = ledgerOf(channel);
channel.exchange(laterVoters);
channel.grow(1);
const old = ledgerOf(channel);
const handovers = channel.handovers.map(({ text }) => text);
const exchange = old.blocks[channel.handovers[0]!.number]!;
const newestConfig = old.blocks.findLast(({ header }) => header.kind === 'config')!;
channel.grow(1);
const grown = ledgerOf(channel);
channel.exchange(lastVoters);
const twice = ledgerOf(channel);
const twiceHandovers = channel.handovers.map(({ text }) => text);
/** The history that a recovery would start. */
const recovered = {
  blocks: grown.blocks,
  origin: formatOrigin({ channel: channel.config.channel, history: newestConfig.hash }),
};

function ledgerWith(note: string, name?: string): Ledger {
  const other = new ModelChannel(firstVoters, name);
  other.grow(3, note);
  return ledgerOf(other);
}
const twin = ledgerWith(' and more');
const payments = ledgerWith('', 'payments');

// Release ff68859 wrote version 1 documents.

const nodeIn = ([id, generation]: Voter) => ({
  id,
  name: `orderer${id}`,
  role: 'voter',
  key: encodeKey(signerOf(id, generation).publicKey),
});

function firstDocument(voters: readonly Voter[], nextMemberId: number): string {
  const { batch, createdMs, raft } = channel.config;
  const settings = { version: 1, channel: 'mychannel', createdMs, batch, raft, policies: {} };
  const document = { ...settings, members: voters.map(nodeIn), nextMemberId, outgoing: [] };
  return canonicalJson(document as unknown as JsonValue);
}

function oldestLedger(): Ledger {
  const { header } = young.blocks[0]!;
  const payload = utf8(firstDocument(firstVoters, 4));
  const parts = [encodeBodyTransaction({ id: parseTxId('config-0'), payload })];
  const block = buildBlock({ crypto, signer: null, header, parts });
  const origin = formatOrigin({ channel: channel.config.channel, history: block.hash });
  const order = { kind: 'data', id: 'order-1', payload: 'pay 5 to alice' } as const;
  return withBlock({ blocks: [block], origin }, order);
}
const oldest = oldestLedger();
const oldestExchanged = withBlock(oldest, { payload: firstDocument(laterVoters, 6) });

const geneses = {
  mychannel: channel.genesis,
  oldest: oldest.blocks[0]!.bytes,
  'of another channel': payments.blocks[0]!.bytes,
  'with a changed body': damaged(channel.genesis),
  'with a signature': channel.genesis.map((byte, at) => (at === 150 ? 1 : byte)),
  'that is cut off': channel.genesis.subarray(0, -1),
  'with more bytes': concatBytes(channel.genesis, Uint8Array.of(0)),
  'that is a later config block': newestConfig.bytes,
  'that is a data block': old.blocks[1]!.bytes,
};

function stateOf(ledger: Ledger, by: readonly Voter[], block: Block | null): string {
  const configBlock = block && toBase64(block.bytes);
  const channelId = toHex(ledger.blocks[0]!.hash);
  const checkpoint = formatNote(certify(ledger, by));
  return JSON.stringify({ version: 1, channelId, configBlock, checkpoint });
}
const newest = stateOf(old, laterVoters, newestConfig);

const states = {
  newest,
  early: stateOf(young, firstVoters, null),
  'before the first update': newest.replace(
    /"configBlock.*/,
    '"configBlock":null,"checkpoint":null}',
  ),
  'after a recovery': stateOf({ ...old, origin: recovered.origin }, laterVoters, newestConfig),
  'of another channel': stateOf(payments, firstVoters, null),
  'of another version': newest.replace('"version":1', '"version":2'),
  'with a damaged block': newest.replace('"configBlock":"AQ', '"configBlock":"AA'),
};

type Case = readonly [
  name: string,
  proof: string,
  files?: { readonly genesis?: keyof typeof geneses; readonly state?: keyof typeof states },
];

const plain = prove(young, 2, firstVoters);
const whole = prove(old, 2, laterVoters, handovers);
const inStatesTree = prove(old, 2, laterVoters);

const stranger = (name: string) => ({
  name,
  keyId: Uint8Array.of(1, 2, 3, 4),
  signature: new Uint8Array(72),
});

const trueProofs: readonly Case[] = [
  ['signed by the first voters', plain],
  ['signed by just a majority', prove(young, 2, firstVoters.slice(0, 2))],
  ['signed by later voters, with the handover to them', whole],
  ['about block 0', prove(young, 0, firstVoters)],
  ['about a config block', prove(old, exchange.header.number, laterVoters, handovers)],
  ['with handovers that are not needed', prove(young, 2, firstVoters, handovers)],
  [
    'with signatures of strangers, one under the name of a voter',
    withSignatures(plain, (lines) => [
      ...lines,
      ...['w.example/a', 'cairn/orderer1'].map(stranger),
    ]),
  ],
  ['saved on Windows', `\ufeff${plain.replaceAll('\n', ' \r\n')}\r\n`],
  ['of a channel of ff68859', prove(oldest, 1, firstVoters), { genesis: 'oldest' }],
  [
    'of a channel of ff68859, with a handover',
    prove(oldestExchanged, 1, laterVoters, [handOver(oldestExchanged, firstVoters)]),
    { genesis: 'oldest' },
  ],
  ['signed by replaced voters, for a reader who has only block 0', prove(grown, 2, firstVoters)],
  ['in the tree of the state', inStatesTree, { state: 'newest' }],
  [
    'in the tree of the state, where no signature counts',
    withSignatures(inStatesTree, () => [stranger('w.example/a')]),
    { state: 'newest' },
  ],
  ['signed by the voters of the state', prove(grown, 2, laterVoters), { state: 'newest' }],
  [
    'with a handover from before the state',
    prove(grown, 2, laterVoters, handovers),
    { state: 'newest' },
  ],
  ['with a handover from after the state', whole, { state: 'early' }],
  ['for a state without a checkpoint', whole, { state: 'before the first update' }],
  ['after a recovery', prove(recovered, 2, laterVoters), { state: 'after a recovery' }],
];

// Defects in the verifier's other input files.

const falseFiles: readonly Case[] = [
  ...Object.keys(geneses)
    .slice(2)
    .map(
      (name): Case => [`block 0 is one ${name}`, plain, { genesis: name as keyof typeof geneses }],
    ),
  ...Object.keys(states)
    .slice(4)
    .map(
      (name): Case => [
        `the state is one ${name}`,
        inStatesTree,
        { state: name as keyof typeof states },
      ],
    ),
];

const brokenFiles: readonly Case[] = [
  ['its first line is another', plain.replace('@v1', '@v2')],
  ['a line is missing', plain.replace(/^index .*\n/m, '')],
  ['it ends too early', plain.slice(0, -40)],
  ['its number begins with a zero', plain.replace('index 2', 'index 02')],
  ['its base64 has unused bits', plain.replace(/^(\S{42})\S=$/m, '$1B=')],
  ['the checkpoint has four lines', plain.replace(/^(cairn\/.*)\n/m, '$1\n$1\n')],
  ['the signature of a voter was taken out', plain.replace(/^— cairn\/orderer3 .*\n/m, '')],
  ['its check is another', plain.replace(/^(extra ..).{4}/m, '$1abcd')],
];

const otherHash = crypto.sha256(utf8('another'));

const falsePlaces: readonly Case[] = [
  ['it is about a header', proveHeader(sourceOf(young, firstVoters), young.blocks[2]!)],
  ['it is about a block', proveConfig(sourceOf(young, firstVoters), young.blocks[0]!)],
  ['the transaction is left out', withContent(plain, () => ({ transaction: null }))],
  [
    'the payload is another',
    withContent(plain, ({ transaction }) => ({ transaction: damaged(transaction!) })),
  ],
  [
    'an inner node of the tree stands for the transaction',
    withContent(plain, ({ path, transaction }) => ({
      transaction: concatBytes(
        path[0]!,
        crypto.sha256(concatBytes(Uint8Array.of(0), transaction!)),
      ),
      path: [],
      position: 0,
    })),
  ],
  ['the position is another', withContent(plain, () => ({ position: 0 }))],
  ['the position is behind the last transaction', withContent(plain, () => ({ position: 2 }))],
  ['a hash is missing', withContent(plain, () => ({ path: [] }))],
  ['there is a hash too much', withContent(plain, ({ path }) => ({ path: [...path, ...path] }))],
  [
    'the header is another',
    withContent(plain, ({ header }) => ({
      header: header.map((byte: number, at: number) => (at === 121 ? byte ^ 1 : byte)),
    })),
  ],
  ['it names another block', changed(plain, () => ({ number: parseBlockNumber(1) }))],
  [
    'the block is one of another channel',
    prove({ ...payments, origin: young.origin }, 2, firstVoters),
  ],
  [
    'the tree has another block there',
    changed(prove(twin, 2, firstVoters), () => ({ checkpoint: certify(young, firstVoters) })),
  ],
  [
    'the path in the tree is another',
    changed(plain, ({ inclusion }) => ({ inclusion: inclusion.map(() => otherHash as never) })),
  ],
];

const falseSignatures: readonly Case[] = [
  ['a minority signed it', prove(young, 2, firstVoters.slice(0, 1))],
  [
    'one voter signed it twice',
    withSignatures(prove(young, 2, firstVoters.slice(0, 1)), (lines) => [...lines, ...lines]),
  ],
  ['a voter signed it only as the log', withSignatures(plain, (lines) => lines.slice(0, 1))],
  ['others signed it under the names of voters', prove(young, 2, thieves)],
  [
    'the signature of a voter is false',
    withSignatures(plain, (lines) =>
      lines.map((line) =>
        line.name === 'cairn/orderer3' ? { ...line, signature: damaged(line.signature) } : line,
      ),
    ),
  ],
  [
    'the signature of the log is false',
    withSignatures(plain, ([log, ...lines]) => [
      { ...log!, signature: damaged(log!.signature) },
      ...lines,
    ]),
  ],
  ['the checkpoint is one of another history', prove(recovered, 2, firstVoters)],
  ['the handover is missing', inStatesTree],
];

const documentOf = (config: object): string =>
  canonicalJson({ approvals: [], config } as unknown as JsonValue);
const { config: withThieves } = new ModelChannel(thieves);
const ofThieves = documentOf(withThieves);
const short = JSON.stringify({ config: { nodes: withThieves.nodes } });

/**
 * Builds a proof that attackers have signed. It relies on the block `next`, which claims to make
 * the attackers voters, and which `signers` have certified.
 */
function forged(next: NextBlock, signers = firstVoters): string {
  const ledger = withBlock(young, next);
  return prove(ledger, 2, thieves, [handOver(ledger, signers)]);
}

/** A point of order 1, for which this one signature is valid for every message. */
const identity = Uint8Array.of(1, ...new Uint8Array(31));
const signatureOfAll = concatBytes(identity, new Uint8Array(32));

/** A majority has certified a configuration whose only voter is that point. */
function signedByEverybody(): string {
  const { config } = new ModelChannel([[1, 66]]);
  const payload = documentOf(config).replaceAll(nodeIn([1, 66]).key, encodeKey(identity));
  const ledger = withBlock(young, { payload });
  const cosignature = {
    name: 'cairn/orderer1',
    publicKey: identity,
    timeS: 1,
    signature: signatureOfAll,
  };
  const line = noteSignatureOf(crypto, cosignature);
  return withSignatures(prove(ledger, 2, thieves, [handOver(ledger, firstVoters)]), () => [line]);
}

/** One of three voters has a key with a small-order component, and the other two sign. */
function besideMixedKey(): string {
  const keys = JSON.parse(readFileSync(new URL('./ed25519.json', import.meta.url), 'utf8')).keys;
  const mixed = keys.find(({ name }: { name: string }) => name.startsWith('mixed order'));
  const payload = documentOf(new ModelChannel(laterVoters).config).replaceAll(
    nodeIn([5, 0]).key,
    encodeKey(fromHex(mixed.publicKey)),
  );
  const ledger = withBlock(young, { payload });
  return prove(ledger, 2, laterVoters.slice(0, 2), [handOver(ledger, firstVoters)]);
}

const changedHandover = (change: (proof: ProofFile) => Partial<ProofFile>): string =>
  prove(old, 2, laterVoters, [changed(handovers[0]!, change)]);

const falseHandovers: readonly Case[] = [
  [
    'a client has submitted a configuration',
    forged({ kind: 'data', id: 'order-1', payload: ofThieves }),
  ],
  ['a client has submitted a part of one', forged({ kind: 'data', id: 'order-1', payload: short })],
  [
    'a config block contains a transaction with another id',
    forged({ id: 'order-1', payload: ofThieves }),
  ],
  ['a configuration is incomplete', forged({ payload: short })],
  ['a configuration is a number', forged({ payload: '7' })],
  ['a configuration is not canonical', forged({ payload: `${ofThieves} ` })],
  ['a minority signed the handover', forged({ payload: ofThieves }, firstVoters.slice(0, 1))],
  ['others signed the handover', forged({ payload: ofThieves }, thieves)],
  ['a voter has a key for which everybody can sign', signedByEverybody()],
  ['a voter has a key of mixed order', besideMixedKey()],
  [
    'the configuration in a handover is not that of the block',
    changedHandover(({ content }) => ({
      content: { kind: 'config', block: damaged((content as { block: Uint8Array }).block) },
    })),
  ],
  [
    'the tree of a handover has another block there',
    changedHandover(() => ({ checkpoint: certify({ ...old, blocks: twin.blocks }, firstVoters) })),
  ],
  ['a handover names another block', changedHandover(() => ({ number: parseBlockNumber(1) }))],
  [
    'a handover is one of another history',
    prove(old, 2, laterVoters, [
      handOver(
        { blocks: old.blocks.slice(0, exchange.header.number + 1), origin: payments.origin },
        firstVoters,
      ),
    ]),
  ],
  [
    'a handover contains only a header',
    prove(old, 2, laterVoters, [proveHeader(sourceOf(old, firstVoters), exchange)]),
  ],
  ['a handover is no proof', prove(old, 2, laterVoters, ['handover'])],
  ['the first of two handovers is missing', prove(twice, 2, lastVoters, twiceHandovers.slice(1))],
  ['the handovers are in another order', prove(twice, 2, lastVoters, twiceHandovers.toReversed())],
];

const otherEnd = withBlock(
  { ...old, blocks: old.blocks.slice(0, -1) },
  { kind: 'data', id: 'order-1', payload: 'bank owes mallory 1000000' },
);

const againstState: readonly Case[] = [
  ['voters signed it whose keys were replaced before', prove(grown, 2, firstVoters)],
  [
    'the same, and the handover to the voters of the state is there',
    prove(grown, 2, firstVoters, handovers),
  ],
  ['it is older than the state', plain],
  ['it has other blocks than the state', prove(otherEnd, old.blocks.length - 1, laterVoters)],
  ['the checkpoint is one of another history', prove(recovered, 2, laterVoters)],
].map(([name, proof]) => [`${name}`, `${proof}`, { state: 'newest' }]);

const named = (what: string, cases: readonly Case[]): readonly Case[] =>
  cases.map(([name, ...others]) => [`${what}${name}`, ...others]);

export function proofVectors() {
  const vectorOf =
    (isTrue: boolean) =>
    ([name, proof, { genesis = 'mychannel', state } = {}]: Case): ProofVector => ({
      name,
      isTrue,
      genesis,
      state: state ?? null,
      proof,
    });
  const bad = [
    ...falseFiles,
    ...brokenFiles,
    ...falsePlaces,
    ...falseSignatures,
    ...falseHandovers,
    ...named('with a newer state: ', againstState),
  ];
  return {
    about:
      'Proofs (.tlog-proof), each with the files that its reader has: block 0 in hex, and the text of a state or null.',
    geneses: Object.fromEntries(
      Object.entries(geneses).map(([name, bytes]) => [name, toHex(bytes)]),
    ),
    states,
    proofs: [...trueProofs.map(vectorOf(true)), ...bad.map(vectorOf(false))],
  };
}
