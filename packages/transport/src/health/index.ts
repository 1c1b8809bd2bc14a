/** The health of a channel. This entry point also runs in a browser. */
export * from './catch-up.ts';
export * from './problem-table.ts';
export * from './silence.ts';
export * from './verdict.ts';
