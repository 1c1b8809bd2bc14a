/**
 * A file that an operator may change while the server runs: tokens, keys or a certificate.
 *
 * `content` always describes the latest read, so the owner decides whether an earlier version stays
 * in use. A failed read is never cached, because its cause can go away without a change to the file.
 */
import { statSync } from 'node:fs';
import { readTextFile } from '@cairn/platform';

/**
 * File timestamps can be this coarse, so a second change within the same interval might not change
 * the timestamp.
 */
const MTIME_RESOLUTION_MS = 2_000;

const MISSING = 'ENOENT';

export class WatchedFile<Content> {
  readonly path: string;
  readonly #parse: (text: string) => Content;
  /** The version that needs no further read, or null if the next refresh must read the file. */
  #settledVersion: string | null = null;
  /** Null if the latest read failed. */
  #text: string | null = null;
  #wasLinked = false;
  isMissing = false;
  /** The content, or the reason why the file is unusable. */
  content: Content | Error = new Error('The file has not been read.');

  /** `parse` throws if the text is invalid. */
  constructor(path: string, parse: (text: string) => Content) {
    this.path = path;
    this.#parse = parse;
  }

  /** Returns true if the state has changed. An unchanged file costs one system call. */
  refresh(): boolean {
    const { version, isRecent, isLinked } = stateOf(this.path);
    if (version === this.#settledVersion) return false;
    const wasMissing = this.isMissing;
    let text: string;
    try {
      if (this.#wasLinked && !isLinked) throw new Error(describeReplacedMount(this.path));
      this.#wasLinked = isLinked;
      text = readStable(this.path);
    } catch (error) {
      this.isMissing = version === MISSING;
      this.#settledVersion = this.isMissing ? MISSING : null;
      this.#text = null;
      return this.#fail(error as Error) || this.isMissing !== wasMissing;
    }
    this.isMissing = false;
    this.#settledVersion = isRecent ? null : version;
    if (text === this.#text) return false;
    this.#text = text;
    try {
      this.content = this.#parse(text);
      return true;
    } catch (error) {
      return this.#fail(error as Error);
    }
  }

  /** Returns true if the reason is new. */
  #fail(error: Error): boolean {
    const isNew = !(this.content instanceof Error) || this.content.message !== error.message;
    this.content = error;
    return isNew;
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
    if (stats === undefined) return { version: MISSING, isRecent: true, isLinked: true };
    // `cp -p` preserves the modification time, but no tool can preserve the change time.
    const { ino, mtimeMs, ctimeMs, size, nlink } = stats;
    const changedAtMs = Math.max(mtimeMs, ctimeMs);
    const isRecent = Math.abs(Date.now() - changedAtMs) < MTIME_RESOLUTION_MS;
    const version = `${ino} ${mtimeMs} ${ctimeMs} ${size} ${nlink}`;
    return { version, isRecent, isLinked: nlink > 0 };
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    return { version: code, isRecent: true, isLinked: true };
  }
}

const describeReplacedMount = (path: string): string =>
  `${path} is mounted as a single file and was replaced on the host, so the new version is not visible here: restart, and mount a directory that contains the file, but no keys`;

/** `cairn user` rewrites the file in place, so read until two consecutive reads match. */
function readStable(path: string): string {
  for (let text = readTextFile(path); ;) {
    const again = readTextFile(path);
    if (again === text) return text;
    text = again;
  }
}
