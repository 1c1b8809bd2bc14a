/**
 * The list in which an organization names its writers. Its administrator signs it, and it travels in
 * the organization's public file. The lines are YAML comments, because release 0.14 rejects a file
 * with an unknown field, and so that a verifier needs no YAML parser.
 *
 * Anyone can sign a list under any name. Endorsements tie a list to a ledger, whose configuration
 * records the names and keys of the organization's orderers:
 *
 *   configuration -> orderer -> earlier administrators -> administrator -> list
 */
import type { ChannelConfig } from '../config/config.ts';
import { type Crypto, checkPublicKey, type Signer } from '../crypto.ts';
import { fromHex, toHex, utf8 } from '../encoding/bytes.ts';
import { decodeKey, encodeKey } from '../encoding/nkey.ts';
import { attempt, errorsOf, LedgerError } from '../errors.ts';
import { NAME_PATTERN } from '../names.ts';

/** A name has no hyphen, so that no organization's prefix starts with the prefix of another. */
export const ORGANIZATION_NAME_PATTERN = /^[a-z][a-z0-9]{0,31}$/;

export type ListedWriter = { readonly name: string; readonly key: string } & (
  | {
      /** The seed of an `external` writer is not in the organization's cluster directory. */
      readonly kind: 'user' | 'external';
    }
  | { readonly kind: 'retired'; readonly retiredAtMs: number }
);

/** The statement of `signer` that `administrator` speaks for the organization. */
export interface Endorsement {
  readonly signer: string;
  readonly administrator: string;
  readonly signature: string;
}

export interface WriterListContent {
  readonly organization: string;
  readonly administrator: string;
  readonly exportedAtMs: number;
  readonly writers: readonly ListedWriter[];
  readonly endorsements: readonly Endorsement[];
}

export interface WriterList extends WriterListContent {
  readonly signature: string;
}

/** The name and the organization behind an author's key. */
export interface Writer {
  /** The name that the organization gave the key, such as `acme-shop`. */
  readonly name: string;
  readonly organization: string;
  /** The writer's public key (`U...`). */
  readonly key: string;
  /** The time of the first export that listed the key as retired, or null if it is in use. */
  readonly retiredAtMs: number | null;
  /** The fingerprint of the file that names the writer, as `cairn organization list` shows it. */
  readonly fingerprint: string;
}

const VERSION = 'cairn-writers-v1';
const MARKER = '#:';
const TEXT_LENGTH_MAX = 8 * 1024 * 1024;
/** Each endorsement may cost a signature check. */
const ENDORSEMENTS_MAX = 1_000;

const invalidList = errorsOf('BAD_WRITER_LIST');
const timeText = (timeMs: number): string => new Date(timeMs).toISOString();

function linesOf(content: WriterListContent): string[] {
  const { organization, administrator, exportedAtMs, writers, endorsements } = content;
  return [
    [VERSION, organization, administrator, timeText(exportedAtMs)],
    ...writers.map((writer) => [
      writer.kind,
      writer.name,
      writer.key,
      ...(writer.kind === 'retired' ? [timeText(writer.retiredAtMs)] : []),
    ]),
    ...endorsements.map((each) => ['endorsement', each.signer, each.administrator, each.signature]),
  ].map((words) => words.join(' '));
}

const signedBytes = (lines: readonly string[]): Uint8Array =>
  utf8(`${VERSION}\0${lines.join('\n')}`);

const endorsedBytes = (organization: string, administrator: string): Uint8Array =>
  utf8(`cairn-endorsement-v1\0${organization} ${administrator}`);

export const signWriterList = (content: WriterListContent, signer: Signer): WriterList => ({
  ...content,
  signature: toHex(signer.sign(signedBytes(linesOf(content)))),
});

export const endorseAdministrator = (
  organization: string,
  administrator: string,
  signer: Signer,
): Endorsement => ({
  signer: encodeKey(signer.publicKey),
  administrator,
  signature: toHex(signer.sign(endorsedBytes(organization, administrator))),
});

export const formatWriterList = (list: WriterList): string =>
  [...linesOf(list), `signature ${list.signature}`].map((line) => `${MARKER} ${line}\n`).join('');

/** Verifies the list in the text of an organization's file. Returns null if the file has none. */
export function parseWriterList(crypto: Crypto, text: string): WriterList | null | LedgerError {
  if (text.length > TEXT_LENGTH_MAX) return invalidList('it is too large');
  // Mail programs and editors change line endings and spaces, so only the words are signed.
  const lines = text
    .split(/[\r\n]+/)
    .map((line) => line.trim())
    .filter((line) => line.startsWith(MARKER))
    .map((line) => line.slice(MARKER.length).trim().split(/\s+/));
  if (lines.length === 0) return null;
  const [version, organization = '', administrator = '', exportedAt] = lines[0]!;
  if (version !== VERSION && /^cairn-writers-v\d+$/.test(version!)) {
    return invalidList('its list of writers needs a later release of Cairn');
  }
  const [label, signature = '', ...extra] = lines.pop()!;
  const message = signedBytes(lines.map((words) => words.join(' ')));
  const isIntact = version === VERSION && label === 'signature' && extra.length === 0;
  if (!isIntact || !isSigned(crypto, administrator, message, signature)) {
    return invalidList('the signature of its list of writers does not match');
  }
  return attempt(() => {
    if (!ORGANIZATION_NAME_PATTERN.test(organization)) {
      throw invalidList('its list of writers has an invalid organization name');
    }
    const exportedAtMs = timeIn(exportedAt);
    const entries = entriesIn(lines.slice(1), organization);
    return { organization, administrator, exportedAtMs, ...entries, signature };
  });
}

