/** Types for the built console, which `bundle.js` generates. */
export interface ConsoleFile {
  readonly type: string;
  /** The content, gzip-compressed and base64-encoded. */
  readonly gzip: string;
}

/**
 * The HTML served for every console URL. The gateway replaces `ROOT/` with the path to its root,
 * and `<!-- first -->` with any script that it injects.
 */
export const page: string;

/** The offline proof verifier, a self-contained HTML file. */
export const verifier: ConsoleFile;

/** The assets under `/console/NAME`. Names are content hashes, so each asset is immutable. */
export const parts: Readonly<Record<string, ConsoleFile>>;
