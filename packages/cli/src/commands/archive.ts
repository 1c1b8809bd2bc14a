/**
 * `cairn archive`: copies a channel to static files, which anyone can verify offline, and serves them. Runs until Ctrl-C.
 *
 * What passes by itself, such as orderers that do not answer or a disk that is away, does not end it: it says so once, and
 * goes on.
 */
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Archiver, type CopyResult, pinArchiveDirectory, serveArchive } from '@cairn/archiver';
import type { ChannelClient } from '@cairn/client';
import { hostNamesSchema } from '@cairn/gateway/settings';
import {
  CommandError,
  describeFailure,
  formatCount,
  formatRange,
  interrupted,
  unavailable,
  untilInterrupted,
  usageError,
  verificationFailed,
} from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../command.ts';
import { withConnection } from '../connection.ts';
import {
  connectionOptions,
  list,
  option,
  optionalChannelOption,
  setting,
  stateOption,
  toggle,
} from '../options.ts';
import { tick } from '../present.ts';
import { withProgress } from '../progress.ts';
import { namingState, stateIn } from '../verify/given-file.ts';

const schema = z.object({
  channel: optionalChannelOption,
  to: option(
    z
      .string()
      .min(1)
      .regex(/^(?![a-z][a-z\d+.-]*:\/\/)/i, 'must be a directory; mount a bucket to write there'),
    'Directory of the archive, for all channels; made if it is missing',
  ),
  serve: option(
    z
      .string()
      .regex(/^(.*[^:]|\[.*\]):\d{1,5}$/, 'must be an address and a port, such as 0.0.0.0:8000')
      .refine((at) => Number(/\d+$/.exec(at)) < 65_536, 'has no such port: 65535 is the highest')
      .optional(),
    'Serve the directory over HTTP at ADDRESS:PORT; with -c also copy the channel',
  ),
  hosts: setting(
    list.pipe(hostNamesSchema).optional(),
    'Host names to answer to, with commas between, besides localhost',
  ),
  once: toggle('Copy all certified blocks, also those that fill no file yet, and end'),
  check: toggle('Read all files first, and write lost and damaged ones again'),
  state: stateOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** Between two looks for new blocks. */
const LOOK_MS = 2_000;

/** `requirePlace` rejects once the directory is no longer the one with which the command began. */
async function archive(
  channel: ChannelClient,
  input: Input,
  session: Session,
  requirePlace: () => Promise<void>,
): Promise<Result> {
  const { signal, terminal } = session;
  const { name } = channel;
  const root = resolve(input.to);
  const begin = async (isChecking: boolean): Promise<Archiver> => {
    const { channelId } = await channel.info({ signal });
    const directory = join(root, channelId);
    const light = await channel.light();
    const { timeoutMs } = input;
    return new Archiver({ channel, channelId, light, directory, isChecking, timeoutMs, signal });
  };
  const copyAll = (archiver: Archiver): Promise<CopyResult> =>
    withProgress(terminal, `archiving ${name}`, 0, (progress) =>
      archiver.copy(input.once, progress),
    );
  if (input.once) {
    const copied = await copyAll(await begin(input.check));
    const { blocks, directory, height, lost, repaired } = copied;
    const json = { channel: name, blocks, directory, ...(repaired.length > 0 && { repaired }) };
    if (lost.length > 0) return { json: { ...json, lost }, failure: lostFiles(lost) };
    if (blocks < height) return { json, failure: unsigned(blocks, height - 1) };
    const text = [`${tick} ${name}: ${formatCount(blocks, 'block')} in ${directory}`];
    if (repaired.length > 0) text.push(`  Lost or damaged, and whole again: ${shownOf(repaired)}`);
    return { json, text };
  }
  let archiver: Archiver | null = null;
  let isChecked = !input.check;
  return await patiently(session, async () => {
    const before = archiver;
    // After a failure, the next one reads the files again: an interrupted write may have left some.
    archiver = null;
    await requirePlace();
    const next = before ?? (await begin(!isChecked));
    const { blocks, directory, lost } = await (before ? next.copy(false) : copyAll(next));
    archiver = next;
    if (!isChecked && lost.length > 0) terminal.note(`cairn: ${lostFiles(lost).message}`);
    isChecked = true;
    if (before === null) {
      const sentence = `${name}: ${formatCount(blocks, 'block')} in ${directory}; new ones follow, 256 at a time, until Ctrl-C.`;
      const event = { event: 'archiving', channel: name, blocks, directory };
      terminal.print(input.json ? JSON.stringify(event) : sentence);
    }
    return null;
  });
}

/** Repeats the work until it has a result, or until Ctrl-C. What fails and passes by itself is said once. */
async function patiently(
  { signal, terminal }: Session,
  work: () => Promise<Result | null>,
): Promise<Result> {
  let said: string | null = null;
  while (!signal.aborted) {
    try {
      const result = await work();
      if (result !== null) return result;
      said = null;
    } catch (error) {
      if (signal.aborted) break;
      if (!passes(error)) throw error;
      const { code, message } = describeFailure(error);
      if (said !== code) terminal.note(`cairn: ${message} The archiver tries again.`);
      said = code;
    }
    await delay(LOOK_MS, undefined, { signal }).catch(() => {});
  }
  if (said !== null) throw interrupted();
  return {};
}

const FILES_SHOWN_MAX = 20;

function shownOf(files: readonly string[]): string {
  const more = files.length - FILES_SHOWN_MAX;
  return files.slice(0, FILES_SHOWN_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

function lostFiles(files: readonly string[]): CommandError {
  const sentence = `Neither an orderer nor another archive has all blocks of ${shownOf(files)}. All other files are whole.`;
  return verificationFailed(`${sentence} Copy these from a backup of the archive.`);
}

function unsigned(first: number, last: number): CommandError {
  const sentence = `No majority of the voters has signed ${formatRange('block', first, last)} yet. Older ones are in the archive.`;
  return unavailable('INCOMPLETE', `${sentence} "cairn status" names who has not signed.`);
}

/** Orderers that do not answer or lack certified blocks, and errors of the system that has the directory. */
function passes(error: unknown): boolean {
  if (error instanceof CairnError) return error.retryable || error.code === 'BLOCK_NOT_FOUND';
  if (error instanceof CommandError) return error.code === 'FILE_UNWRITABLE';
  return (error as NodeJS.ErrnoException).syscall !== undefined;
}

export const archiveCommand = defineCommand({
  name: 'archive',
  summary: 'Copy a channel to files that any web server can serve',
  examples: [
    ['cairn archive -c mychannel --to /archive', 'goes on with new blocks until Ctrl-C'],
    ['cairn archive -c mychannel --to /archive --once', 'all blocks so far, as for cron'],
    [
      'cairn archive -c mychannel --to /archive --once --check',
      'write lost and damaged files again',
    ],
    [
      'cairn archive --to /archive --serve 0.0.0.0:8000',
      'serve all that lies there, where no other web server does',
    ],
    [
      'cairn verify --archive /archive --genesis mychannel.genesis',
      'anyone verifies the copy, without a connection',
    ],
  ],
  handlesInterrupt: true,
  schema,
  run: async (input, session) => {
    const { channel, to, serve, hosts = [] } = input;
    if (channel === undefined && serve === undefined) {
      throw usageError(
        '-c is missing: the channel to copy. Without it, --serve serves the archive.',
      );
    }
    if (input.once && serve !== undefined) {
      throw usageError('--once ends when all is copied, and --serve goes on until Ctrl-C.');
    }
    const state = stateIn(input.state);
    const place = channel === undefined ? null : await pinArchiveDirectory(resolve(to));
    if (place?.isNew) {
      const advice = 'If there was one before, see whether its file system is mounted.';
      session.terminal.note(`${resolve(to)} is a new archive. ${advice}`);
    }
    const server = serve === undefined ? null : await serveArchive(resolve(to), serve, hosts);
    if (server !== null) session.terminal.note(`${resolve(to)} is served on port ${server.port}.`);
    try {
      if (channel === undefined || place === null) {
        await untilInterrupted(session.signal);
        return {};
      }
      const copy = (): Promise<Result> =>
        withConnection(input, session, ({ client }) =>
          archive(
            client.channel(channel, { ...(state && { state }) }),
            input,
            session,
            place.requireSame,
          ),
        );
      if (server === null) return await copy();
      return await patiently(session, copy).catch(async (error: unknown) => {
        // Orderers need the files whether they can be continued or not.
        const { message } = describeFailure(namingState(error, input.state));
        session.terminal.note(`cairn: ${message} Nothing more is copied; the files are served.`);
        await untilInterrupted(session.signal);
        throw error;
      });
    } catch (error) {
      throw session.signal.aborted ? interrupted() : namingState(error, input.state);
    } finally {
      await server?.close();
    }
  },
});
