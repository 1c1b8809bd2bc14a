/** `cairn down`: stops the processes of the local cluster and keeps its data. */

import { describeSharedOutages, isRunning, stopCluster, unrecordedProcesses } from '@cairn/cluster';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { commonOptions } from '../../framework/options.ts';
import { warningLine } from '../../terminal/terminal.ts';

export const downCommand = defineCommand({
  name: 'down',
  summary: 'Stop the local cluster, and keep its data',
  examples: {
    'cairn down': 'stop the cluster in ./.cairn',
    'cairn down --dir /tmp/three': 'stop the cluster in another directory',
    'cairn down --json': 'list the stopped processes as JSON',
  },
  isDestructive: true,
  schema: z.object(commonOptions),
  run: async (_, { clusterDir, terminal, effects }) => {
    terminal.note(`Stopping the cluster in ${clusterDir.directory}.`);
    for (const warning of await describeSharedOutages(clusterDir))
      terminal.note(warningLine(warning));
    const unrecorded = unrecordedProcesses(clusterDir);
    const launched = unrecorded.filter(({ isLaunched }) => isLaunched);
    effects?.begin();
    const stopped = await stopCluster(clusterDir, launched);
    const lines = stopped.map(({ name, kind }) => `${name} ${kind}`);
    const running = unrecorded
      .filter(({ isLaunched, identity }) => !isLaunched && isRunning(identity))
      .map(({ name, identity }) => ({ name, pid: identity.pid }));
    for (const { name, pid } of running) {
      lines.push(`${name} was started manually and is still running. Stop it with "kill ${pid}".`);
    }
    return { json: { stopped, running }, text: lines.length > 0 ? lines : 'Nothing was running.' };
  },
});
