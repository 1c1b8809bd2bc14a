/**
 * Prints a run as a text diagram, with one column per node and time running downward.
 *
 *       ms | orderer1                 | orderer2                 | orderer3
 *     1043 | became candidate         |                          |
 *     1044 |                          | cast MsgVote for 1       |
 *
 * Without `--verbose`, it shows only role changes, elections, process and disk events, and log
 * truncations. Injected faults and library calls span all columns.
 */
import type { TracedEvent } from './trace.ts';

const COLUMN = 30;
const TIME = 8;

const shownPatterns: readonly RegExp[] = [
  /^(starts|crashed|stopping|stopped|paused|resumed|ends itself|disk)/,
  / stops here: /,
  /became |starting a new election|quorum:|Raft leader changed|switched to configuration/,
  /(sent|cast|rejected|ignored) Msg|received Msg|stepped down|transfer|handed|truncated/,
];

export function isShownInDiagram({ node, text }: TracedEvent): boolean {
  return node === ''
    ? /^(\*\*\*|>>>)/.test(text)
    : shownPatterns.some((pattern) => pattern.test(text));
}

export class Diagram {
  readonly #nodes: readonly string[];
  readonly #write: (line: string) => void;

  constructor(nodes: readonly string[], write: (line: string) => void) {
    this.#nodes = nodes;
    this.#write = write;
    this.#line('ms', nodes);
    this.#write('-'.repeat(TIME + nodes.length * (COLUMN + 3)));
  }

  #line(time: string, cells: readonly string[]): void {
    const padded = cells.map((cell) => cell.padEnd(COLUMN));
    this.#write(`${time.padStart(TIME)} | ${padded.join(' | ')}`.trimEnd());
  }

  add({ atMs, node, text }: TracedEvent): void {
    const column = this.#nodes.indexOf(node);
    if (column < 0) {
      this.#write(`${String(atMs).padStart(TIME)} ${text}`);
      return;
    }
    for (const [at, piece] of piecesOf(text, COLUMN).entries()) {
      const cells = this.#nodes.map((_, each) => (each === column ? piece : ''));
      this.#line(at === 0 ? String(atMs) : '', cells);
    }
  }
}

/** Wraps text to the column width. */
export function piecesOf(text: string, width: number): string[] {
  const pieces: string[] = [];
  let piece = '';
  for (const word of text.split(' ')) {
    if (piece.trim() !== '' && piece.length + 1 + word.length > width) {
      pieces.push(piece);
      piece = `  ${word}`;
    } else piece = piece === '' ? word : `${piece} ${word}`;
  }
  return [...pieces, piece];
}
