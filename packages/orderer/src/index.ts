/**
 * The package's public API: the orderer with injected ports, the orderer as a process, and its
 * settings.
 */

export { StartError, type StartErrorCode } from './errors.ts';
export { Orderer, type OrdererOptions } from './orderer.ts';
export type {
  Archive,
  ArchiveAnswer,
  ArchiveRead,
  ArchiveSettings,
  Clock,
  Ports,
  Random,
} from './ports.ts';
export { type RunningOrderer, type RunOptions, runOrderer } from './process/run-orderer.ts';
export * from './process/settings.ts';
export { SignatureThreads } from './process/signature-threads.ts';
export { type FrameVersion, type Release, thisRelease } from './release.ts';
export type { OrdererTelemetry } from './telemetry.ts';
