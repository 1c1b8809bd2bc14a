/**
 * Reads the input files of `cairn verify`. They are easy to mix up, so each file's kind is detected
 * from its content, even if it is damaged.
 */

import { existsSync } from 'node:fs';
import { relative, sep } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { clusterDirectoryAt, hashSchema } from '@cairn/cluster';
import { channelIdOf, decodeGenesis, LedgerError, parsePolicy, toHex } from '@cairn/ledger';
import { decodeText, nodeCrypto } from '@cairn/platform';
import {
  everyNameSchema,
  genesisIn,
  parseJsonFile,
  readFileOrFail,
  readTextOrFail,
  usageError,
  verificationFailed,
} from '@cairn/toolkit';
import type { Receipt } from '@cairn/transport';
import { z } from 'zod';
import { wholeNumber } from './framework/options.ts';

const kinds = {
  genesis: 'a genesis block',
  proof: 'a transaction proof',
  evidence: 'evidence',
  receipt: 'a receipt',
  state: 'a trusted state',
  policy: 'a witness policy',
} as const;

type FileKind = keyof typeof kinds;

/** Every block starts with this byte, and no text file does. */
const FIRST_BYTE_OF_BLOCKS = 0x01;

function kindOf(content: Uint8Array): FileKind | null {
  const genesis = decodeGenesis(nodeCrypto, genesisIn(content));
  if (content[0] === FIRST_BYTE_OF_BLOCKS || !(genesis instanceof LedgerError)) return 'genesis';
  // Drop zero bytes to read UTF-16 as ASCII. The patterns below skip any byte order mark.
  const text = Buffer.from(content.filter((byte) => byte !== 0)).toString('latin1');
  if (/^[^a-z]*c2sp\.org\/tlog-proof@/.test(text)) return 'proof';
  if (/^[^a-z]*cairn\/evidence@/.test(text)) return 'evidence';
  if (/^[^a-z]*\{.*"configBlock"/s.test(text)) return 'state';
  if (/^[ \t]*quorum[ \t]/m.test(text)) return 'policy';
  return /^[^a-z]*\{.*"blockHash"/s.test(text) ? 'receipt' : null;
}

/** Throws if the file is of a different kind than the `wanted` option expects. */
export function requireKind(path: string, wanted: FileKind): void {
  const given = kindOf(readFileOrFail(path));
  if (given === null || given === wanted) return;
  throw usageError(
    `--${wanted} expects ${kinds[wanted]}, but ${path} is ${kinds[given]}. Pass it as --${given}.`,
  );
}

export function readGenesis(path: string) {
  requireKind(path, 'genesis');
  const content = readFileOrFail(path);
  const bytes = genesisIn(content);
  const genesis = decodeGenesis(nodeCrypto, bytes);
  if (genesis instanceof LedgerError) {
    const problem = `${path} is not a valid genesis block`;
    const mistake = detectSaveMistake(content);
    if (mistake !== null) throw usageError(`${problem}: ${mistake}.`);
    throw verificationFailed(`${problem}: ${genesis.message}. Get the file again.`);
  }
  const { block, config } = genesis;
  return { bytes, channel: config.channel, channelId: toHex(channelIdOf(block)) };
}

/** The UTF-8 and UTF-16 byte order marks. No block starts with one. */
const BYTE_ORDER_MARKS = /^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)/;

/** Detects common mistakes in saving a block to a file. */
function detectSaveMistake(content: Uint8Array): string | null {
  const beginning = Buffer.from(content.subarray(0, 64)).toString('latin1');
  if (/^[\s\0]*\{/.test(beginning.replace(BYTE_ORDER_MARKS, ''))) {
    return 'it is JSON, not the raw block. Request the block with "Accept: application/octet-stream"';
  }
  if (!BYTE_ORDER_MARKS.test(beginning)) return null;
  return 'it was saved as text, which changed its bytes. Have the tool that downloads it write the file directly';
}

/** Reads the `--state` file, as written by `cairn channel info --state`. */
export function readStateFile(path: string | undefined): string | undefined {
  if (path === undefined) return undefined;
  requireKind(path, 'state');
  const text = readTextOrFail(path);
  if (text.trim() !== '') return text;
  throw usageError(
    `${path} is empty. Get the state again from an administrator: \`cairn channel info -c CHANNEL --state\`.`,
  );
}

/** Reads the `--policy` file, a C2SP `tlog-policy`. */
export function readPolicy(path: string) {
  requireKind(path, 'policy');
  const text = readTextOrFail(path);
  const policy = parsePolicy(nodeCrypto, text);
  if (policy instanceof LedgerError) throw policyFileError(path, policy);
  return { text, policy };
}

export const policyFileError = (path: string, { detail }: LedgerError) =>
  usageError(`${path} is not a valid policy: ${detail}.`);

/** The options that name the files from which verification starts. */
export interface TrustInput {
  readonly genesis?: string | undefined;
  readonly state?: string | undefined;
}

/** Reads the trusted files. `reason` tells the user why --genesis is required. */
export function readTrust({ genesis, state }: TrustInput, reason: string) {
  if (genesis !== undefined) return { genesis: readGenesis(genesis), state: readStateFile(state) };
  throw usageError(`--genesis is missing. ${reason}`);
}

const receiptSchema = z.looseObject({
  status: z.literal(
    200,
    'is not 200, so this is not a receipt: the transaction was rejected or its outcome is unknown',
  ),
  channel: everyNameSchema,
  channelId: hashSchema,
  id: z.string().min(1),
  block: wholeNumber(0),
  index: wholeNumber(0),
  blockHash: hashSchema,
  timestampMs: wholeNumber(0).exactOptional(),
  duplicate: z.boolean().default(false),
  proof: z.string().exactOptional(),
});

/** Reads a text file, or standard input for `-`. `source` names the input in messages. */
export async function readTextInput(path: string) {
  if (path !== '-') return { source: path, text: readTextOrFail(path) };
  const source = 'Standard input';
  return { source, text: decodeText(await buffer(process.stdin), source) };
}

/** Reads the output of `cairn submit --json` from a file, or from standard input for `-`. */
export async function readReceipt(path: string): Promise<Receipt> {
  if (path !== '-') requireKind(path, 'receipt');
  const { source, text } = await readTextInput(path);
  return parseJsonFile(source, text, receiptSchema, (fault) =>
    usageError(`${fault} A receipt is the output of "cairn submit --json".`),
  );
}

/** The client library wraps the ledger's error, but the archiver throws it directly. */
export const stateErrorIn = (error: unknown): LedgerError | undefined =>
  [error, Object(error).cause].find(
    (each) => each instanceof LedgerError && each.code === 'BAD_STATE',
  );

/** Adds the file name to an error that was caused by the trusted state. */
export function withStateFileName(error: unknown, path: string | undefined): unknown {
  const detail = stateErrorIn(error)?.detail;
  if (path === undefined || detail === undefined) return error;
  return verificationFailed(`${path} ${detail}.`);
}

/**
 * Locates a channel's genesis file. A local cluster already has one, and `command` is null.
 * Otherwise, `command` fetches it from the orderers.
 */
export function genesisSourceOf(directory: string, channel: string) {
  const kept = clusterDirectoryAt(directory).genesis(channel);
  if (existsSync(kept)) {
    const near = relative('', kept);
    return { file: near.startsWith(`..${sep}`) ? kept : near, command: null };
  }
  const file = `${channel}.genesis`;
  return { file, command: `cairn fetch 0 -c ${channel} --out ${file}` };
}

/** Reads the --genesis file, if given. Throws if it belongs to a different channel. */
export function readMatchingGenesis(path: string | undefined, channel: string, channelId: string) {
  if (path === undefined) return undefined;
  const genesis = readGenesis(path);
  if (genesis.channelId === channelId) return genesis;
  throw verificationFailed(
    `${path} is block 0 of ${genesis.channel} with channel id ${genesis.channelId}, but ${channel} has the channel id ${channelId}.`,
  );
}
