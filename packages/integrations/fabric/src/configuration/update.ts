/**
 * Validates a CONFIG_UPDATE and applies it to a configuration.
 *
 * An update contains two partial configurations: a read set and a write set. An element with the
 * same version in both sets is unchanged. Any other element of the write set needs the next version
 * number, and signatures that satisfy the modification policy of the element that it replaces.
 */

import { require } from '../errors.ts';
import {
  channelHeader,
  configUpdateEnvelope,
  type Envelope,
  headerTypes,
  payload,
  signatureHeader,
} from '../messages.ts';
import { ChannelConfiguration, isName, requireNames } from './channel.ts';
import type { Identity } from './msp.ts';
import {
  type ConfigGroup,
  type ConfigPolicy,
  type ConfigValue,
  config,
  configUpdate,
} from './values.ts';

type Element = ConfigGroup | ConfigValue | ConfigPolicy;

interface LocatedElement {
  readonly element: Element;
  /** The names of the enclosing groups. The path of the root group is empty. */
  readonly path: readonly string[];
  /**
   * The group in which the modification policy is resolved. For a group, this is the group itself.
   */
  readonly scope: readonly string[];
}

type Kind = 'group' | 'value' | 'policy';
const keyOf = (kind: Kind, path: readonly string[], name: string): string =>
  `${kind} /${[...path, name].join('/')}`;

const ROOT_GROUP = 'Channel';

/** Returns all elements of a configuration, keyed by kind and path. */
function elementsOf(root: ConfigGroup | undefined): Map<string, LocatedElement> {
  const found = new Map<string, LocatedElement>();
  const visit = (group: ConfigGroup, path: readonly string[], name: string): void => {
    const own = [...path, name];
    found.set(keyOf('group', path, name), { element: group, path, scope: own.slice(1) });
    for (const [key, below] of group.groups) visit(below, own, key);
    const add = (kind: Kind, key: string, element: Element) =>
      found.set(keyOf(kind, own, key), { element, path: own, scope: own.slice(1) });
    for (const [key, element] of group.values) add('value', key, element);
    for (const [key, element] of group.policies) add('policy', key, element);
  };
  if (root !== undefined) {
    requireNames(root);
    visit(root, [], ROOT_GROUP);
  }
  return found;
}

const isPolicyName = (name: string): boolean => name.replace(/^\//, '').split('/').every(isName);

function requireChange(
  current: ChannelConfiguration,
  [key, { element }]: readonly [string, LocatedElement],
  existing: LocatedElement | undefined,
  signers: readonly Identity[],
): void {
  require(isPolicyName(element.modPolicy), `${key} has no valid mod_policy.`);
  const next = existing === undefined ? 0n : BigInt.asUintN(64, existing.element.version + 1n);
  require(element.version === next, `${key} needs version ${next}, not ${element.version}.`);
  if (existing === undefined) return;
  const name = existing.element.modPolicy;
  const isRelative = !name.startsWith('/') && existing.path.length > 0;
  const policy = current.policies.at(isRelative ? existing.scope : [])?.find(name);
  require(policy !== undefined, `${key} has the mod_policy ${name}, which does not exist.`);
  require(policy(signers), `The signatures do not satisfy ${name}, the mod_policy of ${key}.`);
}

/**
 * Rebuilds a group. The group lists the names of its children, and `elements` has their contents.
 */
function rebuild(
  elements: ReadonlyMap<string, LocatedElement>,
  path: readonly string[],
  name: string,
): ConfigGroup {
  const own = [...path, name];
  const find = <E extends Element>(kind: Kind, at: readonly string[], key: string): E => {
    const placed = elements.get(keyOf(kind, at, key));
    require(placed !== undefined, `The update omits ${keyOf(kind, at, key)}.`);
    const { element } = placed;
    // Default to `Admins`, because Fabric 1.0 channels have elements without a modification policy,
    // and those elements could otherwise never be changed.
    return { ...element, modPolicy: element.modPolicy || 'Admins' } as E;
  };
  const group = find<ConfigGroup>('group', path, name);
  return {
    ...group,
    groups: new Map([...group.groups.keys()].map((key) => [key, rebuild(elements, own, key)])),
    values: new Map([...group.values.keys()].map((key) => [key, find('value', own, key)])),
    policies: new Map([...group.policies.keys()].map((key) => [key, find('policy', own, key)])),
  };
}

/** Returns the encoded next configuration. Throws `InvalidConfiguration` or `UnsupportedInput`. */
export function applyUpdate(current: ChannelConfiguration, envelope: Envelope): Buffer {
  const { header, data } = payload.read(envelope.payload);
  const { type } = channelHeader.read(header?.channelHeader ?? Buffer.alloc(0));
  require(header !== undefined &&
    type === headerTypes.configUpdate, 'The envelope is not a CONFIG_UPDATE.');
  const { update, signatures } = configUpdateEnvelope.read(data);
  const { channelId, readSet, writeSet } = configUpdate.read(update);
  require(channelId ===
    current.channelId, `The update is for channel "${channelId}", not "${current.channelId}".`);
  const existing = elementsOf(current.config.group);
  const read = elementsOf(readSet);
  for (const [key, { element }] of read) {
    const version = existing.get(key)?.element.version;
    require(version ===
      element.version, `${key} is at version ${version}, not ${element.version}.`);
  }
  const changes = [...elementsOf(writeSet)].filter(
    ([key, { element }]) => read.get(key)?.element.version !== element.version,
  );
  require(changes.length > 0, 'The update contains no changes.');
  const signers = current.signersOf(
    signatures.map(({ signatureHeader: signed, signature }) => ({
      // Built on demand: one envelope can hold a large update and thousands of empty signatures.
      get data() {
        return Buffer.concat([signed, update]);
      },
      creator: signatureHeader.read(signed).creator,
      signature,
    })),
  );
  for (const change of changes) requireChange(current, change, existing.get(change[0]), signers);
  const group = rebuild(new Map([...existing, ...changes]), [], ROOT_GROUP);
  return config.write({ sequence: current.config.sequence + 1n, group });
}

/** Parses and fully validates the configuration that an update produced. */
export function parseUpdatedConfiguration(
  current: ChannelConfiguration,
  bytes: Buffer,
): ChannelConfiguration {
  const next = new ChannelConfiguration(current.channelId, bytes);
  for (const [organization, mspId] of current.mspIds) {
    const isKept = (next.mspIds.get(organization) ?? mspId) === mspId;
    require(isKept, `The organization ${organization} must keep its MSP id ${mspId}.`);
  }
  return next;
}
