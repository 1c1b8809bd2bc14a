/**
 * Reads version 1 configuration documents, which appear at the start of the oldest chains.
 *
 *   document := { batch, channel, createdMs, members, nextMemberId, outgoing, policies, raft,
 *                 version }
 *
 * Version 1 did not distinguish members from nodes: each member had an id, and data directories had
 * no number. Such a document is converted to the current format. Each member becomes a node whose
 * directory number is derived from its key (`directoryOfKey`), and an orderer assigns the same
 * number to its data directory when it migrates its data. The next config block uses the current
 * format, and version 1 is rejected after that.
 */
import { readU32 } from '../encoding/bytes.ts';
import { list, object, type Read, wrongField } from '../encoding/fields.ts';
import { decodeKey } from '../encoding/nkey.ts';
import { orThrow } from '../errors.ts';
import { isName } from '../names.ts';

type Fields = Readonly<Record<string, unknown>>;

const anyValue: Read<unknown> = (value) => value;

const text: Read<string> = (value, what) => {
  if (typeof value === 'string') return value;
  throw wrongField(`${what} must be a string`);
};

type FirstMember = Record<'id' | 'name' | 'role', unknown> & { readonly key: string };

const readDocumentFields = object({
  version: anyValue,
  channel: anyValue,
  createdMs: anyValue,
  batch: anyValue,
  raft: anyValue,
  policies: object<object>({}),
  members: list(
    object<FirstMember>({ id: anyValue, name: anyValue, key: text, role: anyValue }),
    'member',
  ),
  nextMemberId: anyValue,
  outgoing: anyValue,
});

/** Names that are reserved now, but were valid in version 1. */
const NAMES_RESERVED_LATER = ['state', 'watch', 'configure', 'any'];

export const isFirstName = (text: string): boolean =>
  isName(text) || NAMES_RESERVED_LATER.includes(text);

/** Whether parsed JSON is a document of version 1, valid or not. */
export const isVersion1Config = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && (value as Fields).version === 1;

/** Converts a document to the current format without validating it. Throws `CONFIG_FIELD`. */
export function withCurrentFields(document: Fields): Fields {
  const { version, members, nextMemberId, raft, ...others } = readDocumentFields(
    document,
    'configuration',
  );
  return {
    ...others,
    version: 2,
    frozen: false,
    raft: clampTiming(raft),
    nextNodeId: nextMemberId,
    members: members
      .map(({ name, key, role }) => ({ name, key, role }))
      .sort((left, right) => (String(left.name) < String(right.name) ? -1 : 1)),
    nodes: members.map(({ id, name, key, role }) => ({
      id,
      name,
      key,
      directory: directoryOfKey(key),
      votes: role === 'voter',
    })),
  };
}

/** Derives the directory number of a version 1 member from its key. Throws `BAD_KEY`. */
export function directoryOfKey(key: string): number {
  const bytes = orThrow(decodeKey(key));
  return (readU32(bytes, 0) % 2 ** 21) * 2 ** 32 + readU32(bytes, 4) || 1;
}

/** Version 1 placed few limits on Raft timing, so values are clamped to the current limits. */
function clampTiming(raft: unknown): unknown {
  const { tickMs, electionTicks, heartbeatTicks, ...others } = Object(raft) as Fields;
  const isTiming = [tickMs, electionTicks, heartbeatTicks].every(
    (value) => Number.isSafeInteger(value) && (value as number) > 0,
  );
  if (!isTiming || (heartbeatTicks as number) >= (electionTicks as number)) return raft;
  const tick = clamp(10, tickMs as number, 5_000);
  const fewest = Math.max(2, Math.ceil(100 / tick));
  const ticks = clamp(fewest, electionTicks as number, Math.floor(60_000 / tick));
  const heartbeat = Math.min(heartbeatTicks as number, ticks - 1);
  return { ...others, tickMs: tick, electionTicks: ticks, heartbeatTicks: heartbeat };
}

const clamp = (least: number, value: number, most: number): number =>
  Math.min(Math.max(value, least), most);
