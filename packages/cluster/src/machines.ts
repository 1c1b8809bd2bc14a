/** The entry point for deployments on machines. It is separate from the index because it loads LMDB. */
export { claimCluster } from './machines/claim.ts';
export * from './machines/control.ts';
export * from './machines/deploy.ts';
export { findUnlistedAddresses, SHUTDOWN_ADVICE } from './machines/former-hosts.ts';
export * from './machines/members.ts';
export type { DeployContext } from './machines/quorum.ts';
export * from './machines/remote-key.ts';
export { restoreOrderer } from './machines/restore.ts';
export * from './machines/retire.ts';
export { targetsOf } from './machines/rollout.ts';
export { prepareMachines } from './machines/setup.ts';
