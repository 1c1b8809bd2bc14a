/**
 * A fully validated Fabric channel configuration, which Fabric calls a bundle.
 *
 * Validation follows the same rules as on peers. If a channel uses a feature that peers support but
 * the adapter does not, joining the channel fails with an error that names the feature.
 */

import { require, UnsupportedInput, withErrorContext } from '../errors.ts';
import type { Codec, Decoded } from '../protobuf.ts';
import type { Certificate, Features } from '../x509/certificate.ts';
import type { Authorities } from '../x509/chains.ts';
import { isSigned } from '../x509/signatures.ts';
import { type Identity, Msp } from './msp.ts';
import { Policies } from './policies.ts';
import {
  type BatchSize,
  type ConfigGroup,
  config,
  organization,
  serializedIdentity,
  values,
} from './values.ts';

export interface SignedData {
  readonly data: Buffer;
  /** The serialized identity of the signer. */
  readonly creator: Buffer;
  readonly signature: Buffer;
}

/**
 * The capabilities of each group. At least one capability in `needed` must be enabled. `included`
 * matches those capabilities and the older capabilities that they imply.
 */
const capabilities = {
  Channel: { needed: ['V2_0', 'V3_0'], included: /^V(1_1|1_3|1_4_2|1_4_3|2_0|3_0)$/ },
  Orderer: { needed: ['V2_0'], included: /^V(1_1|1_4_2|2_0)$/ },
  Application: { needed: ['V2_0', 'V2_5'], included: /^V(1_1|1_2|1_3|1_4_2|2_0|2_5)$/ },
} as const;

const CACHED_IDENTITIES_MAX = 1_000;
const CACHED_IDENTITY_BYTES_MAX = 8_192;

type ValuesOf<S> = { readonly [K in keyof S]?: S[K] extends Codec<infer T> ? T : never };

/** Decodes the values of a group, using the schema for each key. */
function read<S extends Readonly<Record<string, Codec<unknown>>>>(
  location: string,
  group: ConfigGroup,
  schemas: S,
): ValuesOf<S> {
  const found = [...group.values].map(([key, { value }]) => {
    const schema = Object.hasOwn(schemas, key) ? schemas[key] : undefined;
    require(schema !== undefined, `${location} has the unknown value ${key}.`);
    return [key, schema.read(value)];
  });
  return Object.fromEntries(found) as ValuesOf<S>;
}

function requireCapabilities(
  group: keyof typeof capabilities,
  value: Decoded<typeof values.channel.Capabilities> | undefined,
): void {
  const names = [...(value?.capabilities.keys() ?? [])];
  const { needed, included } = capabilities[group];
  const other = names.find((name) => !included.test(name));
  if (other !== undefined)
    throw new UnsupportedInput(
      `The capability ${other} of ${group} is not supported. Use ${needed.join(' or ')}.`,
    );
  if (needed.some((name) => names.includes(name))) return;
  throw new UnsupportedInput(`${group} must enable the capability ${needed.join(' or ')}.`);
}

/** Returns true if `text` is a positive duration in Go's format, such as `2s` or `1m0.5s`. */
export function isPositiveDuration(text: string): boolean {
  const isUsual = /^(\d{1,6}(\.\d{1,3})?(us|µs|ms|s|m|h)|\d{1,6}ns)+$/.test(text);
  if (!isUsual && /^[+]?[\d.]/.test(text))
    throw new UnsupportedInput(
      `The duration ${text} has an unsupported format. Use a value such as 2s or 500ms.`,
    );
  return isUsual && /[1-9]/.test(text);
}

