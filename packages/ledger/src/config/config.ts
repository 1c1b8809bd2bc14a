/**
 * A channel's configuration, and the document that stores it in a config block.
 *
 *   document := { approvals, config }
 *
 * See `approvals.ts` for approvals. A document that recovers from quorum loss also has `recovered:
 * true`.
 *
 * A configuration has two parts. Administrators control the settings: members, batch, raft and
 * policies. The second part records which node currently serves each member, and is the only part
 * that Raft reads.
 *
 * The encoding is RFC 8785 JSON with integers only. `parseConfig` accepts exactly what
 * `encodeConfig` writes, and rejects unknown fields and any other order or formatting, so equal
 * configurations have equal bytes. This file validates a single configuration, and `membership.ts`
 * validates changes. `first-config.ts` reads version 1 documents.
 */

import { isFirstName, isVersion1Config, withCurrentFields } from '../compat/first-config.ts';
import { checkPublicKey } from '../crypto.ts';
import { equalBytes, fromHex, utf8, utf8Decode } from '../encoding/bytes.ts';
import { canonicalJson, type JsonValue } from '../encoding/canonical-json.ts';
import {
  integer,
  list,
  object,
  oneOf,
  optional,
  type Read,
  withCheck,
  wrongField,
} from '../encoding/fields.ts';
import { decodeKey } from '../encoding/nkey.ts';
import { attempt, errorsOf, LedgerError, orThrow } from '../errors.ts';
import {
  BLOCK_BYTES_MAX,
  BODY_OFFSET,
  CONFIG_BYTES_MAX,
  SIGNATURE_BYTES,
  TIMESTAMP_MS_MAX,
  TRANSACTION_PREFIX_BYTES,
  U32_MAX,
} from '../limits.ts';
import { type ChannelName, isName, type OrdererName } from '../names.ts';
import { type BatchConfig, type RaftConfig, readBatch, readRaft } from './numeric-settings.ts';

const notJson = errorsOf('CONFIG_NOT_JSON');

export type MemberRole = 'voter' | 'learner';

/** An orderer that the administrators have assigned to the channel. */
export interface Member {
  readonly name: OrdererName;
  /** The signing key, `U...`. */
  readonly key: string;
  readonly role: MemberRole;
}

/**
 * The Raft participant that represents a member. Each node has an id and is tied to one data
 * directory, so a member that loses its data gets a new node.
 */
export interface Node {
  /** The Raft id, also used as a block's `proposer`. Starts at 1; never reused in a channel. */
  readonly id: number;
  /** The member's name. A removed member's node continues to vote until it is replaced. */
  readonly name: OrdererName;
  readonly key: string;
  /**
   * Identifies the node's data directory: a random number assigned when the directory was created.
   */
  readonly directory: number;
  readonly votes: boolean;
}

/** A change of settings must be approved by `required` of these keys. */
export interface AdminPolicy {
  /** `U...`, sorted. */
  readonly keys: readonly string[];
  readonly required: number;
}

/** Restricts submissions to transactions that are signed by one of these authors. */
export interface WriterPolicy {
  /** `U...`, sorted. */
  readonly keys: readonly string[];
}

/**
 * Specifies which version of the rule for deriving Hyperledger Fabric blocks applies to this
 * channel. Orderers only store this policy. A Fabric adapter that does not implement that version
 * stops at this config block.
 */
export interface FabricAdapterPolicy {
  readonly rule: number;
  /** The first release that implements the rule, such as `0.6.0`. */
  readonly release: string;
}

export interface Policies {
  /**
   * The administrators who approve changes. If omitted, any login that can publish to the
   * `configure` subject can change the settings.
   */
  readonly admins?: AdminPolicy;
  /**
   * The authors who may submit transactions. If omitted, any client can submit transactions, signed
   * or not.
   */
  readonly writers?: WriterPolicy;
  /**
   * The rule by which Fabric adapters derive their blocks. If omitted, Fabric adapters use
   * derivation rule 1.
   */
  readonly fabricAdapters?: FabricAdapterPolicy;
}

/**
 * The part of the configuration that administrators control. They must sign changes to it if the
 * channel has an `admins` policy.
 */
export interface ChannelSettings {
  readonly version: 2;
  readonly channel: ChannelName;
  readonly createdMs: number;
  /** A frozen channel rejects transactions but still serves its blocks. */
  readonly frozen: boolean;
  /** Present if the channel is permanently closed to transactions and may be deleted. */
  readonly removed?: true;
  /** Sorted by name. */
  readonly members: readonly Member[];
  readonly batch: BatchConfig;
  readonly raft: RaftConfig;
  readonly policies: Policies;
}

