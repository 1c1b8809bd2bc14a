/**
 * Edits a file until it is accepted. A validation error reopens the editor with the reason at the
 * top of the file. After any other failure, the edited file is kept.
 */

import { spawnSync } from 'node:child_process';
import { dirname } from 'node:path';
import { removeTree, writeFile } from '@cairn/platform/files';
import {
  CommandError,
  describeFailure,
  readTextOrFail,
  saveToTempFile,
  usageError,
} from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import type { Session } from './framework/command.ts';

export interface EditedText {
  readonly name: string;
  readonly text: string;
  /**
   * Returns advice on what to do with the edited file that was kept, worded as the end of a
   * sentence.
   */
  readonly whatToDo: (path: string) => string;
}

const ERROR_LINE_PREFIX = '# Not accepted: ';
/** Limits retries, because a script used as the editor could repeat the same mistake forever. */
const ATTEMPTS_MAX = 20;

export async function editUntilAccepted<Result>(
  session: Session,
  { name, text: original, whatToDo }: EditedText,
  accept: (path: string, text: string) => Promise<Result>,
): Promise<Result> {
  const { terminal, signal } = session;
  const path = saveToTempFile(name, original);
  let shown = original;
  let isEdited = false;
  let isRejected = false;
  const keep = (): void => {
    const first = isRejected ? 'correct it, then ' : '';
    terminal.note(`Your edit is saved in ${path}: ${first}${whatToDo(path)}.`);
  };
  signal.addEventListener('abort', keep);
  try {
    for (let attempt = 1; ; attempt++) {
      const failure = runEditor(terminal.environment, path);
      isEdited ||= !isSame(path, original);
      if (failure !== null) throw failure;
      const text = readTextOrFail(path);
      if (text.trim() === '') {
        writeFile(path, shown);
        throw usageError('The file is empty, so nothing was changed.');
      }
      try {
        const result = await accept(path, text);
        isEdited = false;
        return result;
      } catch (error) {
        isRejected = isMistake(error);
        if (!isMistake(error) || text === shown || attempt === ATTEMPTS_MAX) throw error;
        const reason = describeFailure(error).message.replace(/\s+/g, ' ');
        shown = `${ERROR_LINE_PREFIX}${reason}\n${text.startsWith(ERROR_LINE_PREFIX) ? text.replace(/^.*\n/, '') : text}`;
        writeFile(path, shown);
      }
    }
  } finally {
    signal.removeEventListener('abort', keep);
    if (isEdited) keep();
    else await removeTree(dirname(path));
  }
}

function isMistake(error: unknown): boolean {
  return error instanceof CairnError
    ? error.status === 400
    : error instanceof CommandError && error.code === 'CHANNEL_FILE_INVALID';
}

function isSame(path: string, original: string): boolean {
  try {
    const text = readTextOrFail(path);
    return text === original || text.trim() === '';
  } catch {
    return false;
  }
}

/** Runs the editor through a shell, as git does, because the variable may include flags. */
function runEditor(environment: Session['terminal']['environment'], path: string) {
  const editor = environment.VISUAL || environment.EDITOR || 'vi';
  const words = ['-c', `${editor} "$1"`, 'cairn', path];
  const { status, error } = spawnSync('/bin/sh', words, { stdio: 'inherit' });
  if (error === undefined && status === 0) return null;
  return usageError(`The editor (${editor}) failed. Set EDITOR to a different editor.`);
}
