/** `cairn guard` (hidden): stops a foreground cluster when the command that started it exits. */

import { runGuard } from '@cairn/cluster';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { commonOptions } from '../../framework/options.ts';

export const guardCommand = defineCommand({
  name: 'guard',
  summary: 'Stop the local cluster when standard input closes',
  hidden: true,
  handlesInterrupt: true,
  examples: {},
  schema: z.object(commonOptions),
  run: async (_, { clusterDir }) => {
    await runGuard(clusterDir, process.stdin);
    return {};
  },
});