export interface ChannelConfig extends ChannelSettings {
  /** Sorted by id. */
  readonly nodes: readonly Node[];
  /** Greater than every id that has ever been assigned in this channel. */
  readonly nextNodeId: number;
  /** The sorted ids of the previous voters during a membership change; otherwise empty. */
  readonly outgoing: readonly number[];
}

export interface Approval {
  /** `U...` */
  readonly key: string;
  /** Hex. */
  readonly signature: string;
}

export interface ConfigDocument {
  readonly config: ChannelConfig;
  /** Sorted by key. */
  readonly approvals: readonly Approval[];
  /** Present if the quorum was permanently lost and one orderer took over (`membership.ts`). */
  readonly recovered?: true;
  /** Present if the block holds a version 1 document, which was converted when it was read. */
  readonly isFirstVersion?: true;
}

/** Leaves room in a config block for nodes and approvals. */
const SETTINGS_BYTES_MAX = 56 * 1024;
const APPROXIMATE_WRITERS_MAX = 900;

export function bodyBytesMax(batch: BatchConfig): number {
  return Math.max(batch.preferredBytes, batch.maxTransactionBytes + TRANSACTION_PREFIX_BYTES);
}

/** Encodes the document as RFC 8785 JSON. Throws the `parseConfig` error if it is invalid. */
export function encodeConfig(
  config: ChannelConfig,
  approvals: readonly Approval[] = [],
  recovered?: true,
): Uint8Array {
  const bytes = utf8(toCanonicalJson({ approvals, config, ...(recovered && { recovered }) }));
  orThrow(parseConfig(bytes));
  return bytes;
}

const toCanonicalJson = (value: object): string => canonicalJson(value as unknown as JsonValue);

export function settingsOf(config: ChannelSettings): ChannelSettings {
  const isSetting = ([name, value]: [string, unknown]): boolean =>
    Object.hasOwn(settingReaders, name) && value !== undefined;
  return Object.fromEntries(Object.entries(config).filter(isSetting)) as ChannelSettings;
}

/** Returns the canonical JSON of valid settings, for comparing and signing. */
export const settingsText = (config: ChannelSettings): string =>
  toCanonicalJson(settingsOf(config));

export const sameSettings = (left: ChannelSettings, right: ChannelSettings): boolean =>
  settingsText(left) === settingsText(right);

export const sameConfig = (left: ChannelConfig, right: ChannelConfig): boolean =>
  toCanonicalJson(left) === toCanonicalJson(right);

export function parseConfig(bytes: Uint8Array): ConfigDocument | LedgerError {
  if (bytes.length > CONFIG_BYTES_MAX) {
    return notJson(`a configuration can have at most ${CONFIG_BYTES_MAX} bytes`);
  }
  let value: Fields;
  try {
    value = JSON.parse(utf8Decode(bytes) ?? '');
  } catch {
    return notJson('a configuration must be one JSON document in UTF-8');
  }
  const isFirst = isVersion1Config(value);
  const read = isFirst ? readFirstDocument : readDocument;
  const document = attempt((): ConfigDocument => read(value, 'document'));
  if (document instanceof LedgerError) return document;
  if (equalBytes(utf8(toCanonicalJson(isFirst ? value : document)), bytes)) return document;
  const message = 'a configuration must be canonical JSON (RFC 8785)';
  return new LedgerError('CONFIG_NOT_CANONICAL', message);
}

/** Validates settings sent by an administrator, which need not be sorted or canonical. */
export function readSettings(value: unknown): ChannelSettings | LedgerError {
  return attempt(() => {
    const settings = readCheckedSettings(withSortedLists(value), 'configuration');
    const { length } = settingsText(settings);
    if (length <= SETTINGS_BYTES_MAX) return settings;
    throw new LedgerError(
      'CONFIG_LIMITS',
      `the settings have ${length} bytes; at most ${SETTINGS_BYTES_MAX} are allowed, enough for about ${APPROXIMATE_WRITERS_MAX} writers`,
    );
  });
}

type Fields = Readonly<Record<string, unknown>>;

/** Sorts all lists. Values of the wrong type are left unchanged for the parser to reject. */
function withSortedLists(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.toSorted((left, right) => (sortKeyOf(left) < sortKeyOf(right) ? -1 : 1));
  }
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([key, item]) => [key, withSortedLists(item)]);
  return Object.fromEntries(entries);
}

/** Returns the sort key: a member's name, an approval's key, or the item itself. */
function sortKeyOf(item: unknown): string {
  const { name, key = item } = Object(item) as Fields;
  const text = name ?? key;
  return typeof text === 'string' ? text : '';
}