function entriesIn(lines: readonly (readonly string[])[], organization: string) {
  const writers: ListedWriter[] = [];
  const endorsements: Endorsement[] = [];
  for (const [kind, first = '', second = '', third, ...extra] of lines) {
    const isShort = third === undefined;
    const writerIn = () => ({ name: writerNameIn(first, organization), key: keyIn(second) });
    if (isShort && (kind === 'user' || kind === 'external')) writers.push({ kind, ...writerIn() });
    else if (!isShort && extra.length === 0 && kind === 'retired') {
      writers.push({ kind, ...writerIn(), retiredAtMs: timeIn(third) });
    } else if (!isShort && extra.length === 0 && kind === 'endorsement') {
      endorsements.push({ signer: keyIn(first), administrator: keyIn(second), signature: third });
    } else throw invalidList('its list of writers has an invalid line');
  }
  if (endorsements.length > ENDORSEMENTS_MAX) throw invalidList('it has too many endorsements');
  const currentNames = writers.filter(({ kind }) => kind !== 'retired').map(({ name }) => name);
  const unique = [...currentNames, ...writers.map(({ key }) => key)];
  if (new Set(unique).size < unique.length) throw invalidList('it lists a writer or a key twice');
  return { writers, endorsements };
}

function writerNameIn(name: string, organization: string): string {
  if (NAME_PATTERN.test(name) && name.startsWith(`${organization}-`)) return name;
  throw invalidList(`it lists a writer whose name is not of the form "${organization}-NAME"`);
}

function keyIn(text: string): string {
  if (!(decodeKey(text) instanceof LedgerError)) return text;
  throw invalidList('its list of writers has an invalid key');
}

function timeIn(text = ''): number {
  const timeMs = Date.parse(text);
  if (!Number.isNaN(timeMs) && timeText(timeMs) === text) return timeMs;
  throw invalidList('its list of writers has an invalid time');
}

function isSigned(crypto: Crypto, key: string, message: Uint8Array, signature: string): boolean {
  const publicKey = decodeKey(key);
  if (publicKey instanceof LedgerError || checkPublicKey(publicKey) !== null) return false;
  if (!/^[0-9a-f]{128}$/.test(signature)) return false;
  return crypto.createVerifier(publicKey).verify(message, fromHex(signature));
}

/** Identifies an organization in 128 bits that are easy to read aloud. Updates do not change it. */
export const organizationFingerprint = (crypto: Crypto, name: string, administrator: string) =>
  toHex(crypto.sha256(utf8(`${name} ${administrator}`)))
    .slice(0, 32)
    .replace(/.{4}(?!$)/g, '$& ');

/** Maps each key to its writer. Fails if two lists name the same organization or claim one key. */
export function writersByKey(
  crypto: Crypto,
  lists: readonly WriterList[],
): ReadonlyMap<string, Writer> | LedgerError {
  const writers = new Map<string, Writer>();
  for (const [at, { organization, administrator, writers: listed }] of lists.entries()) {
    if (lists.findIndex((list) => list.organization === organization) < at) {
      return invalidList(`two files belong to ${organization}. Use only its latest file`);
    }
    const fingerprint = organizationFingerprint(crypto, organization, administrator);
    for (const writer of listed) {
      const { name, key } = writer;
      const rival = writers.get(key)?.organization;
      if (rival !== undefined) return invalidList(`${rival} and ${organization} both claim ${key}`);
      const retiredAtMs = writer.kind === 'retired' ? writer.retiredAtMs : null;
      writers.set(key, { name, organization, key, retiredAtMs, fingerprint });
    }
  }
  return writers;
}

/** Returns an orderer of `config` whose endorsements lead to the list's administrator, or null. */
export function findEndorser(
  crypto: Crypto,
  { organization, administrator, endorsements }: WriterList,
  { members }: Pick<ChannelConfig, 'members'>,
): string | null {
  const own = members.filter(({ name }) => name.startsWith(`${organization}-`));
  // A set's iterator also visits the keys that the loop adds.
  const endorsed = new Set([administrator]);
  for (const key of endorsed) {
    for (const { signer, administrator: subject, signature } of endorsements) {
      if (subject !== key || endorsed.has(signer)) continue;
      if (!isSigned(crypto, signer, endorsedBytes(organization, key), signature)) continue;
      const orderer = own.find((member) => member.key === signer);
      if (orderer !== undefined) return orderer.name;
      endorsed.add(signer);
    }
  }
  return null;
}
