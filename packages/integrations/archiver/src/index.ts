/**
 * Copies the blocks of a channel to an archive, and audits archives. `@cairn/archiver/files` serves
 * them.
 */

export { pinArchiveDirectory } from './archive-id.ts';
export { Archiver, type CopyResult } from './archiver.ts';
export { type ArchiveAudit, type AuditOptions, auditArchive } from './audit.ts';
export { checkHandover, parseHandover } from './handover.ts';
export { locateArchive } from './locate.ts';
export { httpSource, readSmallFile } from './source.ts';
