/**
 * Reads output that another thread or process may still be writing. A reader can see part of a
 * write, so these functions omit the text after the last line feed.
 *
 * Once the writer has finished, an unterminated line is a bug that these functions would hide. Read
 * the entire file in that case.
 */
import { readFileSync } from 'node:fs';

export const dropPartialLine = (text: string): string => text.slice(0, text.lastIndexOf('\n') + 1);

export const readCompleteText = (path: string, fromByte = 0): string =>
  dropPartialLine(readFileSync(path).toString('utf8', fromByte));

/** Returns the lines without their line feeds. */
export const readCompleteLines = (path: string, fromByte = 0): string[] =>
  readCompleteText(path, fromByte).split('\n').slice(0, -1);
