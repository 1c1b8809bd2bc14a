/**
 * Exports the orderer, whose I/O is injected through ports, and the helpers that a process needs to
 * run and monitor it.
 */

export { damageIn } from './blocks/damage.ts';
export { channelToCreateOf } from './joining/bootstrap.ts';
export type {
  BackupCopy,
  BackupOutcome,
  Backups,
  Download,
  DownloadRequest,
  Downloads,
} from './maintenance/backup.ts';
export * from './monitoring/readiness.ts';
export { Orderer, type OrdererOptions } from './orderer.ts';
export type * from './ports.ts';
export { type FrameVersion, type Release, thisRelease } from './release.ts';
export { respondRejection } from './requests/replies.ts';
export { countReason, type Logger, silentLogger } from './telemetry.ts';
