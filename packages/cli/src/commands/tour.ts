/** `cairn tour`, run by `npm start`: starts a cluster and demonstrates it. */

import { bringUp, runningCluster, stopCluster } from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { unlessInterrupted } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../framework/command.ts';
import { clusterOptions, natsDownloadOptions, toggle } from '../framework/options.ts';
import { paint } from '../terminal/terminal.ts';
import { heading, runTour } from '../tour/tour.ts';
import { problemNotes, runUntilInterrupted } from './up.ts';

export const tourCommand = defineCommand({
  name: 'tour',
  summary: 'Start a cluster and demonstrate it (npm start)',
  hidden: true,
  handlesInterrupt: true,
  examples: {
    'npm start': 'run the tour, then keep running until Ctrl-C',
    'npm start -- --exit': 'run the tour, then stop',
    'npm start -- --nats-port 0 --http-port 0 --operations-port 0': 'use any free ports',
  },
  schema: z.object({
    ...clusterOptions,
    ...natsDownloadOptions,
    exit: toggle('Stop everything at the end'),
  }),
  run: async (input, session) => {
    const { clusterDir, terminal, signal } = session;
    const running = await runningCluster(clusterDir);
    if (running?.missing.length === 0) {
      heading(session, `The cluster in ${clusterDir.directory} is already up and will stay up`);
      await runTour(session);
      return exitCodes.done;
    }
    heading(session, `Starting NATS and orderers in ${clusterDir.directory}`);
    const progress = (step: string): void => terminal.print(`  ${step}`);
    const up = await bringUp(clusterDir, input, { foreground: true, signal, progress });
    for (const note of problemNotes(up)) terminal.note(note);
    /** Stops the cluster, unless some of its processes were running before this command started. */
    const stopAll = async (): Promise<void> => {
      if (up.releaseGuard === null) return;
      await stopCluster(clusterDir);
      await up.releaseGuard();
    };
    try {
      await unlessInterrupted(signal, runTour(session));
    } catch (error) {
      await stopAll();
      throw error;
    }
    if (input.exit) {
      heading(session, 'Stopping everything; the data is kept');
      await stopAll();
    } else if (up.releaseGuard !== null) {
      terminal.print(`\n${paint('bold', 'Up and running. Ctrl-C stops everything.')}`);
      await runUntilInterrupted(up, session);
    }
    return exitCodes.done;
  },
});
