/** Test organizations, their channel configuration, and the messages that they sign. */
import { randomBytes } from 'node:crypto';
import { sha256 } from '../../src/blocks.ts';
import {
  batchSize,
  type ConfigGroup,
  type ConfigPolicy,
  type ConfigValue,
  config,
  configUpdate,
  consensusType,
  implicitMetaPolicy,
  msp,
  organization,
  policyTypes,
  rolePrincipal,
  roles,
  serializedIdentity,
  signaturePolicyEnvelope,
  values,
} from '../../src/configuration/values.ts';
import {
  block,
  channelHeader,
  configEnvelope,
  configUpdateEnvelope,
  envelope,
  headerTypes,
  payload,
  signatureHeader,
  transaction,
} from '../../src/messages.ts';
import { isEd25519, sign } from '../../src/x509/signatures.ts';
import { certify, ed25519Key, type Owner, type Wishes } from './certificates.ts';

export interface Member extends Owner {
  /** The serialized identity. */
  readonly creator: Buffer;
}

export type Role = 'admin' | 'client' | 'peer' | 'orderer';

export interface Organization {
  readonly mspId: string;
  readonly root: Owner;
  readonly members: Readonly<Record<Role, Member>>;
  /** The MSP value of its config group. */
  readonly value: Buffer;
}

export function enroll(mspId: string, wishes: Wishes): Member {
  const owner = certify(wishes);
  return { ...owner, creator: serializedIdentity.write({ mspId, certificate: owner.pem }) };
}

type Definition = Parameters<typeof organization.write>[0];

export function makeOrganization(
  mspId: string,
  more: Definition = {},
  given?: Owner,
): Organization {
  const root = given ?? certify({ name: `ca.${mspId}`, isAuthority: true });
  const member = (role: Role): Member =>
    enroll(mspId, {
      name: `${role}.${mspId}`,
      issuer: root,
      units: [role],
      ...(isEd25519(root.key) && { key: ed25519Key() }),
    });
  const unit = (name: Role) => ({ name, certificate: Buffer.alloc(0) });
  const definition = {
    mspId,
    roots: [root.pem],
    tlsRoots: [root.pem],
    nodeUnits: {
      isEnabled: 1n,
      client: unit('client'),
      peer: unit('peer'),
      admin: unit('admin'),
      orderer: unit('orderer'),
    },
    ...more,
  };
  return {
    mspId,
    root,
    members: {
      admin: member('admin'),
      client: member('client'),
      peer: member('peer'),
      orderer: member('orderer'),
    },
    value: msp.write({ config: organization.write(definition) }),
  };
}

/** An organization whose CA and members all have Ed25519 keys. */
export const makeEd25519Organization = (mspId: string): Organization =>
  makeOrganization(
    mspId,
    {},
    certify({ name: `ca.${mspId}`, isAuthority: true, key: ed25519Key() }),
  );

export const value = (bytes: Buffer, modPolicy = 'Admins'): ConfigValue => ({
  version: 0n,
  value: bytes,
  modPolicy,
});

export const implicit = (rule: 'ANY' | 'ALL' | 'MAJORITY', subPolicy: string): ConfigPolicy => ({
  version: 0n,
  policy: {
    type: policyTypes.implicitMeta,
    value: implicitMetaPolicy.write({ subPolicy, rule: ['ANY', 'ALL', 'MAJORITY'].indexOf(rule) }),
  },
  modPolicy: 'Admins',
});

/** A policy that requires `count` of these signers, each an MSP id with a role. */
export function signatures(
  count: number,
  ...signers: readonly (readonly [mspId: string, role: keyof typeof roles])[]
): ConfigPolicy {
  const rules = signers.map((_, signedBy) => ({ signedBy, outOf: undefined }));
  const identities = signers.map(([mspId, role]) => ({
    classification: 0,
    principal: rolePrincipal.write({ mspId, role: roles[role] }),
  }));
  const rule = { signedBy: undefined, outOf: { count, rules } };
  return {
    version: 0n,
    policy: {
      type: policyTypes.signature,
      value: signaturePolicyEnvelope.write({ rule, identities }),
    },
    modPolicy: 'Admins',
  };
}

export const group = (parts: Partial<ConfigGroup>): ConfigGroup => ({
  version: 0n,
  groups: new Map(),
  values: new Map(),
  policies: new Map(),
  modPolicy: 'Admins',
  ...parts,
});

export const organizationGroup = ({ mspId, value: found }: Organization): ConfigGroup =>
  group({
    values: new Map([['MSP', value(found)]]),
    policies: new Map([
      ['Readers', signatures(1, [mspId, 'member'])],
      ['Writers', signatures(1, [mspId, 'member'])],
      ['Admins', signatures(1, [mspId, 'admin'])],
      ['Endorsement', signatures(1, [mspId, 'peer'])],
    ]),
  });

