/** Manages a local cluster: its directory, processes, users, keys and channel configuration. */

export * from './channels/administration.ts';
export * from './channels/apply-change-file.ts';
export * from './channels/approvals.ts';
export * from './channels/change.ts';
export * from './channels/change-file.ts';
export * from './channels/create.ts';
export * from './channels/differences.ts';
export { requireLeaders, waitForElections } from './channels/elections.ts';
export * from './channels/inventory.ts';
export * from './channels/member-changes.ts';
export * from './channels/member-keys.ts';
export * from './channels/numeric-settings.ts';
export * from './channels/plan.ts';
export * from './channels/policies.ts';
export * from './channels/queries.ts';
export * from './channels/recover.ts';
export * from './channels/recovery-review.ts';
export * from './channels/recreated.ts';
export type { ReplacedFork } from './channels/rejoin.ts';
export * from './channels/remove.ts';
export * from './channels/roles.ts';
export * from './channels/stale-copies.ts';
export * from './channels/state.ts';
export * from './channels/transfer-leadership.ts';
export * from './channels/writer-policy.ts';
export * from './connection.ts';
export * from './directory/access.ts';
export * from './directory/channel-file.ts';
export * from './directory/cluster-file.ts';
export * from './directory/genesis.ts';
export * from './directory/keys.ts';
export { listingOf } from './directory/listing.ts';
export * from './directory/lock.ts';
export * from './directory/machines-file.ts';
export * from './directory/orderer-file.ts';
export * from './directory/orderer-setup.ts';
export * from './directory/organization-file.ts';
export * from './directory/organizations.ts';
export * from './directory/own-organization.ts';
export * from './directory/paths.ts';
export * from './directory/ports.ts';
export { prefixInEffect } from './directory/prefix.ts';
export * from './directory/processes.ts';
export * from './directory/program.ts';
export * from './directory/stored-data.ts';
export type { SystemdUnit } from './directory/systemd-unit.ts';
export * from './directory/user-lists.ts';
export * from './directory/writers.ts';
export * from './lifecycle/administrator-key.ts';
export * from './lifecycle/backup.ts';
export * from './lifecycle/create-channels.ts';
export * from './lifecycle/download-backup.ts';
export * from './lifecycle/init.ts';
export * from './lifecycle/join-channel.ts';
export { explainRemovedChannels } from './lifecycle/leftover-copies.ts';
export * from './lifecycle/nats-server.ts';
export * from './lifecycle/organizations.ts';
export * from './lifecycle/readiness.ts';
export * from './lifecycle/rotate-all.ts';
export {
  adviseOnAuthority,
  adviseOnCertificate,
  readOwnAuthority,
  usesRouteCertificate,
} from './lifecycle/route-certificate.ts';
export * from './lifecycle/shared-channels.ts';
export * from './lifecycle/start.ts';
export * from './lifecycle/stop.ts';
export * from './lifecycle/survey.ts';
export * from './lifecycle/up.ts';
export * from './lifecycle/users.ts';
export * from './lifecycle/withdraw.ts';
export * from './observer.ts';
