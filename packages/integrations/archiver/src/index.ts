/** Copies the blocks of a channel to an archive, and audits and serves archives. */

export * from './archive-id.ts';
export * from './archiver.ts';
export * from './audit.ts';
export * from './handover.ts';
export * from './serve.ts';
export * from './source.ts';
