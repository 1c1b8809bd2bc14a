/** Copies the blocks of a channel to an archive, and audits and serves archives. */

export { auditArchive } from './audit.ts';
export { checkHandover, parseHandover } from './handover.ts';
export { directorySource, httpSource, readSmallFile } from './source.ts';
