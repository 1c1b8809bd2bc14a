/** Copies the blocks of a channel to an archive, and audits and serves archives. */
export * from './archiver.ts';
export * from './audit.ts';
export * from './handover.ts';
export * from './place.ts';
export * from './serve.ts';
export * from './source.ts';