export const capability = (name: string): ConfigValue =>
  value(values.channel.Capabilities.write({ capabilities: new Map([[name, {}]]) }));

const threePolicies = (): [string, ConfigPolicy][] => [
  ['Readers', implicit('ANY', 'Readers')],
  ['Writers', implicit('ANY', 'Writers')],
  ['Admins', implicit('MAJORITY', 'Admins')],
];

export interface ChannelWishes {
  readonly orderers: readonly Organization[];
  readonly applications: readonly Organization[];
  readonly maxMessageCount?: number;
  readonly preferredMaxBytes?: number;
  readonly state?: number;
}

export function channelGroup(wishes: ChannelWishes): ConfigGroup {
  const { orderers, applications, maxMessageCount = 10, preferredMaxBytes = 2 ** 21 } = wishes;
  const below = (organizations: readonly Organization[]) =>
    new Map(organizations.map((each) => [each.mspId, organizationGroup(each)]));
  const limits = { maxMessageCount, preferredMaxBytes, absoluteMaxBytes: 10 * 2 ** 20 };
  const { channel, orderer } = values;
  return group({
    groups: new Map([
      [
        'Orderer',
        group({
          groups: below(orderers),
          values: new Map([
            ['BatchSize', value(batchSize.write(limits))],
            ['BatchTimeout', value(orderer.BatchTimeout.write({ timeout: '2s' }))],
            ['ChannelRestrictions', value(Buffer.alloc(0))],
            [
              'ConsensusType',
              value(consensusType.write({ type: 'etcdraft', state: wishes.state ?? 0 })),
            ],
            ['Capabilities', capability('V2_0')],
          ]),
          policies: new Map([...threePolicies(), ['BlockValidation', implicit('ANY', 'Writers')]]),
        }),
      ],
      [
        'Application',
        group({
          groups: below(applications),
          values: new Map([['Capabilities', capability('V2_5')]]),
          policies: new Map([
            ...threePolicies(),
            ['Endorsement', implicit('MAJORITY', 'Endorsement')],
            ['LifecycleEndorsement', implicit('MAJORITY', 'Endorsement')],
          ]),
        }),
      ],
    ]),
    values: new Map([
      ['HashingAlgorithm', value(channel.HashingAlgorithm.write({ name: 'SHA256' }))],
      [
        'BlockDataHashingStructure',
        value(channel.BlockDataHashingStructure.write({ width: 2 ** 32 - 1 })),
      ],
      ['Capabilities', capability('V2_0')],
    ]),
    policies: new Map(threePolicies()),
  });
}

/** Adds endpoints to the orderer organizations, and replaces the channel capability with V3_0. */
export function withV3(root: ConfigGroup): ConfigGroup {
  const orderer = root.groups.get('Orderer')!;
  const endpoints = value(
    values.ordererOrganization.Endpoints.write({ addresses: ['localhost:7050'] }),
  );
  const groups = new Map(
    [...orderer.groups].map(([name, each]) => [
      name,
      { ...each, values: new Map([...each.values, ['Endpoints', endpoints]]) },
    ]),
  );
  return {
    ...root,
    groups: new Map([...root.groups, ['Orderer', { ...orderer, groups }]]),
    values: new Map([...root.values, ['Capabilities', capability('V3_0')]]),
  };
}

export const signWith = (member: Member, ...parts: readonly Buffer[]): Buffer =>
  sign(Buffer.concat(parts), member.key);

interface Content {
  readonly type: bigint;
  readonly channelId: string;
  readonly data: Buffer;
  readonly transactionId?: string;
  readonly epoch?: bigint;
}

export function signedEnvelope(member: Member, { data, ...content }: Content): Buffer {
  const nonce = randomBytes(24);
  const transactionId =
    content.type === headerTypes.endorserTransaction
      ? sha256(nonce, member.creator).toString('hex')
      : '';
  const timestamp = { seconds: BigInt(Math.floor(Date.now() / 1_000)), nanoseconds: 0n };
  const header = {
    channelHeader: channelHeader.write({ timestamp, transactionId, ...content }),
    signatureHeader: signatureHeader.write({ creator: member.creator, nonce }),
  };
  const bytes = payload.write({ header, data });
  return envelope.write({ payload: bytes, signature: signWith(member, bytes) });
}

/**
 * An endorsed transaction with `size` bytes of content. Orderers accept it, although peers would
 * find it invalid.
 */
export function makeTransaction(member: Member, channelId: string, size = 10): Buffer {
  const endorsed = { proposal: Buffer.alloc(0), endorsed: randomBytes(size) };
  const action = { header: Buffer.alloc(0), payload: endorsed };
  return signedEnvelope(member, {
    type: headerTypes.endorserTransaction,
    channelId,
    data: transaction.write({ action }),
  });
}

