/** `cairn down`: stops the processes of the local cluster and keeps its data. */

import { stopCluster } from '@cairn/cluster';
import { z } from 'zod';
import { defineCommand } from '../command.ts';
import { commonOptions } from '../options.ts';

export const downCommand = defineCommand({
  name: 'down',
  summary: 'Stop the local cluster, and keep its data',
  examples: [
    ['cairn down', 'stop the cluster in ./.cairn'],
    ['cairn down --dir /tmp/three', 'stop the cluster in another directory'],
    ['cairn down --json', 'list the stopped processes as JSON'],
  ],
  isDestructive: true,
  schema: z.object(commonOptions),
  run: async (_, { clusterDir, terminal }) => {
    terminal.note(`Stopping the cluster in ${clusterDir.directory}.`);
    const stopped = await stopCluster(clusterDir);
    const lines = stopped.map(({ name, kind }) => `${name} ${kind}`);
    return { json: { stopped }, text: lines.length === 0 ? 'Nothing was running.' : lines };
  },
});
