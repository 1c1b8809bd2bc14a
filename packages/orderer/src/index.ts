/**
 * Exports the orderer, whose I/O is injected through ports, and the helpers that a process needs to
 * run and monitor it.
 */

export { damageIn } from './blocks/damage.ts';
export type { BackupOutcome, Backups } from './endpoints/backup.ts';
export { channelToCreateOf } from './joining/bootstrap.ts';
export { Orderer, type OrdererOptions } from './orderer.ts';
export type * from './ports.ts';
export * from './readiness.ts';
export { type FrameVersion, type Release, thisRelease } from './release.ts';
export { countReason, type Logger, silentLogger } from './telemetry.ts';