type NameRule = (text: string) => boolean;

const nameReader =
  <T extends string>(isAllowed: NameRule): Read<T> =>
  (value, what) => {
    if (typeof value === 'string' && isAllowed(value)) return value as T;
    throw wrongField(`${what} is not a valid name`);
  };

/**
 * Consecutive configurations repeat nearly all of their keys, so each key is decoded once, and all
 * configurations share one copy of its string.
 */
const decodedKeys = new Map<string, string>();
const DECODED_KEYS_MAX = 10_000;

const encodedKey: Read<string> = (value) => {
  if (typeof value !== 'string') throw new LedgerError('BAD_KEY', 'a key must be a string');
  const known = decodedKeys.get(value);
  if (known !== undefined) return known;
  orThrow(decodeKey(value));
  if (decodedKeys.size >= DECODED_KEYS_MAX) decodedKeys.clear();
  decodedKeys.set(value, value);
  return value;
};

const publicKey: Read<string> = (value, what) => {
  const key = encodedKey(value, what);
  orThrow(checkPublicKey(orThrow(decodeKey(key))));
  return key;
};

const positive = integer(1, Number.MAX_SAFE_INTEGER);
const readAdminPolicy = object<AdminPolicy>({ keys: list(publicKey), required: positive });

function checkAdmins({ keys, required }: AdminPolicy): void {
  checkKeys(keys, 'administrator');
  requireRule(keys.length > 0, 'the admins policy must list at least one key');
  integer(1, keys.length)(required, 'required');
}

function checkWriters({ keys }: WriterPolicy): void {
  checkKeys(keys, 'writer');
  const rule = 'the writers policy must list at least one key; to stop all writes, set "frozen"';
  requireRule(keys.length > 0, rule);
}

const settingsFields = (isAllowed: NameRule) => ({
  version: integer(2, 2) as Read<2>,
  channel: nameReader<ChannelName>(isAllowed),
  createdMs: integer(0, TIMESTAMP_MS_MAX),
  frozen: oneOf(true, false),
  removed: optional(oneOf<true>(true)),
  members: list(
    object<Member>({
      name: nameReader(isAllowed),
      key: publicKey,
      role: oneOf('voter', 'learner'),
    }),
    'member',
  ),
  batch: readBatch,
  raft: readRaft,
  policies: object<Policies>({
    admins: optional(withCheck(readAdminPolicy, checkAdmins)),
    // Check only the encoding, because validating hundreds of curve points would block an orderer
    // for a second. An invalid key never verifies a signature; see `AuthorVerifier`.
    writers: optional(withCheck(object<WriterPolicy>({ keys: list(encodedKey) }), checkWriters)),
    fabricAdapters: optional(
      object<FabricAdapterPolicy>({
        rule: integer(2, U32_MAX),
        release: nameReader((text) => /^\d{1,4}\.\d{1,4}\.\d{1,4}$/.test(text)),
      }),
    ),
  }),
});

function checkSettings({ members, batch }: ChannelSettings): void {
  checkMembers(members);
  const largest = BODY_OFFSET + bodyBytesMax(batch);
  if (largest <= BLOCK_BYTES_MAX) return;
  const found = `the largest block could have ${largest} bytes`;
  throw new LedgerError('CONFIG_LIMITS', `${found}; at most ${BLOCK_BYTES_MAX} are allowed`);
}

/** The fields that administrators sign. */
const settingReaders = settingsFields(isName) satisfies Record<keyof ChannelSettings, unknown>;

const readCheckedSettings = withCheck(object<ChannelSettings>(settingReaders), checkSettings);

const nodeId = integer(1, U32_MAX);

function createConfigReader(isAllowed: NameRule): Read<ChannelConfig> {
  const node = object<Node>({
    id: nodeId,
    name: nameReader(isAllowed),
    key: publicKey,
    directory: positive,
    votes: oneOf(true, false),
  });
  const config = object<ChannelConfig>({
    ...settingsFields(isAllowed),
    nodes: list(node, 'node'),
    nextNodeId: integer(2, U32_MAX),
    outgoing: list(nodeId),
  });
  return withCheck(withCheck<ChannelConfig>(config, checkSettings), checkNodes);
}

const SIGNATURE_PATTERN = new RegExp(`^[0-9a-f]{${2 * SIGNATURE_BYTES}}$`);

const signature: Read<string> = (value) => {
  if (typeof value === 'string' && SIGNATURE_PATTERN.test(value)) return value;
  throw wrongField(`a signature must be ${SIGNATURE_BYTES} bytes in hex`);
};

