/** Reports on standard error when a long-running command begins to wait, and when it resumes. */
import type { WaitLog } from '@cairn/toolkit';
import type { Terminal } from './terminal.ts';

export const terminalWaitLog = (terminal: Pick<Terminal, 'note'>): WaitLog => ({
  waiting: ({ message }) => terminal.note(`cairn: ${message} Retrying.`),
  resumed: () => terminal.note('cairn: Resumed.'),
});