/** The unsigned envelope in block 0 of a new channel, as `configtxgen` writes it. */
export function genesisEnvelope(channelId: string, root: ConfigGroup): Buffer {
  const header = {
    channelHeader: channelHeader.write({ type: headerTypes.config, channelId }),
    signatureHeader: signatureHeader.write({ nonce: randomBytes(24) }),
  };
  const data = configEnvelope.write({ config: config.write({ group: root }) });
  return envelope.write({ payload: payload.write({ header, data }) });
}

/** Block 0 of a new channel. */
export function genesisBlock(channelId: string, root: ConfigGroup): Buffer {
  const items = [genesisEnvelope(channelId, root)];
  const header = { number: 0n, previousHash: Buffer.alloc(0), dataHash: sha256(...items) };
  return block.write({ header, data: { items }, metadata: { items: [] } });
}

/** A certificate's private key in PEM. */
export const pemOf = ({ key }: Pick<Owner, 'key'>): Buffer =>
  Buffer.from(key.export({ format: 'pem', type: 'pkcs8' }));

export interface Update {
  readonly channelId: string;
  readonly readSet: ConfigGroup;
  readonly writeSet: ConfigGroup;
}

/** A CONFIG_UPDATE, signed by all `signers` and sent by the first. */
export function makeUpdate(update: Update, signers: readonly Member[]): Buffer {
  const bytes = configUpdate.write(update);
  const all = signers.map((member) => {
    const header = signatureHeader.write({ creator: member.creator, nonce: randomBytes(24) });
    return { signatureHeader: header, signature: signWith(member, header, bytes) };
  });
  return signedEnvelope(signers[0]!, {
    type: headerTypes.configUpdate,
    channelId: update.channelId,
    data: configUpdateEnvelope.write({ update: bytes, signatures: all }),
  });
}

interface Sets {
  readonly readSet: ConfigGroup;
  readonly writeSet: ConfigGroup;
}

const isSameValue = (a: ConfigValue, b: ConfigValue): boolean =>
  a.value.equals(b.value) && a.modPolicy === b.modPolicy;
const isSamePolicy = (a: ConfigPolicy, b: ConfigPolicy): boolean =>
  a.policy?.type === b.policy?.type &&
  a.policy?.value.equals(b.policy?.value ?? Buffer.alloc(0)) === true &&
  a.modPolicy === b.modPolicy;

/** The read and write sets that `configtxlator compute_update` would compute. */
export function setsBetween(before: ConfigGroup, after: ConfigGroup): Sets {
  const hasSameKeys = (['groups', 'values', 'policies'] as const).every(
    (kind) => [...before[kind].keys()].sort().join() === [...after[kind].keys()].sort().join(),
  );
  const isSame = hasSameKeys && before.modPolicy === after.modPolicy;

  function compare<T extends { readonly version: bigint }>(
    old: ReadonlyMap<string, T>,
    now: ReadonlyMap<string, T>,
    isEqual: (a: T, b: T) => boolean,
    unread: (version: bigint) => T,
  ): { readonly read: Map<string, T>; readonly written: Map<string, T> } {
    const read = new Map<string, T>();
    const written = new Map<string, T>();
    for (const [key, item] of now) {
      const existing = old.get(key);
      if (existing === undefined) written.set(key, { ...item, version: 0n });
      else if (!isEqual(existing, item)) {
        written.set(key, { ...item, version: existing.version + 1n });
      } else if (!isSame) {
        read.set(key, unread(existing.version));
        written.set(key, unread(existing.version));
      }
    }
    return { read, written };
  }

  const values = compare(before.values, after.values, isSameValue, (version) => ({
    version,
    value: Buffer.alloc(0),
    modPolicy: '',
  }));
  const policies = compare(before.policies, after.policies, isSamePolicy, (version) => ({
    version,
    policy: undefined,
    modPolicy: '',
  }));
  const groups = { read: new Map<string, ConfigGroup>(), written: new Map<string, ConfigGroup>() };
  for (const [key, below] of after.groups) {
    const existing = before.groups.get(key);
    if (existing === undefined) {
      groups.written.set(key, below);
      continue;
    }
    const sets = setsBetween(existing, below);
    const isChanged =
      sets.writeSet.version !== existing.version ||
      [sets.writeSet.groups, sets.writeSet.values, sets.writeSet.policies].some(({ size }) => size);
    if (!isChanged && isSame) continue;
    groups.read.set(key, sets.readSet);
    groups.written.set(key, sets.writeSet);
  }
  const { version } = before;
  return {
    readSet: {
      version,
      groups: groups.read,
      values: values.read,
      policies: policies.read,
      modPolicy: '',
    },
    writeSet: {
      groups: groups.written,
      values: values.written,
      policies: policies.written,
      version: isSame ? version : version + 1n,
      modPolicy: isSame ? '' : after.modPolicy,
    },
  };
}
