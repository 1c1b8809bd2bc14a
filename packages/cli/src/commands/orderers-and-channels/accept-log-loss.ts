/** `cairn orderer accept-log-loss`: lets a channel's only voter start without its write-ahead log. */

import { acceptLogLoss, StoreError } from '@cairn/store';
import { rejected } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { argument, commonOptions, outputDirectory } from '../../framework/options.ts';
import { withTypedCommands } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';
import { warningLine } from '../../terminal/terminal.ts';

const NEXT_STEP =
  '  Start the orderer, and run "cairn recover" for each channel that has no quorum without it.';

export const acceptLogLossCommand = defineCommand({
  name: 'orderer accept-log-loss',
  summary: "Give up the blocks in a stopped orderer's missing or unusable write-ahead log",
  examples: {
    'cairn orderer stop orderer5': 'stop the orderer first',
    'cairn orderer accept-log-loss .cairn/data/orderer5':
      'only if data.wal is permanently lost; this cannot be undone',
    'cairn orderer accept-log-loss .cairn/data/orderer5 --json': 'print the result as JSON',
  },
  schema: z.object({
    data: argument(outputDirectory, 'Data directory of the orderer'),
    ...commonOptions,
  }),
  run: async ({ data }, { terminal, effects }) => {
    effects?.begin();
    const warn = (message: string): void => terminal.note(warningLine(message));
    const lostLog = await acceptLogLoss(data, warn).catch((error: unknown) => {
      throw error instanceof StoreError ? rejected(error.message) : error;
    });
    const text =
      lostLog === null
        ? [`${tick} No write-ahead log of ${data} is lost. Start the orderer.`]
        : [
            lostLog,
            `${tick} Accepted the loss. The orderer keeps its other blocks, and rejoins as a new node.`,
            withTypedCommands(terminal, NEXT_STEP),
          ];
    return { json: { data, lostLog }, text };
  },
});
