/**
 * Chains that exercise each clause of the derivation rule and each attack that it prevents.
 * `make-vectors.ts` saves them as permanent vectors.
 *
 * The expected results are written by hand: whether each transaction is accepted, and how many
 * transactions each block has.
 */
import { ChannelConfiguration } from '../../src/configuration/channel.ts';
import { applyUpdate } from '../../src/configuration/update.ts';
import {
  batchSize,
  type ConfigGroup,
  config,
  consensusType,
  signaturePolicyEnvelope,
} from '../../src/configuration/values.ts';
import { writeCut, writeStartRecord } from '../../src/derivation.ts';
import { readEnvelope } from '../../src/envelopes.ts';
import {
  channelHeader,
  configEnvelope,
  configUpdateEnvelope,
  envelope,
  headerTypes,
  payload,
} from '../../src/messages.ts';
import { certify, ed25519Key } from './certificates.ts';
import {
  type ChannelWishes,
  channelGroup,
  enroll,
  genesisEnvelope,
  type Member,
  makeEd25519Organization,
  makeOrganization,
  makeTransaction,
  makeUpdate,
  type Organization,
  setsBetween,
  signatures,
  signedEnvelope,
  signWith,
  value,
  withV3,
} from './network.ts';
import { edit, withPolicy, withValue } from './random-updates.ts';

/** An item in the Cairn channel: a transaction or a config block. */
export type Event =
  { readonly id: string; readonly bytes: Buffer } | { readonly config: 'changed' | 'recovered' };

export interface Scenario {
  readonly name: string;
  readonly first: Buffer;
  readonly events: readonly Event[];
  /** Whether each transaction is accepted. */
  readonly taken: readonly boolean[];
  /** The number of transactions in each block. */
  readonly blocks: readonly number[];
}

const channelId = 'trial';
const orderers = makeOrganization('OrdererMSP');
const [first, second, third] = ['Org1MSP', 'Org2MSP', 'Org3MSP'].map((id) =>
  makeOrganization(id),
) as [Organization, Organization, Organization];
const { client } = first.members;
const adapter = orderers.members.orderer;

const ed25519Orderer = enroll('OrdererMSP', {
  name: 'ed25519',
  issuer: orderers.root,
  units: ['orderer'],
  key: ed25519Key(),
});

const usual = { orderers: [orderers], applications: [first], maxMessageCount: 3 };

function startOf(root: ConfigGroup, next = 1): Buffer {
  const position = { channel: channelId, config: next - 1, next, previous: 'ab'.repeat(32) };
  return writeStartRecord(position, genesisEnvelope(channelId, root));
}
const root = channelGroup(usual);
const usualStart = startOf(root);
const start = (wishes: Partial<ChannelWishes>, next = 1): Buffer =>
  startOf(channelGroup({ ...usual, ...wishes }), next);

const submit = (bytes: Buffer, id = readEnvelope(bytes).transactionId): Event => ({ id, bytes });
const pay = (size?: number): Event => submit(makeTransaction(client, channelId, size));
const cut = (next: number, id = `cut-${next}`): Event => ({
  id,
  bytes: Buffer.from(writeCut(BigInt(next))),
});
const raw = (bytes: Buffer, id = 'x'.repeat(64)): Event => ({ id, bytes });

/**
 * The same transaction with a different header, signed again, so that only its encoding is wrong.
 */
function reshaped(change: (header: Buffer) => Buffer): Event {
  const bytes = makeTransaction(client, channelId);
  const { header, data } = payload.read(envelope.read(bytes).payload);
  const channel = change(header!.channelHeader);
  const changed = payload.write({ header: { ...header!, channelHeader: channel }, data });
  const signature = signWith(client, changed);
  return raw(envelope.write({ payload: changed, signature }), readEnvelope(bytes).transactionId);
}

/** The tag, length and bytes of a field with up to 127 bytes. */
const field = (number: number, content: Buffer): Buffer =>
  Buffer.concat([Buffer.of((number << 3) | 2, content.length), content]);

interface Change {
  readonly root: ConfigGroup;
  readonly by?: Member;
  readonly signers?: readonly Member[];
  readonly sequence?: bigint;
  readonly edit: (root: ConfigGroup) => ConfigGroup;
  /**
   * Members whose signatures replace the original ones in the CONFIG, after it has been computed.
   */
  readonly later?: readonly Member[];
  readonly damage?: (update: Buffer) => Buffer;
  readonly epoch?: bigint;
}

/** A CONFIG as an adapter creates it, and its configuration. */
function configure(change: Change): { readonly event: Event; readonly root: ConfigGroup } {
  const { root, by = adapter, sequence = 0n, epoch = 0n, damage = (update) => update } = change;
  const signers = change.signers ?? [orderers.members.admin, first.members.admin];
  const current = new ChannelConfiguration(channelId, config.write({ sequence, group: root }));
  const sets = { channelId, ...setsBetween(root, change.edit(root)) };
  const next = applyUpdate(current, envelope.read(makeUpdate(sets, signers)));
  const update = makeUpdate(sets, change.later ?? signers);
  const data = configEnvelope.write({ config: next, lastUpdate: envelope.read(damage(update)) });
  const bytes = signedEnvelope(by, { type: headerTypes.config, channelId, data, epoch });
  return { event: raw(bytes), root: config.read(next).group! };
}

