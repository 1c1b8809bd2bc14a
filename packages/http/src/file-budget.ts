/**
 * Keeps the connections of all listeners below the process's limit on open files. A process that
 * reaches that limit cannot answer probes, reconnect to NATS or write a backup, and Node.js reports
 * nothing: it silently resets new connections.
 */
import { readFileSync } from 'node:fs';

/** Left for the store, logs, threads, outgoing connections and `CONNECTIONS_GUARANTEED`. */
const RESERVED_FILES = 128;
/** Each listener may always have this many, so that API callers cannot lock out the probes. */
const CONNECTIONS_GUARANTEED = 16;

/** Returns `Infinity` on systems without `/proc`. */
function readOpenFilesMax(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8');
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

export class FileBudget {
  static #ofProcess: FileBudget | undefined;
  readonly filesMax: number;
  #connections = 0;

  static ofProcess(): FileBudget {
    FileBudget.#ofProcess ??= new FileBudget(readOpenFilesMax());
    return FileBudget.#ofProcess;
  }

  constructor(filesMax: number) {
    this.filesMax = filesMax;
  }

  /** Returns whether a listener with this many open connections may accept another one. */
  admits(listenerConnections: number): boolean {
    return (
      listenerConnections < CONNECTIONS_GUARANTEED ||
      this.#connections < this.filesMax - RESERVED_FILES
    );
  }

  take(): void {
    this.#connections += 1;
  }

  giveBack(): void {
    this.#connections -= 1;
  }
}
