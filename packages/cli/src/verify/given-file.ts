/**
 * The files of `cairn verify` are easily mixed up. Their content tells which one was given, even where
 * it is damaged.
 */

import { existsSync } from 'node:fs';
import { relative, sep } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { GivenGenesis } from '@cairn/archiver';
import { clusterDirectoryAt } from '@cairn/cluster';
import { channelIdOf, decodeGenesis, LedgerError, toHex } from '@cairn/ledger';
import { everyNameSchema } from '@cairn/orderer/settings';
import { decodeText, genesisIn, nodeCrypto } from '@cairn/platform';
import {
  parseJsonFile,
  readFileOrFail,
  readTextOrFail,
  usageError,
  verificationFailed,
} from '@cairn/toolkit';
import type { Receipt } from '@cairn/transport';
import { z } from 'zod';
import { wholeNumber } from '../options.ts';

const kinds = {
  genesis: 'block 0',
  proof: 'the proof of a transaction',
  evidence: 'evidence',
  receipt: 'a receipt',
  state: 'the state of a channel',
} as const;

type FileKind = keyof typeof kinds;

/** Blocks begin with this byte, and no text does. */
const FIRST_BYTE_OF_BLOCKS = 0x01;

function kindOf(content: Uint8Array): FileKind | null {
  const genesis = decodeGenesis(nodeCrypto, genesisIn(content));
  if (content[0] === FIRST_BYTE_OF_BLOCKS || !(genesis instanceof LedgerError)) return 'genesis';
  // UTF-16 has two bytes for a letter, and a mark before the first.
  const text = Buffer.from(content.filter((byte) => byte !== 0)).toString('latin1');
  if (/^[^a-z]*c2sp\.org\/tlog-proof@/.test(text)) return 'proof';
  if (/^[^a-z]*cairn\/evidence@/.test(text)) return 'evidence';
  if (/^[^a-z]*\{.*"configBlock"/s.test(text)) return 'state';
  return /^[^a-z]*\{.*"blockHash"/s.test(text) ? 'receipt' : null;
}

/** Throws if the file belongs to another option than `--wanted`. */
export function requireKind(path: string, wanted: FileKind): void {
  const given = kindOf(readFileOrFail(path));
  if (given === null || given === wanted) return;
  throw verificationFailed(
    `--${wanted} takes ${kinds[wanted]}, but ${path} is ${kinds[given]}: give it as --${given}.`,
  );
}

export function readGenesis(path: string): GivenGenesis {
  requireKind(path, 'genesis');
  const content = readFileOrFail(path);
  const bytes = genesisIn(content);
  const genesis = decodeGenesis(nodeCrypto, bytes);
  if (genesis instanceof LedgerError) {
    const mistake = mistakeIn(content) ?? `${genesis.message}. Get the file again`;
    throw verificationFailed(`${path} is not a valid block 0: ${mistake}.`);
  }
  const { block, config } = genesis;
  return { bytes, channel: config.channel, channelId: toHex(channelIdOf(block)) };
}

/** Byte order marks of UTF-8 and UTF-16, which no block begins with. */
const MARKS = /^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)/;

/** What went wrong when the file was saved. */
function mistakeIn(content: Uint8Array): string | null {
  const beginning = Buffer.from(content.subarray(0, 64)).toString('latin1');
  if (/^[\s\0]*\{/.test(beginning.replace(MARKS, ''))) {
    return 'it is JSON, which lacks the bytes of the block: request them with "Accept: application/octet-stream"';
  }
  if (!MARKS.test(beginning)) return null;
  return 'a program has saved it as text, which changes its bytes: let the program that fetches it write the file';
}

/** What `--state` names: the text that `cairn channel info --state` wrote. */
export function stateIn(path: string | undefined): string | undefined {
  if (path === undefined) return undefined;
  requireKind(path, 'state');
  const text = readTextOrFail(path);
  if (text.trim() !== '') return text;
  throw verificationFailed(
    `${path} is empty. Get the state again from an administrator: \`cairn channel info -c CHANNEL --state\`.`,
  );
}

const hash = z.string().regex(/^[0-9a-f]{64}$/, 'must be a hash in hex');

const receiptSchema = z.looseObject({
  status: z.literal(
    200,
    'is not 200, so this is no receipt, but the answer to a transaction that was refused or whose outcome is unknown',
  ),
  channel: everyNameSchema,
  channelId: hash,
  id: z.string().min(1),
  block: wholeNumber(0),
  index: wholeNumber(0),
  blockHash: hash,
  timestampMs: wholeNumber(0).exactOptional(),
  duplicate: z.boolean().default(false),
  proof: z.string().exactOptional(),
});

/** What `cairn submit --json` has printed, in a file or on standard input for `-`. */
export async function readReceipt(path: string): Promise<Receipt> {
  if (path !== '-') requireKind(path, 'receipt');
  const source = path === '-' ? 'Standard input' : path;
  const text =
    path === '-' ? decodeText(await buffer(process.stdin), source) : readTextOrFail(path);
  return parseJsonFile(source, text, receiptSchema, (fault) =>
    usageError(`${fault} A receipt is what "cairn submit --json" prints.`),
  );
}

export const isOfState = (error: unknown): error is Error =>
  error instanceof Error && error.cause instanceof LedgerError && error.cause.code === 'BAD_STATE';

/** The error with the name of the file, if the state is to blame. */
export function namingState(error: unknown, path: string | undefined): unknown {
  if (path === undefined || !isOfState(error)) return error;
  return verificationFailed(error.message.replace(/^.*the given state/i, path));
}

/**
 * A local cluster keeps block 0 of each channel; elsewhere the orderers have it. `command` writes the file;
 * null: it is there.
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
