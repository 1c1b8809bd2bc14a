/** `cairn orderer downgrade`: prepares a data directory for a rollback to an earlier release. */

import { downgradeTo, RELEASES, StoreError } from '@cairn/store';
import { rejected } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { argument, commonOptions, option, outputDirectory } from '../../framework/options.ts';
import { tick } from '../../terminal/present.ts';
import { withProgress } from '../../terminal/progress.ts';

/** Scripts written before `--to` existed rely on this target. */
const DEFAULT_RELEASE = '0.5';

export const downgradeCommand = defineCommand({
  name: 'orderer downgrade',
  summary: `Prepare a stopped orderer's data for release ${DEFAULT_RELEASE}, or for the release in --to`,
  examples: {
    'cairn orderer stop orderer5': 'stop the orderer first',
    'cairn orderer downgrade .cairn/data/orderer5 --to 0.9': 'after a crash, before you start 0.9',
    'cairn orderer downgrade .cairn/data/orderer5': 'convert, then start release 0.5',
    'cairn orderer downgrade .cairn/data/orderer5 --json': 'print the result as JSON',
  },
  schema: z.object({
    data: argument(outputDirectory, 'Data directory of the orderer'),
    to: option(z.enum(RELEASES).default(DEFAULT_RELEASE), 'Release that must open the data', {
      valueName: 'RELEASE',
    }),
    ...commonOptions,
  }),
  run: async ({ data, to }, { terminal, effects }) => {
    effects?.begin();
    const changed = await withProgress(
      terminal,
      `converting ids for release ${to}`,
      0,
      (progress) => downgradeTo(data, to, progress),
    ).catch((error: unknown) => {
      throw error instanceof StoreError ? rejected(error.message) : error;
    });
    const note = changed ? '' : ' There was nothing to do.';
    const text = [`${tick} Release ${to} can now open ${data}.${note}`];
    return { json: { data, release: to, changed }, text };
  },
});
