/** Uses a script's header comment as its help text, so that the two cannot diverge. */
import { readFileSync } from 'node:fs';

/** Prints the first comment of a file and exits. `path` is relative to the checkout. */
export function printHelp(path) {
  const [, header = ''] =
    /^\/\*\*(.*?)\*\//s.exec(readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')) ?? [];
  process.stdout.write(`${header.replace(/^ \* ?/gm, '').trim()}\n`);
  process.exit(0);
}

/** Reports a `parseArgs` error and exits with code 2. Rethrows any other error. */
export function exitOnUsageError(error) {
  if (!/^ERR_PARSE_ARGS/.test(error.code)) throw error;
  process.stderr.write(`${error.message.split('. ')[0]}. Use --help to list the options.\n`);
  process.exit(2);
}
