/** The HTTP server behind every listener, with its limits, request checks and responses. */
export * from './body.ts';
export * from './caching.ts';
export * from './callers.ts';
export * from './certificate.ts';
export type { EarlyRejection } from './connections.ts';
export * from './forwarded.ts';
export * from './hosts.ts';
export { MemoryQuota } from './memory-quota.ts';
export * from './methods.ts';
export * from './operations.ts';
export * from './replies.ts';
export * from './server.ts';
export * from './watched-file.ts';
