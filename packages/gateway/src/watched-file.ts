/** A JSON settings file that is parsed again whenever it has changed. */
import { statSync } from 'node:fs';
import { readTextFile } from '@cairn/platform';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { describeIssues, validateSettings } from '@cairn/settings';
import type { z } from 'zod';

/**
 * File timestamps can be this coarse, so a second change within the same interval might not change
 * the timestamp.
 */
const MTIME_RESOLUTION_MS = 2_000;

const MISSING = 'ENOENT';

export class WatchedFile<Schema extends z.ZodType> {
  readonly path: string;
  readonly #schema: Schema;
  /** The version and text of the file when it was last read. The text is null if it was unusable. */
  #version = '';
  #text: string | null = null;
  #wasLinked = false;
  /** The content, or the reason why the file is unusable. */
  content: z.output<Schema> | Error = new Error('The file has not been read.');

  constructor(path: string, schema: Schema) {
    this.path = path;
    this.#schema = schema;
  }

  get isMissing(): boolean {
    return this.#version === MISSING;
  }

  /** Returns true if `content` has changed. */
  refresh(): boolean {
    const { version, isRecent, isLinked } = stateOf(this.path);
    const isChanged = version !== this.#version;
    if (!isChanged && !isRecent) return false;
    this.#version = version;
    try {
      if (this.#wasLinked && !isLinked) throw new Error(replaced(this.path));
      this.#wasLinked = isLinked;
      const text = readStable(this.path);
      if (text === this.#text) return false;
      const parsed = validateSettings(this.#schema, decode(this.path, text));
      if (!parsed.success) throw new Error(describeIssues(this.path, parsed.error.issues));
      this.content = parsed.data;
      this.#text = text;
    } catch (error) {
      if (!isChanged && this.#text === null) return false;
      this.#text = null;
      this.content = error as Error;
    }
    return true;
  }
}

/**
 * `isRecent` is true if the file could change again without changing its version. `isLinked` is
 * false once the file has been deleted or replaced, even though a container that mounts only this
 * file still sees it.
 */
function stateOf(path: string) {
  try {
    // A missing file is the common case, and an exception costs more than the system call.
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return { version: MISSING, isRecent: false, isLinked: true };
    const { ino, mtimeMs, size, nlink } = stats;
    const isRecent = Math.abs(Date.now() - mtimeMs) < MTIME_RESOLUTION_MS;
    return { version: `${ino} ${mtimeMs} ${size} ${nlink}`, isRecent, isLinked: nlink > 0 };
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    return { version: code, isRecent: false, isLinked: true };
  }
}

const replaced = (path: string): string =>
  `${path} is mounted as a single file and was replaced on the host, so the new version is not visible here: restart, and mount a directory that contains the file, but no keys`;

/** `cairn user` rewrites the file in place, so read until two consecutive reads match. */
function readStable(path: string): string {
  for (let text = readTextFile(path); ; ) {
    const again = readTextFile(path);
    if (again === text) return text;
    text = again;
  }
}

function decode(path: string, text: string): unknown {
  try {
    return parseEditedJson(text);
  } catch (error) {
    throw new Error(`${path} ${(error as SyntaxError).message}.`);
  }
}
