/**
 * Names the authors of transactions for `fetch`, `history` and `follow`. In a channel without writers,
 * anyone can claim any author, so only a transaction with a valid signature gets a name.
 */
import { statSync } from 'node:fs';
import {
  type ClusterDirectory,
  describeWriter,
  type KnownWriter,
  readableWriters,
} from '@cairn/cluster';
import { encodeKey } from '@cairn/ledger';
import { type Terminal, warningLine } from './terminal.ts';

export interface Authorship {
  readonly author?: Uint8Array | undefined;
  readonly authorVerified?: boolean | undefined;
}

/** Reads the cluster directory when the first signed transaction needs a name. */
export class WriterNames {
  readonly #clusterDir: ClusterDirectory;
  readonly #terminal: Terminal;
  readonly #reported = new Set<string>();
  #byKey: ReadonlyMap<string, KnownWriter> | null = null;
  #version = '';

  constructor(clusterDir: ClusterDirectory, terminal: Terminal) {
    this.#clusterDir = clusterDir;
    this.#terminal = terminal;
  }

  /** Reads `authorVerified` only for a known author, because that can check the signature. */
  writerOf(transaction: Authorship): KnownWriter | undefined {
    if (transaction.author === undefined) return undefined;
    this.#byKey ??= this.#read();
    const writer = this.#byKey.get(encodeKey(transaction.author));
    return writer !== undefined && transaction.authorVerified ? writer : undefined;
  }

  /** Never returns an empty text, so that a payload in the next column cannot pass for a name. */
  describe(transaction: Authorship): string {
    const { author, authorVerified } = transaction;
    if (author === undefined) return '(unsigned)';
    if (!authorVerified) return '(invalid signature)';
    const writer = this.writerOf(transaction);
    return writer === undefined ? encodeKey(author) : describeWriter(writer);
  }

  /** Tells a user who asked for names that there are none, as for an auditor without a directory. */
  warnIfEmpty(): this {
    this.#byKey ??= this.#read();
    if (this.#byKey.size > 0) return this;
    const warning = `${this.#clusterDir.directory} names no writers, so authors have no names. Select a cluster directory with --dir, or check one author with "cairn verify --proof FILE --organization FILE".`;
    this.#terminal.note(warningLine(warning));
    return this;
  }

  /** Drops the names if their files have changed. Opens no file, so it can run for every block. */
  refresh(): void {
    if (this.#byKey !== null && this.#currentVersion() !== this.#version) this.#byKey = null;
  }

  #read(): ReadonlyMap<string, KnownWriter> {
    this.#version = this.#currentVersion();
    const { writers, warnings } = readableWriters(this.#clusterDir);
    for (const warning of warnings.filter((each) => !this.#reported.has(each))) {
      this.#reported.add(warning);
      this.#terminal.note(warningLine(warning));
    }
    return new Map(writers.map((writer) => [writer.key, writer]));
  }

  /** Organizations' files are replaced by renaming, which updates their directory. */
  #currentVersion(): string {
    const { organizationsDirectory, writersDirectory, users } = this.#clusterDir;
    return [organizationsDirectory, writersDirectory, users].map(changeTimeOf).join();
  }
}

function changeTimeOf(path: string): number | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })?.ctimeMs;
  } catch {
    return undefined;
  }
}
