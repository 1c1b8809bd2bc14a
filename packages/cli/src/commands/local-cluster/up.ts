/** `cairn up`: runs the local cluster, in the foreground until Ctrl-C or detached. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { localClusterDirectory } from '@cairn/client/internal';
import {
  bringUp,
  type ClusterDirectory,
  type ClusterFile,
  consoleAddress,
  type RunningCluster,
  runningCluster,
  runningNames,
  stopCluster,
} from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { clusterMismatch, untilInterrupted } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, defineCommand, printResult } from '../../framework/command.ts';
import { clusterOptions, natsDownloadOptions, setting } from '../../framework/options.ts';
import { paint, warningLine } from '../../terminal/terminal.ts';
import { editedDefinitionNotes } from './init.ts';

export const formatFact = (name: string, value: string): string =>
  `${paint('dim', name.padEnd(11))} ${value}`;

export function addressLines(clusterDir: ClusterDirectory, cluster: ClusterFile): string[] {
  const url = cluster.console === null ? null : consoleAddress(clusterDir, cluster.console);
  const orderers = cluster.orderers.map(({ name, http, operations }) =>
    formatFact(name, `${http}   metrics ${operations}/metrics`),
  );
  const lines = [formatFact('NATS', cluster.nats), ...orderers];
  return url === null ? lines : [formatFact('console', paint('bold', url)), ...lines];
}

export const problemNotes = (up: RunningCluster): string[] => [
  ...editedDefinitionNotes(up.channelsEdited),
  ...up.problems.map(warningLine),
  ...up.leaderless.map((channel) => warningLine(`${channel} has no leader; see "cairn status".`)),
];

const POLL_INTERVAL_MS = 1_000;

/** Waits for Ctrl-C or SIGTERM and then stops the cluster. Also returns after `cairn down`. */
export async function runUntilInterrupted(
  { releaseGuard }: RunningCluster,
  { clusterDir, terminal, signal }: CommandSession,
): Promise<void> {
  const gone = new AbortController();
  const pollTimer = setInterval(() => {
    if (runningNames(clusterDir).length === 0) gone.abort();
  }, POLL_INTERVAL_MS);
  await untilInterrupted(AbortSignal.any([signal, gone.signal]));
  clearInterval(pollTimer);
  terminal.note(gone.signal.aborted ? '\nThe cluster was stopped.' : '\nStopping.');
  // If `cairn down` has already stopped the cluster, any process that is running now was started by
  // another command and must keep running.
  if (!gone.signal.aborted) await stopCluster(clusterDir);
  await releaseGuard?.();
}

/**
 * Warns before a new cluster is created if a parent directory already has one. Until now, commands
 * run in the working directory have used the parent's cluster.
 */
function warnOfParentCluster({ clusterDir, terminal }: CommandSession): void {
  const above = resolve(localClusterDirectory({}));
  const isChosen = clusterDir.directory !== resolve('.cairn');
  if (isChosen || above === clusterDir.directory || existsSync(clusterDir.clusterFile)) return;
  const text = `Creating a new cluster with its own ledgers. To start the existing cluster in ${above} instead, run "cairn up" in its directory.`;
  terminal.note(warningLine(text));
}

export const upCommand = defineCommand({
  name: 'up',
  summary: 'Start NATS and the orderers on this machine, until Ctrl-C',
  examples: {
    'cairn up':
      'run the console on http://127.0.0.1:8080 and orderers on 8081 to 8085, until Ctrl-C',
    'cairn up --detach': 'return when ready; stop it with "cairn down"',
    'cairn up -d --nats-port 0 --http-port 0 --operations-port 0': 'use any free ports',
  },
  handlesInterrupt: true,
  schema: z.object({
    ...clusterOptions,
    ...natsDownloadOptions,
    detach: setting(
      z.boolean().default(false),
      'Run in the background and return when the cluster is ready; stop it with "cairn down"',
      { alias: 'd' },
    ),
  }),
  run: async (input, session) => {
    const { clusterDir, terminal, signal } = session;
    const running = await runningCluster(clusterDir);
    const ordererCount = running?.cluster.orderers.length;
    if (running !== null && (input.orderers ?? ordererCount) !== ordererCount) {
      throw clusterMismatch(
        `The cluster in ${clusterDir.directory} is running with ${ordererCount} orderers. Stop it with "cairn down", or choose another --dir.`,
      );
    }
    // Port 0 accepts any port, including the one in use.
    const ports = (['natsPort', 'httpPort', 'operationsPort'] as const).filter((key) => input[key]);
    if (running !== null && ports.some((key) => session.typed?.includes(key))) {
      terminal.note(
        warningLine('A running cluster keeps its ports. To change them, stop it first.'),
      );
    }
    if (running?.missing.length === 0) {
      terminal.note(
        `The cluster in ${clusterDir.directory} is already up. Stop it with "cairn down".`,
      );
      return { json: running.cluster, text: addressLines(clusterDir, running.cluster) };
    }
    warnOfParentCluster(session);
    const progress = (step: string): void => terminal.note(`  ${step}`);
    const up = await bringUp(clusterDir, input, { foreground: !input.detach, signal, progress });
    const leaders = [...up.leaders].map(([channel, leader]) =>
      formatFact(channel, `led by ${paint('bold', leader)}`),
    );
    const text = [...addressLines(clusterDir, up.cluster), ...leaders];
    printResult(terminal, { json: up.cluster, text }, input.json);
    for (const note of problemNotes(up)) terminal.note(note);
    if (up.releaseGuard === null) {
      return up.leaderless.length === 0 ? exitCodes.done : exitCodes.unavailable;
    }
    terminal.note('Ready. Ctrl-C stops everything.');
    await runUntilInterrupted(up, session);
    return exitCodes.done;
  },
});
