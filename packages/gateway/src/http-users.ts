/**
 * REST API users. A bearer token identifies the caller, and a file lists each user's permissions.
 *
 * The file is checked for changes after each request has arrived, so removing a user takes effect
 * immediately. While the file is unusable, every request is rejected.
 */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { readTextFile } from '@cairn/platform';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { describeIssues, validateSettings } from '@cairn/settings';
import { fullAccess, type Refusal, refusal, type UserAccess } from '@cairn/transport';
import { httpUsersSchema } from './settings.ts';

/** A longer header cannot hold a valid token, so it is rejected without being hashed. */
const HEADER_LENGTH_MAX = 200;

/**
 * File timestamps can be this coarse, so a second change within the same interval might not change
 * the timestamp.
 */
const MTIME_RESOLUTION_MS = 2_000;

export interface HttpUsersEvents {
  readonly changed: () => void;
  /** Called when the file becomes unusable. All requests are rejected until it is fixed. */
  readonly unusable: (reason: string) => void;
}

type UsersByToken = ReadonlyMap<string, UserAccess>;

export class HttpUsers {
  readonly #path: string | null;
  readonly #events: HttpUsersEvents;
  /**
   * The version and text of the file when it was last read. The text is null if it was unusable.
   */
  #version = '';
  #text: string | null = null;
  #wasLinked = false;
  /** The value of `performance.now()` before the last check began. */
  #checkedAtMs = 0;
  /** Null if tokens are not required. */
  #byToken: UsersByToken | null = null;

  constructor(path: string | null, events: HttpUsersEvents) {
    this.#path = path;
    this.#events = events;
    this.refresh();
  }

  refresh(): void {
    if (this.#path === null) return;
    this.#checkedAtMs = performance.now();
    const { version, isRecent, isLinked } = stateOf(this.#path);
    const isChanged = version !== this.#version;
    if (!isChanged && !isRecent) return;
    this.#version = version;
    try {
      if (this.#wasLinked && !isLinked) throw new Error(replaced(this.#path));
      this.#wasLinked = isLinked;
      const text = readStable(this.#path);
      if (text === this.#text) return;
      this.#byToken = parseUsers(this.#path, text);
      this.#text = text;
    } catch (error) {
      if (!isChanged && this.#text === null) return;
      this.#text = null;
      this.#byToken = new Map();
      this.#events.unusable((error as Error).message.replace(/\s+/g, ' '));
    }
    this.#events.changed();
  }

  /**
   * A check costs a system call, so requests that arrived before a check began share its result.
   * That check has seen every change that was complete when those requests were sent.
   */
  accessOf(
    authorization: string | undefined,
    arrivedAtMs = performance.now(),
  ): UserAccess | Refusal {
    if (arrivedAtMs >= this.#checkedAtMs) this.refresh();
    if (this.#byToken === null) return fullAccess;
    const token = parseBearerToken(authorization);
    if (token === null) {
      const message = 'This API requires a token: send "Authorization: Bearer TOKEN".';
      return refusal('NOT_AUTHENTICATED', { message });
    }
    const user = this.#byToken.get(createHash('sha256').update(token).digest('hex'));
    return (
      user ?? refusal('NOT_AUTHENTICATED', { message: 'The token does not belong to any user.' })
    );
  }
}

/**
 * `isRecent` is true if the file could change again without changing its version. `isLinked` is
 * false once the file has been deleted or replaced, even though a container that mounts only this
 * file still sees it.
 */
function stateOf(path: string) {
  try {
    const { ino, mtimeMs, size, nlink } = statSync(path);
    const isRecent = Math.abs(Date.now() - mtimeMs) < MTIME_RESOLUTION_MS;
    return { version: `${ino} ${mtimeMs} ${size} ${nlink}`, isRecent, isLinked: nlink > 0 };
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    return { version: code, isRecent: false, isLinked: true };
  }
}

const replaced = (path: string): string =>
  `${path} is mounted as a single file and was replaced on the host, so the new version is not visible here: restart, and mount a directory that contains only this file`;

/** `cairn user` rewrites the file in place, so read until two consecutive reads match. */
function readStable(path: string): string {
  for (let text = readTextFile(path); ; ) {
    const again = readTextFile(path);
    if (again === text) return text;
    text = again;
  }
}

function parseUsers(path: string, text: string): UsersByToken | null {
  const parsed = validateSettings(httpUsersSchema, decodeUsersFile(path, text));
  if (!parsed.success) throw new Error(describeIssues(path, parsed.error.issues));
  const { tokensRequired, users } = parsed.data;
  return tokensRequired ? new Map(users.map((user) => [user.tokenSha256, user])) : null;
}

function decodeUsersFile(path: string, text: string): unknown {
  try {
    return parseEditedJson(text);
  } catch (error) {
    throw new Error(`${path} ${(error as SyntaxError).message}.`);
  }
}

function parseBearerToken(authorization = ''): string | null {
  if (authorization.length > HEADER_LENGTH_MAX) return null;
  return /^Bearer +([\w.~+/=-]+) *$/i.exec(authorization)?.[1] ?? null;
}

export function mayUse({ channels }: UserAccess, channel: string): boolean {
  return channels === null || channels.includes(channel);
}

/**
 * Authorizes a request. `channel` is the channel in the path, if any. The error is the same whether
 * or not that channel exists.
 */
export function refusalFor(
  access: UserAccess,
  method: 'GET' | 'POST',
  channel: string | undefined,
): Refusal | null {
  if (channel !== undefined && !mayUse(access, channel)) {
    return refusal('NOT_ALLOWED', { message: 'This user does not have access to this channel.' });
  }
  if (method === 'POST' && !access.maySubmit) {
    return refusal('NOT_ALLOWED', { message: 'This user has read-only access.' });
  }
  return null;
}