const unitsMs = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/** Converts a duration that `isPositiveDuration` accepts to milliseconds. */
const millisecondsOf = (text: string): number =>
  [...text.matchAll(/([\d.]+)([^\d.]+)/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * unitsMs[unit as keyof typeof unitsMs],
    0,
  );

export function requireNames(group: ConfigGroup): void {
  const names = [...group.groups.keys(), ...group.values.keys(), ...group.policies.keys()];
  const wrong = names.find((name) => !isName(name));
  require(wrong === undefined, `The configuration has the invalid name "${wrong}".`);
  for (const below of group.groups.values()) requireNames(below);
}

export const isName = (name: string): boolean =>
  /^[a-zA-Z0-9.-]{1,249}$/.test(name) && name !== '.' && name !== '..';

export const isChannelId = (text: string): boolean => /^[a-z][a-z0-9.-]{0,248}$/.test(text);

export class ChannelConfiguration implements Features {
  readonly channelId: string;
  readonly isV3: boolean;
  readonly config: { readonly sequence: bigint; readonly group: ConfigGroup };
  readonly policies: Policies;
  readonly batchSize: BatchSize;
  readonly batchTimeoutMs: number;
  /**
   * Maintenance mode is used to change the consensus type. While it is on, the channel accepts no
   * transactions and peers receive no blocks.
   */
  readonly isInMaintenance: boolean;
  readonly consensusMetadata: Buffer;
  /** The MSP id of each organization, keyed by its path, such as `Application/Org1`. */
  readonly mspIds = new Map<string, string>();
  /** The organizations, keyed by MSP id. */
  readonly #organizations = new Map<string, { readonly value: Buffer; readonly msp: Msp }>();
  readonly #identities = new Map<string, Identity | null>();

  /**
   * Throws `InvalidConfiguration`, or `UnsupportedInput` if the configuration uses a feature that
   * the adapter does not support.
   */
  constructor(channelId: string, bytes: Buffer) {
    const { sequence, group } = config.read(bytes);
    require(isChannelId(channelId), `"${channelId}" is not a valid channel name.`);
    require(group !== undefined, 'The configuration has no channel group.');
    requireNames(group);
    this.channelId = channelId;
    this.config = { sequence, group };
    this.isV3 = this.#readChannel(group);
    const { ConsensusType: consensus, BatchSize: batch, timeout } = this.#readOrderer(group);
    this.isInMaintenance = consensus.state !== 0;
    this.consensusMetadata = consensus.metadata;
    this.batchSize = batch;
    this.batchTimeoutMs = millisecondsOf(timeout);
    this.#readApplication(group);
    this.policies = new Policies('Channel', group, this);
  }

  /** The TLS certificate authorities (CAs) of all organizations. */
  get tlsAuthorities(): readonly Certificate[] {
    const all = [...this.#organizations.values()].map(({ msp }) => msp.tlsAuthorities);
    return all.flatMap(({ roots, intermediates }) => [...roots, ...intermediates]);
  }

  /** The TLS CAs of the orderer organizations. */
  get ordererTlsAuthorities(): Authorities {
    const ids = [...this.mspIds].flatMap(([name, id]) => (name.startsWith('Orderer/') ? id : []));
    const all = ids.map((id) => this.#organizations.get(id)!.msp.tlsAuthorities);
    return {
      roots: all.flatMap(({ roots }) => roots),
      intermediates: all.flatMap(({ intermediates }) => intermediates),
    };
  }

  /** Returns null if the identity does not belong to any organization in the channel. */
  identify(creator: Buffer): Identity | null {
    const key = creator.toString('latin1');
    const known = this.#identities.get(key);
    if (known !== undefined) return known;
    const { mspId, certificate } = serializedIdentity.read(creator);
    const identity = this.#organizations.get(mspId)?.msp.identify(certificate) ?? null;
    if (this.#identities.size >= CACHED_IDENTITIES_MAX) this.#identities.clear();
    if (key.length <= CACHED_IDENTITY_BYTES_MAX) this.#identities.set(key, identity);
    return identity;
  }

  /**
   * Returns the distinct identities that have a valid signature. Throws `UnsupportedInput` if a
   * signature has a nonstandard encoding.
   */
  signersOf(signed: readonly SignedData[]): Identity[] {
    const signers = new Map<string, Identity>();
    for (const each of signed) {
      const identity = this.identify(each.creator);
      if (identity === null) continue;
      const { msp, certificate } = identity;
      const key = `${msp.id} ${certificate.raw.toString('latin1')}`;
      if (!signers.has(key) && isSigned(each.data, each.signature, certificate.publicKey)) {
        signers.set(key, identity);
      }
    }
    return [...signers.values()];
  }

  /** Returns true if the capability V3_0 is enabled. */
  #readChannel(group: ConfigGroup): boolean {
    const channel = read('The channel', group, values.channel);
    if (channel.HashingAlgorithm?.name === 'SHA3_256') {
      throw new UnsupportedInput('SHA-3 is not supported. HashingAlgorithm must be SHA256.');
    }
    require(channel.HashingAlgorithm?.name === 'SHA256', 'HashingAlgorithm must be SHA256.');
    const width = channel.BlockDataHashingStructure?.width;
    require(width ===
      0xffff_ffff, `BlockDataHashingStructure must have the width 4294967295, not ${width}.`);
    requireCapabilities('Channel', channel.Capabilities);
    const other = [...group.groups.keys()].find((name) => !/^(Orderer|Application)$/.test(name));
    if (other === 'Consortiums')
      throw new UnsupportedInput('Only application channels are supported, not system channels.');
    require(other === undefined, `The channel has the unknown group ${other}.`);
    const isV3 = channel.Capabilities?.capabilities.has('V3_0') === true;
    const isAllowed = !isV3 || (channel.OrdererAddresses?.addresses.length ?? 0) === 0;
    require(isAllowed, 'The capability V3_0 forbids global OrdererAddresses. Use the Endpoints of each orderer organization.');
    return isV3;
  }

  #readOrderer({ groups }: ConfigGroup) {
    const group = groups.get('Orderer');
    require(group !== undefined, 'The configuration has no Orderer group.');
    if (group.values.has('Orderers')) {
      throw new UnsupportedInput('BFT is not supported. Use etcdraft, without a ConsenterMapping.');
    }
    const orderer = read('Orderer', group, values.orderer);
    requireCapabilities('Orderer', orderer.Capabilities);
    const { ConsensusType, BatchSize, BatchTimeout, KafkaBrokers } = orderer;
    if (ConsensusType?.type !== 'etcdraft') {
      throw new UnsupportedInput(`ConsensusType must be etcdraft, not ${ConsensusType?.type}.`);
    }
    if (ConsensusType.state > 1) {
      throw new UnsupportedInput(`ConsensusType has the unknown state ${ConsensusType.state}.`);
    }
    if ((KafkaBrokers?.brokers.length ?? 0) > 0)
      throw new UnsupportedInput('Kafka is not supported. Use etcdraft without KafkaBrokers.');
    const { maxMessageCount = 0, preferredMaxBytes = 0, absoluteMaxBytes = 0 } = BatchSize ?? {};
    const isSize =
      maxMessageCount > 0 && preferredMaxBytes > 0 && preferredMaxBytes <= absoluteMaxBytes;
    require(BatchSize !== undefined &&
      isSize, 'BatchSize is invalid: all limits must be positive, and PreferredMaxBytes must not exceed AbsoluteMaxBytes.');
    const timeout = BatchTimeout?.timeout ?? '';
    const isTimeout = isPositiveDuration(timeout);
    require(isTimeout, `BatchTimeout must be a positive duration, not "${timeout}".`);
    for (const [name, below] of group.groups) {
      this.#addOrganization(`Orderer/${name}`, below, values.ordererOrganization);
      const { Endpoints } = read(name, below, values.ordererOrganization);
      const isReachable = !this.isV3 || (Endpoints?.addresses.length ?? 0) > 0;
      require(isReachable, `The capability V3_0 requires Endpoints for the organization ${name}.`);
    }
    return { ConsensusType, BatchSize, timeout };
  }

  #readApplication({ groups }: ConfigGroup): void {
    const group = groups.get('Application');
    require(group !== undefined, 'The configuration has no Application group.');
    requireCapabilities('Application', read('Application', group, values.application).Capabilities);
    for (const [name, below] of group.groups) {
      this.#addOrganization(`Application/${name}`, below, values.applicationOrganization);
    }
  }

  #addOrganization(
    name: string,
    group: ConfigGroup,
    schemas: typeof values.ordererOrganization | typeof values.applicationOrganization,
  ): void {
    withErrorContext(`The organization ${name}`, () => {
      require(group.groups.size === 0, 'An organization must not contain subgroups.');
      const { MSP: found } = read('The organization', group, schemas);
      const value = group.values.get('MSP')?.value;
      require(found !== undefined && value !== undefined, 'The MSP is missing.');
      if (found.type !== 0)
        throw new UnsupportedInput('Only X.509 MSPs are supported, not Idemix.');
      const definition = organization.read(found.config);
      const { mspId } = definition;
      require(mspId !== '', 'The MSP id is missing.');
      this.mspIds.set(name, mspId);
      const before = this.#organizations.get(mspId);
      const isSame = before?.value.equals(value) !== false;
      require(isSame, `Another organization already uses the MSP id ${mspId}.`);
      if (before === undefined) {
        this.#organizations.set(mspId, { value, msp: new Msp(definition, this) });
      }
    });
  }
}