const limits = (maxMessageCount: number, preferredMaxBytes = 2 ** 21) => {
  const sizes = { maxMessageCount, preferredMaxBytes, absoluteMaxBytes: 10 * 2 ** 20 };
  return (root: ConfigGroup): ConfigGroup =>
    edit(root, ['Orderer'], withValue('BatchSize', value(batchSize.write(sizes))));
};
const state = (now: number) => (root: ConfigGroup) =>
  edit(
    root,
    ['Orderer'],
    withValue('ConsensusType', value(consensusType.write({ type: 'etcdraft', state: now }))),
  );

/**
 * A policy that signers b and c satisfy, but that fails if a signs too, because the first rule then
 * consumes all the signatures.
 */
function usedUp(): ConfigGroup {
  const wide = channelGroup({ ...usual, applications: [first, second, third] });
  const three = signatures(2, ['Org1MSP', 'admin'], ['Org2MSP', 'admin'], ['Org3MSP', 'admin']);
  const one = (signedBy: number) => ({ signedBy, outOf: undefined });
  const all = { signedBy: undefined, outOf: { count: 3, rules: [one(0), one(1), one(2)] } };
  const { type, value: encoded } = three.policy!;
  const rule = { signedBy: undefined, outOf: { count: 2, rules: [all, one(1), one(2)] } };
  const { identities } = signaturePolicyEnvelope.read(encoded);
  const policy = { type, value: signaturePolicyEnvelope.write({ rule, identities }) };
  return edit(wide, ['Orderer'], withPolicy('Admins', { ...three, policy }));
}

/**
 * Appends a byte to an update's first signature. Go ignores it, so Fabric accepts the signature.
 */
function lengthened(update: Buffer): Buffer {
  const outer = envelope.read(update);
  const { header, data } = payload.read(outer.payload);
  const { update: inner, signatures: all } = configUpdateEnvelope.read(data);
  const [one, ...others] = all;
  const signature = Buffer.concat([one!.signature, Buffer.of(0)]);
  const changed = configUpdateEnvelope.write({
    update: inner,
    signatures: [{ ...one!, signature }, ...others],
  });
  return envelope.write({ ...outer, payload: payload.write({ header, data: changed }) });
}

const scenario = (
  name: string,
  events: readonly Event[],
  taken: string,
  blocks: readonly number[],
  begin = usualStart,
): Scenario => ({
  name,
  first: begin,
  events,
  taken: [...taken].map((each) => each === '+'),
  blocks,
});

/** The payload and signature bytes that count toward the block size. */
const sizeOf = (event: Event): number => ('bytes' in event ? readEnvelope(event.bytes).size : 0);

/** Three transactions. The first two together exceed the block size by `over` bytes. */
function filled(over: number): Scenario {
  const events = [pay(500), pay(500), pay(10), cut(2)];
  const begin = start({ preferredMaxBytes: sizeOf(events[0]!) + sizeOf(events[1]!) - over });
  return over === 0
    ? scenario('two that just fit into a block', events, '++++', [2, 1], begin)
    : scenario('two of which one byte does not fit', events, '++++', [1, 2], begin);
}

function alone(over: number): Scenario {
  const events = [pay(10), pay(3_000), pay(10), cut(3)];
  const begin = start({ preferredMaxBytes: sizeOf(events[1]!) - over });
  return over === 0
    ? scenario('one as large as a block', events, '++++', [1, 1, 1], begin)
    : scenario(
        'one larger than a block',
        [...events.slice(0, 3), cut(3)],
        '++++',
        [1, 1, 1],
        begin,
      );
}

