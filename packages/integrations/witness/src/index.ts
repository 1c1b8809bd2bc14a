/** Cosigns the checkpoints of a channel after checking that its log is append-only. */
export * from './collector.ts';
export * from './http-log.ts';
export * from './log-key.ts';
export type { Problem } from './outside-witness.ts';
export * from './server.ts';
export * from './witness-key.ts';
export * from './witnessed-channel.ts';
export * from './witnessed-proof.ts';
