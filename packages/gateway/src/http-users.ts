/**
 * The users of the REST API: a bearer token says who calls, and a file says what that user may do.
 *
 * Invariants: the file is checked for changes before each request, so a removed user is refused
 * from then on; while the file cannot be used, every request is refused.
 */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { parseEditedJson } from '@cairn/ledger';
import { readTextFile } from '@cairn/platform';
import { fullAccess, type Refusal, refusal, type UserAccess } from '@cairn/transport';
import { describeIssues, httpUsersSchema, parseAsMeant } from './settings.ts';

/** A longer header contains no token of ours, and is not hashed. */
const HEADER_LENGTH_MAX = 200;

/** File systems count time in steps of up to seconds: a second change in one is not seen. */
const STEP_MS = 2_000;

export interface HttpUsersEvents {
  readonly changed: () => void;
  /** `reason`: why every request is refused from now on. */
  readonly unusable: (reason: string) => void;
}

type UsersByToken = ReadonlyMap<string, UserAccess>;

export class HttpUsers {
  readonly #path: string | null;
  readonly #events: HttpUsersEvents;
  /** Version of the file that was read last, and its text; null if it could not be used. */
  #version = '';
  #text: string | null = null;
  #hadName = false;
  /** Null if callers need no token. */
  #byToken: UsersByToken | null = null;

  constructor(path: string | null, events: HttpUsersEvents) {
    this.#path = path;
    this.#events = events;
    this.refresh();
  }

  refresh(): void {
    if (this.#path === null) return;
    const { version, isRecent, hasName } = stateOf(this.#path);
    const isChanged = version !== this.#version;
    if (!isChanged && !isRecent) return;
    this.#version = version;
    try {
      if (this.#hadName && !hasName) throw new Error(replaced(this.#path));
      this.#hadName = hasName;
      const text = readWhole(this.#path);
      if (text === this.#text) return;
      this.#byToken = usersIn(this.#path, text);
      this.#text = text;
    } catch (error) {
      if (!isChanged && this.#text === null) return;
      this.#text = null;
      this.#byToken = new Map();
      this.#events.unusable((error as Error).message.replace(/\s+/g, ' '));
    }
    this.#events.changed();
  }

  accessOf(authorization: string | undefined): UserAccess | Refusal {
    this.refresh();
    if (this.#byToken === null) return fullAccess;
    const token = tokenIn(authorization);
    if (token === null) {
      const message = 'This API needs a token: send "Authorization: Bearer TOKEN".';
      return refusal('NOT_AUTHENTICATED', { message });
    }
    const user = this.#byToken.get(createHash('sha256').update(token).digest('hex'));
    return user ?? refusal('NOT_AUTHENTICATED', { message: 'No user has this token.' });
  }
}

/**
 * `isRecent`: whether the file may change again without another version. `hasName`: false once it was deleted
 * or replaced, although a container that has only this file mounted still sees it.
 */
function stateOf(path: string) {
  try {
    const { ino, mtimeMs, size, nlink } = statSync(path);
    const isRecent = Math.abs(Date.now() - mtimeMs) < STEP_MS;
    return { version: `${ino} ${mtimeMs} ${size} ${nlink}`, isRecent, hasName: nlink > 0 };
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    return { version: code, isRecent: false, hasName: true };
  }
}

const replaced = (path: string): string =>
  `${path} is mounted alone and was replaced outside, so the new one cannot be seen here: restart, and mount a directory that holds only this file`;

/** `cairn user` writes into the file, so it is read until it is the same twice. */
function readWhole(path: string): string {
  for (let text = readTextFile(path); ; ) {
    const again = readTextFile(path);
    if (again === text) return text;
    text = again;
  }
}

function usersIn(path: string, text: string): UsersByToken | null {
  const parsed = parseAsMeant(httpUsersSchema, jsonOf(path, text));
  if (!parsed.success) throw new Error(describeIssues(path, parsed.error.issues));
  const { tokensRequired, users } = parsed.data;
  return tokensRequired ? new Map(users.map((user) => [user.tokenSha256, user])) : null;
}

function jsonOf(path: string, text: string): unknown {
  try {
    return parseEditedJson(text);
  } catch (error) {
    throw new Error(`${path} ${(error as SyntaxError).message}.`);
  }
}

function tokenIn(authorization = ''): string | null {
  if (authorization.length > HEADER_LENGTH_MAX) return null;
  return /^Bearer +([\w.~+/=-]+) *$/i.exec(authorization)?.[1] ?? null;
}

export function mayUse({ channels }: UserAccess, channel: string): boolean {
  return channels === null || channels.includes(channel);
}

/** `channel`: the one in the path, if any. One that does not exist gets the same refusal. */
export function refusalFor(
  access: UserAccess,
  method: 'GET' | 'POST',
  channel: string | undefined,
): Refusal | null {
  if (channel !== undefined && !mayUse(access, channel)) {
    return refusal('NOT_ALLOWED', { message: 'This user may not use this channel.' });
  }
  if (method === 'POST' && !access.maySubmit) {
    return refusal('NOT_ALLOWED', { message: 'This user may only read.' });
  }
  return null;
}