export function scenarios(): Scenario[] {
  const young = certify({ name: 'young', isAuthority: true, notBefore: new Date('2027-01-01') });
  const early = makeOrganization('EarlyMSP', {}, young);
  const one = configure({ root, edit: limits(1) });
  const other = configure({ root, edit: limits(2) });
  const next = configure({ root: one.root, sequence: 1n, edit: limits(2) });
  const pause = configure({ root, edit: state(1) });
  const goOn = configure({ root: pause.root, sequence: 1n, edit: state(0) });
  const two = [second.members.admin, third.members.admin];
  const three = [first.members.admin, ...two];
  const greedy = usedUp();
  const same = makeTransaction(client, channelId);
  const tooLong = Buffer.of(8, 0x83, 0);
  return [
    scenario(
      'blocks end at MaxMessageCount',
      [pay(), pay(), pay(), pay(), cut(2)],
      '+++++',
      [3, 1],
    ),
    scenario('from the middle of a chain', [pay(), cut(704)], '++', [1], start({}, 704)),
    filled(0),
    filled(1),
    alone(0),
    alone(1),
    scenario(
      'cuts that are early, late, repeated or under another id',
      [pay(), cut(2), cut(1, 'any'), cut(1, 'again'), pay(), cut(1, 'late'), cut(2, 'now')],
      '+-+-+-+',
      [1, 1],
    ),
    scenario(
      'garbage under the id of a cut',
      [pay(), raw(Buffer.from('x'), 'cut-1'), cut(1, 'b')],
      '+-+',
      [1],
    ),
    scenario(
      'a config block of Cairn',
      [pay(), { config: 'changed' }, pay(), cut(2)],
      '+++',
      [1, 1],
    ),
    scenario(
      'a config block after a recovery',
      [pay(), { config: 'recovered' }, pay(), cut(2)],
      '+--',
      [1],
    ),
    scenario(
      'a type that Fabric reads as CONFIG',
      [
        reshaped((header) =>
          Buffer.concat([Buffer.of(8, 0x81, 0x80, 0x80, 0x80, 0x10), header.subarray(2)]),
        ),
      ],
      '-',
      [],
    ),
    scenario(
      'a timestamp cut short',
      [
        reshaped((header) => {
          const { timestamp: _, ...others } = channelHeader.read(header);
          return Buffer.concat([channelHeader.write(others), field(3, Buffer.of(8))]);
        }),
      ],
      '-',
      [],
    ),
    scenario(
      'a field twice, an unknown one, and a number longer than necessary',
      [
        reshaped((header) => Buffer.concat([header, Buffer.of(8, 3)])),
        reshaped((header) => Buffer.concat([header, field(9, Buffer.of(1))])),
        reshaped((header) => Buffer.concat([tooLong, header.subarray(2)])),
      ],
      '---',
      [],
    ),
    scenario(
      'written zeros',
      [reshaped((header) => Buffer.concat([header, Buffer.of(0x10, 0, 0x30, 0)])), cut(1)],
      '++',
      [1],
    ),
    scenario(
      'an envelope that is not as Go writes it, and one without a signature',
      [
        raw(Buffer.concat([same, Buffer.of(0x12, 0)]), readEnvelope(same).transactionId),
        raw(
          envelope.write({ payload: envelope.read(same).payload }),
          readEnvelope(same).transactionId,
        ),
      ],
      '--',
      [],
    ),
    scenario(
      'another channel, and a type that is not ordered',
      [
        submit(makeTransaction(client, 'other')),
        raw(signedEnvelope(client, { type: 0n, channelId, data: Buffer.from('x') })),
      ],
      '--',
      [],
    ),
    scenario(
      'one transaction under several ids',
      [submit(same, 'another'), submit(same), cut(1)],
      '-++',
      [1],
    ),
    scenario(
      'two actions, or nothing endorsed',
      [
        submit(
          signedEnvelope(client, {
            type: 3n,
            channelId,
            data: Buffer.of(10, 2, 18, 0, 10, 2, 18, 0),
          }),
        ),
        submit(signedEnvelope(client, { type: 3n, channelId, data: Buffer.of(10, 2, 18, 0) })),
      ],
      '--',
      [],
    ),
    scenario(
      'a limit that changes with transactions pending',
      [...[pay(), pay(), one.event, pay(), pay()]],
      '+++++',
      [2, 1, 1, 1],
    ),
    scenario(
      'two configurations at once, an old one and the next',
      [...[one.event, other.event, one.event, next.event]],
      '+--+',
      [1, 1],
    ),
    scenario(
      'a configuration that no orderer signed, or with an epoch',
      [
        configure({ root, edit: limits(1), by: { ...adapter, key: client.key } }).event,
        configure({ root, edit: limits(1), by: second.members.orderer }).event,
        configure({ root, edit: limits(1), epoch: 1n }).event,
      ],
      '---',
      [],
    ),
    scenario(
      'an authority younger than its certificate',
      [configure({ root, edit: limits(1), by: early.members.orderer }).event],
      '-',
      [],
    ),
    scenario(
      'V3_0 and Ed25519, which release 0.5 skips',
      [
        configure({ root, edit: withV3 }).event,
        configure({
          root,
          edit: () =>
            channelGroup({ ...usual, applications: [first, makeEd25519Organization('Org2MSP')] }),
        }).event,
        configure({ root, edit: limits(1), by: ed25519Orderer }).event,
        configure({ root, edit: limits(1), later: [orderers.members.admin, ed25519Orderer] }).event,
      ],
      '----',
      [],
    ),
    scenario(
      'maintenance mode',
      [pay(), pause.event, pay(), goOn.event, pay(), cut(4)],
      '++-+++',
      [1, 1, 1, 1],
    ),
    scenario(
      'signatures that satisfy a policy, and the same with one more',
      [
        configure({ root: greedy, edit: limits(1), signers: two, later: three }).event,
        configure({ root: greedy, edit: limits(1), signers: two }).event,
      ],
      '-+',
      [1],
      startOf(greedy),
    ),
    scenario(
      'one more signature, in a form that Go accepts',
      [
        configure({ root: greedy, edit: limits(1), signers: two, later: three, damage: lengthened })
          .event,
      ],
      '-',
      [],
      startOf(greedy),
    ),
  ];
}
