/** `cairn explain`: prints entries from the error table. */

import { notFound } from '@cairn/toolkit';
import { errorCodes, errorRow, isErrorCode } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { argument, jsonOption } from '../../framework/options.ts';
import { withTypedCommands } from '../../framework/typed-commands.ts';
import { paint } from '../../terminal/terminal.ts';

export const explainCommand = defineCommand({
  name: 'explain',
  summary: 'Explain an error code and its remedy',
  examples: {
    'cairn explain NO_LEADER': 'explain one code',
    'cairn explain': 'list all codes',
    'cairn explain OVERLOADED --json': 'print the explanation as JSON',
  },
  schema: z.object({
    code: argument(z.string().toUpperCase().optional(), 'Error code', { words: errorCodes }),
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
      throw notFound(`Unknown error code ${code}. Run "cairn explain" to list all codes.`);
    }
    const row = errorRow(code);
    const again = row.retryable ? 'a retry may succeed' : 'not retryable unless the reply says so';
    const text = [
      `${paint('bold', code)} (status ${row.status}, ${again})`,
      withTypedCommands(terminal, `  ${row.meaning}\n  ${row.whatToDo}`),
    ];
    return { json: { code, ...row }, text };
  },
});
