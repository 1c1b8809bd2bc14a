/**
 * `cairn archive`: copies a channel to static files that anyone can verify offline, and optionally
 * serves them. Runs until Ctrl-C.
 *
 * Transient errors, such as unreachable orderers or an unmounted disk, are reported once and then
 * retried.
 */
import { resolve } from 'node:path';
import { Archiver, type CopyResult, pinArchiveDirectory } from '@cairn/archiver';
import type { ChannelClient } from '@cairn/client';
import {
  type CommandError,
  describeFailure,
  formatCount,
  formatList,
  formatRange,
  interrupted,
  pause,
  unavailable,
  untilInterrupted,
  usageError,
  verificationFailed,
  WaitState,
} from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  connectionOptionNames,
  connectionOptions,
  hostsOption,
  option,
  optionalChannelOption,
  outputDirectory,
  stateOption,
  toggle,
} from '../../framework/options.ts';
import { readStateFile, withStateFileName } from '../../given-file.ts';
import { tick } from '../../terminal/present.ts';
import { withProgress } from '../../terminal/progress.ts';
import { terminalWaitLog } from '../../terminal/wait-log.ts';

const schema = z.object({
  channel: optionalChannelOption,
  to: option(
    outputDirectory,
    'Archive directory, shared by all channels; created if it does not exist',
    { valueName: 'DIR' },
  ),
  serve: option(
    z
      .string()
      .regex(/^(.*[^:]|\[.*\]):\d{1,5}$/, 'must be an address and a port, such as 0.0.0.0:8000')
      .refine((at) => Number(/\d+$/.exec(at)) < 65_536, 'has an invalid port: the maximum is 65535')
      .optional(),
    'Serve the directory over HTTP at ADDRESS:PORT; with -c, also archive that channel',
    { valueName: 'ADDRESS:PORT' },
  ),
  hosts: hostsOption,
  once: toggle(
    'Archive all certified blocks, including those that do not fill a file yet, then exit',
  ),
  check: toggle('Check all existing files first, and rewrite any that are missing or damaged'),
  state: stateOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** The interval between polls for new blocks. */
const POLL_INTERVAL_MS = 2_000;

/**
 * `requireSameDirectory` rejects if the directory has been replaced or unmounted since the start.
 */
async function archive(
  channel: ChannelClient,
  input: Input,
  session: Session,
  waits: WaitState,
  requireSameDirectory: () => Promise<void>,
): Promise<Result> {
  const { signal, terminal } = session;
  const { name } = channel;
  const begin = async (isChecking: boolean): Promise<Archiver> => {
    const { channelId } = await channel.info({ signal });
    const directory = resolve(input.to, channelId);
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
    const { blocks, directory, height, lost, unrepaired, repaired } = copied;
    const json = { channel: name, blocks, directory, ...(repaired.length > 0 && { repaired }) };
    const failure = repairFailure(copied);
    if (failure !== null) return { json: { ...json, lost, unrepaired }, failure };
    if (height === null) {
      const message = `Archived ${formatCount(blocks, 'block')}, but ${name} has no leader, so newer blocks may exist. Repeat this command once it has a leader.`;
      return { json, failure: unavailable('NO_LEADER', message) };
    }
    if (blocks < height) return { json, failure: uncertifiedError(blocks, height - 1) };
    const text = [`${tick} ${name}: ${formatCount(blocks, 'block')} in ${directory}`];
    if (repaired.length > 0)
      text.push(`  Repaired missing or damaged files: ${formatList(repaired, FILES_SHOWN_MAX)}`);
    return { json, text };
  }
  let archiver: Archiver | null = null;
  let isChecked = !input.check;
  return await retryTransient(signal, waits, async () => {
    const before = archiver;
    // After a failure, a new archiver rescans the files, since a write may have been interrupted.
    archiver = null;
    await requireSameDirectory();
    const next = before ?? (await begin(!isChecked));
    const copied = await (before ? next.copy(false) : copyAll(next));
    const { blocks, directory } = copied;
    archiver = next;
    const failure = isChecked ? null : repairFailure(copied);
    if (failure !== null) terminal.note(`cairn: ${failure.message}`);
    isChecked = true;
    if (before === null) {
      const sentence = `${name}: ${formatCount(blocks, 'block')} in ${directory}; archiving new blocks, 256 at a time, until Ctrl-C.`;
      const event = { event: 'archiving', channel: name, blocks, directory };
      terminal.print(input.json ? JSON.stringify(event) : sentence);
    }
    return null;
  });
}

/** Repeats `work` until it returns a result or is interrupted. */
async function retryTransient(
  signal: AbortSignal,
  waits: WaitState,
  work: () => Promise<Result | null>,
): Promise<Result> {
  let failure: Error | null = null;
  while (!signal.aborted) {
    try {
      const result = await work();
      if (result !== null) return result;
      failure = null;
    } catch (error) {
      if (signal.aborted) break;
      if (!isTransient(error)) throw error;
      failure = error as Error;
    }
    waits.report('archive', failure);
    await pause(POLL_INTERVAL_MS, signal);
  }
  if (failure !== null) throw interrupted();
  return {};
}

const FILES_SHOWN_MAX = 20;

function repairFailure({ lost, unrepaired }: CopyResult): CommandError | null {
  const retry =
    unrepaired.length === 0
      ? null
      : `Cannot repair ${formatList(unrepaired, FILES_SHOWN_MAX)} now: an orderer or archive that may have the blocks cannot be read. Run "cairn doctor", and then repeat this command.`;
  if (lost.length === 0) return retry === null ? null : unavailable('INCOMPLETE', retry);
  const sentence = `Cannot repair ${formatList(lost, FILES_SHOWN_MAX)}: no orderer or other archive has all of the blocks. Restore the listed files from a backup of the archive.`;
  return verificationFailed(`${sentence} ${retry ?? 'All other files are intact.'}`);
}

function uncertifiedError(first: number, last: number): CommandError {
  const message = `A majority of the voters has not signed ${formatRange('block', first, last)} yet. All earlier blocks are archived. Run "cairn status" to see which voters have not signed.`;
  return unavailable('INCOMPLETE', message);
}

/** Returns true for unavailable orderers, missing certified blocks and file system errors. */
function isTransient(error: unknown): boolean {
  if (error instanceof CairnError) return error.retryable || error.code === 'BLOCK_NOT_FOUND';
  const { code, syscall } = error as NodeJS.ErrnoException;
  return code === 'FILE_UNWRITABLE' || syscall !== undefined;
}

export const archiveCommand = defineCommand({
  name: 'archive',
  summary: 'Archive a channel as static files for any web server',
  examples: {
    'cairn archive -c mychannel --to /archive': 'keep archiving new blocks until Ctrl-C',
    'cairn archive -c mychannel --to /archive --once':
      'archive all blocks so far and exit, for example from cron',
    'cairn archive -c mychannel --to /archive --once --check': 'repair missing and damaged files',
    'cairn archive --to /archive --serve 0.0.0.0:8000':
      'serve the archive without a separate web server',
    'cairn verify --archive /archive --genesis mychannel.genesis': 'verify the archive offline',
  },
  handlesInterrupt: true,
  schema,
  modes: {
    '--channel --serve': ['hosts', 'check', 'state', ...connectionOptionNames],
    '--channel': ['once', 'check', 'state', ...connectionOptionNames],
    '--serve': ['hosts'],
  },
  run: async (input, session) => {
    const { channel, serve, hosts = [] } = input;
    const { terminal, signal } = session;
    if (channel === undefined && serve === undefined) {
      throw usageError(
        'Specify a channel to archive with -c, or use --serve to only serve the archive.',
      );
    }
    const root = resolve(input.to);
    const state = readStateFile(input.state);
    const pinned = channel === undefined ? null : await pinArchiveDirectory(root);
    if (pinned?.isNew) {
      const advice = 'If you expected an existing archive, check that its file system is mounted.';
      terminal.note(`${root} is a new archive. ${advice}`);
    }
    if (pinned?.isIdReplaced) {
      const advice = 'If other files were lost too, "cairn archive --check" repairs them.';
      const path = resolve(root, 'place');
      terminal.note(`! ${path} was missing or empty, so the archive has a new id. ${advice}`);
    }
    // Imported lazily, because copying blocks does not need an HTTP server.
    const files = serve === undefined ? null : await import('@cairn/archiver/files');
    const server = await files?.serveArchive(root, serve!, hosts);
    if (server) terminal.note(`Serving ${root} on port ${server.port}.`);
    const waits = new WaitState(terminalWaitLog(terminal));
    try {
      if (channel === undefined || pinned === null) {
        await untilInterrupted(signal);
        return {};
      }
      const copy = (): Promise<Result> =>
        withConnection(input, session, ({ client, bus }) => {
          const reader = client.channel(channel, { ...(state && { state }) });
          if (!input.once) {
            waits.watchConnection(bus);
            // With its own channel client, a mismatch cannot move `reader` to another ledger.
            waits.watchLeader(client.channel(channel, { verify: false }));
          }
          const work = archive(reader, input, session, waits, pinned.requireSame);
          return work.finally(() => waits.close());
        });
      if (server === undefined) return await copy();
      return await retryTransient(signal, waits, copy).catch(async (error: unknown) => {
        waits.close();
        // Keep serving, because orderers need the existing files even if archiving has failed.
        const { message } = describeFailure(withStateFileName(error, input.state));
        terminal.note(
          `cairn: ${message} Archiving has stopped, but the files are still being served.`,
        );
        await untilInterrupted(signal);
        throw error;
      });
    } catch (error) {
      throw signal.aborted ? interrupted() : withStateFileName(error, input.state);
    } finally {
      waits.close();
      await server?.close();
    }
  },
});
