/** `cairn orderer downgrade`: prepares a data directory for a rollback to release 0.5. */

import { downgradeData, StoreError } from '@cairn/store';
import { rejected } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../framework/command.ts';
import { argument, commonOptions } from '../framework/options.ts';
import { tick } from '../terminal/present.ts';
import { withProgress } from '../terminal/progress.ts';

export const downgradeCommand = defineCommand({
  name: 'orderer downgrade',
  summary: "Convert a stopped orderer's data for a rollback to release 0.5",
  examples: {
    'cairn orderer stop orderer5': 'stop the orderer first',
    'cairn orderer downgrade .cairn/data/orderer5': 'convert, then start release 0.5',
    'cairn orderer downgrade .cairn/data/orderer5 --json': 'print the result as JSON',
  },
  schema: z.object({
    data: argument(z.string().min(1), 'Data directory of the orderer'),
    ...commonOptions,
  }),
  run: async ({ data }, { terminal }) => {
    await withProgress(terminal, 'converting ids', 0, (progress) =>
      downgradeData(data, progress),
    ).catch((error: unknown) => {
      throw error instanceof StoreError ? rejected(error.message) : error;
    });
    return { json: { data }, text: [`${tick} Release 0.5 can now open ${data}.`] };
  },
});
