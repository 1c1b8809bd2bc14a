/** `cairn explain`: the error table on the terminal. */

import { notFound } from '@cairn/toolkit';
import { errorCodes, errorRow, isErrorCode } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand } from '../command.ts';
import { jsonOption, option } from '../options.ts';
import { paint } from '../terminal.ts';
import { withTypedCommands } from '../typed-commands.ts';

export const explainCommand = defineCommand({
  name: 'explain',
  summary: 'Explain an error code and its remedy',
  examples: [
    ['cairn explain NO_LEADER', 'one code'],
    ['cairn explain', 'all of them'],
    ['cairn explain OVERLOADED --json', 'for programs'],
  ],
  schema: z.object({
    code: option(z.string().toUpperCase().optional(), 'Error code', {
      words: errorCodes,
      positional: true,
    }),
    json: jsonOption,
  }),
  run: async ({ code, json }, { terminal }) => {
    if (code === undefined) {
      const rows = errorCodes.map((each) => ({ code: each, ...errorRow(each) }));
      for (const row of rows) {
        const text = `${paint('bold', row.code.padEnd(22))} ${row.status}  ${row.meaning}`;
        terminal.print(json ? JSON.stringify(row) : text);
      }
      return {};
    }
    if (!isErrorCode(code)) {
      throw notFound(`There is no error code ${code}; "cairn explain" lists them all.`);
    }
    const row = errorRow(code);
    const again = row.retryable ? 'a retry may succeed' : 'a retry does not help';
    const text = [
      `${paint('bold', code)} (status ${row.status}, ${again})`,
      withTypedCommands(terminal, `  ${row.meaning}\n  ${row.whatToDo}`),
    ];
    return { json: { code, ...row }, text };
  },
});
