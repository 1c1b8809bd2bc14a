/** `cairn logs`: prints the logs of the local cluster, or formats a log from standard input. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ClusterDirectory,
  natsServerName,
  requireClusterFile,
  requireOrderer,
} from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { linesOf } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, defineCommand } from '../../framework/command.ts';
import { describeRemote, isLocal } from '../../framework/deployment.ts';
import {
  dirOption,
  option,
  optionalOrdererArgument,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { LogFile } from '../../logs/log-file.ts';
import { mergeLogs, prettyLine } from '../../logs/log-line.ts';
import { warningLine } from '../../terminal/terminal.ts';

const schema = z.object({
  orderer: optionalOrdererArgument(
    'Orderer name, nats-server, or - for standard input; default: all orderers',
  ),
  follow: toggle('Print new lines until Ctrl-C', { alias: 'f' }),
  pretty: option(
    z.boolean().optional(),
    'Print readable lines instead of JSON; the default on a terminal',
  ),
  lines: option(wholeNumber(0, 1_000_000).default(100), 'Number of recent lines to print', {
    alias: 'n',
  }),
  dir: dirOption,
});

type Input = z.output<typeof schema>;

const POLL_INTERVAL_MS = 250;

function pathsOf({ orderer }: Input, clusterDir: ClusterDirectory): string[] {
  if (orderer === natsServerName) return [clusterDir.log(natsServerName)];
  if (orderer !== undefined) return [requireOrderer(clusterDir, orderer).log];
  return requireClusterFile(clusterDir).orderers.map(({ log }) => log);
}

/** Yields the lines to print. With --follow, it never ends. */
async function* readLines(input: Input, { clusterDir, signal, terminal }: CommandSession) {
  if (input.orderer === '-') {
    for await (const { bytes } of linesOf(process.stdin)) if (bytes.length > 0) yield `${bytes}`;
    return;
  }
  const logs = pathsOf(input, clusterDir).map((path) => new LogFile(path));
  const old = mergeLogs(logs.map((log) => log.last(input.lines)));
  if (old.length === 0 && !isLocal(input, terminal))
    terminal.note(warningLine(describeRemote(clusterDir)));
  if (input.lines > 0) yield* old.slice(-input.lines);
  if (!input.follow) return;
  terminal.endWithReader(exitCodes.done);
  for (;;) {
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
    yield* mergeLogs(logs.map((log) => log.next()));
  }
}

export const logsCommand = defineCommand({
  name: 'logs',
  summary: 'Print the logs of the local cluster',
  examples: {
    'cairn logs': 'print the latest lines of all orderers, merged by time',
    'cairn logs orderer1 --follow': 'follow one orderer until Ctrl-C',
    'kubectl logs orderer-1 | cairn logs - --pretty': 'format logs from another source',
  },
  schema,
  modes: {
    '-': [],
    '': ['orderer', 'follow', 'lines'],
  },
  run: async (input, session) => {
    const { terminal, signal } = session;
    const isPretty = input.pretty ?? terminal.liveOutput;
    for await (const line of readLines(input, session)) {
      terminal.print(isPretty ? prettyLine(line) : line);
      await terminal.drain(signal);
    }
    return {};
  },
});
