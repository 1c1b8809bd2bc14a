/**
 * The output streams of a command, and whether they are interactive.
 *
 * Standard output carries only results, so that `--json` can be piped. Progress goes to standard
 * error. Color is used only on a terminal and only if NO_COLOR is not set.
 *
 * Only `paint` and `redraw` can color, move or overwrite text. Much of the other text comes from
 * servers and clients, so its control characters are printed as escapes such as `\u001b`, which are
 * also valid JSON.
 */
import { randomInt } from 'node:crypto';
import { styleText } from 'node:util';
import { unlessInterrupted } from '@cairn/toolkit';
import { standardOutput, watchOutputReader } from './output-reader.ts';

export type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan' | 'blue' | 'magenta';

export interface Terminal {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The value of --dir, which suggested commands need to repeat. */
  readonly directory?: string;
  /** True if standard error is a terminal, where progress bars can be drawn. */
  readonly interactive: boolean;
  /** True if standard output is a terminal, where tables can be redrawn. */
  readonly liveOutput: boolean;
  readonly columns: number;
  print(line: string): void;
  /** Clears the screen and prints. Use only if `liveOutput` is true. */
  redraw(text: string): void;
  /** Writes raw bytes to standard output. Commands must not call this if `liveOutput` is true. */
  printBytes(bytes: Uint8Array): void;
  note(line: string): void;
  /**
   * Resolves once the readers have taken any backlog of output, and rejects if `signal` is aborted
   * first. A command that prints in a loop must await this, or unread output fills its memory.
   */
  drain(signal: AbortSignal): Promise<void>;
  /**
   * For streaming commands: exits with this code as soon as the reader of standard output goes
   * away, even if there is nothing to print.
   */
  endWithReader(exitCode: number): void;
}

export interface Streams {
  readonly stdout: Pick<NodeJS.WriteStream, 'write' | 'isTTY' | 'columns'>;
  readonly stderr: Pick<NodeJS.WriteStream, 'write' | 'isTTY'>;
  readonly env: NodeJS.ProcessEnv;
}

const CLEAR_SCREEN = '\u001b[H\u001b[J';

/**
 * A random marker that `paint` embeds in each color code. Untrusted text cannot guess the marker,
 * so printing escapes every color code that lacks it, and removes the marker from the others. The
 * marker consists of four-digit numbers, so that functions that measure text width still recognize
 * the code.
 */
const COLOR_MARKER = Array.from({ length: 4 }, () => `${randomInt(1000, 10_000)};`).join('');
const markedColorPattern = new RegExp(`(\\u001b\\[)${COLOR_MARKER}(\\d+m)`, 'g');

/** Colors text. The terminal strips the color if the output does not support it. */
export function paint(style: Style, text: string): string {
  const codes = styleText(style, '|', { validateStream: false }).replaceAll(
    '[',
    `[${COLOR_MARKER}`,
  );
  return codes.replace('|', () => text);
}

export const warningLine = (message: string): string => paint('yellow', `! ${message}`);

export const withoutColor = (text: string): string => text.replace(markedColorPattern, '');

/** Matches control characters other than tab and line feed, and bidirectional text controls. */
const UNSAFE_CHARACTERS = String.raw`[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u200e\u200f\u2028-\u202e\u2066-\u2069]`;
const unsafePattern = new RegExp(`(?!\\u001b\\[${COLOR_MARKER}\\d+m)${UNSAFE_CHARACTERS}`, 'g');

const escapeCharacter = (character: string): string =>
  `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

function wantsColor({ stdout, env }: Streams): boolean {
  if (env.NO_COLOR !== undefined && env.NO_COLOR !== '') return false;
  return stdout.isTTY === true && env.TERM !== 'dumb';
}

export function terminalOn(
  streams: Streams,
  endWithReader: Terminal['endWithReader'] = () => {},
): Terminal {
  const { stdout, stderr, env } = streams;
  const color = wantsColor(streams) ? '$1$2' : '';
  const printable = (text: string): string =>
    text.replace(unsafePattern, escapeCharacter).replace(markedColorPattern, color);
  const congested = new Set<Streams['stderr']>();
  const write = (stream: Streams['stderr'], chunk: string | Uint8Array): void => {
    if (!stream.write(chunk)) congested.add(stream);
  };
  return {
    environment: env,
    interactive: stderr.isTTY === true,
    liveOutput: stdout.isTTY === true,
    columns: stdout.columns ?? 100,
    print: (line) => write(stdout, `${printable(line)}\n`),
    redraw: (text) => write(stdout, `${CLEAR_SCREEN}${printable(text)}\n`),
    printBytes: (bytes) => write(stdout, bytes),
    note: (line) => write(stderr, `${printable(line)}\n`),
    drain: async (signal) => {
      for (const stream of congested) {
        await unlessInterrupted(signal, new Promise((resolve) => stream.write('', resolve)));
        congested.delete(stream);
      }
    },
    endWithReader,
  };
}

export const processTerminal = (): Terminal =>
  terminalOn(
    { stdout: standardOutput(), stderr: process.stderr, env: process.env },
    watchOutputReader(),
  );