const readApproval = object<Approval>({ key: publicKey, signature });
const readApprovalList = withCheck(list(readApproval, 'approval'), (approvals) => {
  const keys = approvals.map(({ key }) => key);
  const twice = findDuplicate(keys);
  if (twice !== undefined) throw wrongField(`${twice} has approved the change twice`);
  if (!isAscending(keys)) throw wrongField('approvals must be sorted by key, without duplicates');
});

export const readApprovals = (value: unknown): readonly Approval[] | LedgerError =>
  attempt(() => readApprovalList(withSortedLists(value), 'approvals'));

export const signatureOf = ({ signature }: Approval): Uint8Array => fromHex(signature);

const readDocument = object<Omit<ConfigDocument, 'isFirstVersion'>>({
  approvals: readApprovalList,
  config: createConfigReader(isName),
  recovered: optional(oneOf<true>(true)),
});

const readFirstConfig = createConfigReader(isFirstName);

/**
 * Reads a version 1 document. The result has no nodes for outgoing voters that are no longer
 * members; `withOutgoingNodes` adds them.
 */
function readFirstDocument(value: Fields): ConfigDocument {
  const fields = withCurrentFields(value);
  const config = readFirstConfig({ ...fields, outgoing: [] }, 'configuration');
  const outgoing = list(nodeId)(fields.outgoing, 'outgoing');
  const isSorted = isAscending(outgoing) && outgoing.every((id) => id < config.nextNodeId);
  requireRule(isSorted, 'outgoing must be sorted, without duplicates, and below nextMemberId');
  return { approvals: [], config: { ...config, outgoing }, isFirstVersion: true };
}

function checkKeys(keys: readonly string[], whose: 'administrator' | 'writer'): void {
  const twice = findDuplicate(keys);
  requireRule(twice === undefined, `the ${whose}'s key ${twice} is listed twice`);
  requireRule(isAscending(keys), `${whose} keys must be sorted`);
}

function checkMembers(members: readonly Member[]): void {
  const names = members.map((member) => member.name);
  const twice = findDuplicate(names);
  requireRule(twice === undefined, `the member ${twice} is listed twice`);
  requireRule(isAscending(names), 'members must be sorted by name');
  const key = findDuplicate(members.map((member) => member.key));
  const sharing = members.filter((member) => member.key === key).map(({ name }) => name);
  requireRule(key === undefined, `${sharing.join(' and ')} have the same key`);
  const hasVoter = members.some((member) => member.role === 'voter');
  requireRule(hasVoter, 'at least one member must be a voter');
}

/**
 * Two nodes can have the same name while a new node replaces one whose data directory was lost. The
 * new node starts voting once it has caught up. Both must have the same key, so that a name always
 * identifies one orderer.
 */
function checkNodes({ members, nodes, outgoing, nextNodeId }: ChannelConfig): void {
  const ids = nodes.map((node) => node.id);
  requireRule(isAscending(ids), 'nodes must be sorted by id, without duplicates');
  requireRule(isAscending(outgoing), 'outgoing must be sorted, without duplicates');
  const areGiven = ids.every((id) => id < nextNodeId);
  requireRule(areGiven, 'node ids must be below nextNodeId');
  const areNodes = outgoing.every((id) => ids.includes(id));
  requireRule(areNodes, 'every outgoing voter must be listed in nodes');
  const hasVoter = nodes.some((node) => node.votes);
  requireRule(hasVoter, 'at least one node must be a voter');
  const directories = nodes.map((node) => node.directory);
  requireRule(isUnique(directories), 'each node must have its own directory');
  const keys = new Map<string, string>(members.map((member) => [member.name, member.key]));
  for (const node of nodes) {
    const key = keys.get(node.name) ?? node.key;
    requireRule(
      key === node.key,
      `the key of ${node.name} cannot be changed: remove this member first, and add it again with its new key and an empty data directory`,
    );
    keys.set(node.name, key);
  }
  requireRule(isUnique([...keys.values()]), 'each orderer must have its own key');
}

function requireRule(condition: boolean, rule: string): void {
  if (!condition) throw new LedgerError('CONFIG_MEMBERS', rule);
}

function isAscending<T extends number | string>(values: readonly T[]): boolean {
  return values.every((value, i) => i === 0 || values[i - 1]! < value);
}

function findDuplicate<T>(values: readonly T[]): T | undefined {
  const seen = new Set<T>();
  return values.find((value) => seen.size === seen.add(value).size);
}

const isUnique = (values: readonly unknown[]): boolean => new Set(values).size === values.length;
