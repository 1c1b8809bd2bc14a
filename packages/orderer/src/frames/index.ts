/**
 * Encoding, authentication and fragmentation of all frames between orderers. docs/reference/nats.md
 * lists each frame's sender, receiver and reply, and the state that the receiver keeps.
 */

export * from './bytes.ts';
export * from './envelope.ts';
export * from './fragments.ts';
export * from './heads.ts';
export * from './health.ts';
export * from './heartbeats.ts';
export * from './macs.ts';
export * from './notices.ts';
export * from './raft-messages.ts';
