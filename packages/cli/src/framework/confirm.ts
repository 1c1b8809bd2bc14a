/**
 * Prompts for confirmation before an action that destroys data or locks others out. The prompt
 * needs a terminal, so scripts must pass --yes.
 */
import { createInterface } from 'node:readline/promises';
import { trimmed } from '@cairn/platform';
import { rejected, usageError } from '@cairn/toolkit';
import { paint } from '../terminal/terminal.ts';
import type { Session } from './command.ts';

/** Returns true if a user is at the terminal to answer a prompt. */
export const canPrompt = ({ interactive }: Session['terminal']): boolean =>
  interactive && process.stdin.isTTY === true;

/** Returns if the user types `word`, otherwise throws. */
export async function confirm(
  { terminal, signal, effects }: Session,
  { loss, word, yes }: { readonly loss: string; readonly word: string; readonly yes: boolean },
): Promise<void> {
  if (yes) return;
  if (!canPrompt(terminal)) throw usageError(`${loss} Add --yes to proceed without a prompt.`);
  terminal.note(paint('yellow', loss));
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  if (effects) effects.isPrompting = true;
  try {
    const typed = await lines.question(`Type ${word} to continue: `, { signal });
    if (effects) effects.isPrompting = false;
    if (trimmed(typed) === word) return;
  } finally {
    lines.close();
  }
  throw rejected('Nothing was changed.');
}
