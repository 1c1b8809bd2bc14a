/** The layout of a cluster directory (`--dir` or CAIRN_DIR, by default `./.cairn`). */
import { join, resolve } from 'node:path';

/** The names of the built-in users and of the processes other than orderers. */
export const clientName = 'client';
export const administratorName = 'admin';
/** Contains a dot, so it cannot collide with a user name. */
export const spareAdministratorName = 'admin.spare';
export const natsServerName = 'nats-server';
export const consoleName = 'console';

export type ClusterDirectory = ReturnType<typeof clusterDirectoryAt>;

export function clusterDirectoryAt(path: string) {
  const directory = resolve(path);
  const inside = (...parts: string[]): string => join(directory, ...parts);
  const key = (file: string): string => inside('keys', file);
  return {
    directory,
    /** Lists the cluster's processes and addresses, for users and applications. */
    clusterFile: inside('cluster.json'),
    keysDirectory: inside('keys'),
    channelsDirectory: inside('channels'),
    logsDirectory: inside('logs'),
    runDirectory: inside('run'),
    natsConfiguration: inside('nats', 'nats-server.conf'),
    natsProgram: inside('nats', 'nats-server'),
    /** Contains only the users, so that another NATS server's configuration can include it. */
    natsUsers: inside('nats', 'users.conf'),
    /** Lists the same users' permissions, for the tools that issue JWTs in operator mode. */
    natsPermissions: inside('nats', 'permissions.tsv'),
    /** The password with which clustered NATS servers authenticate each other. */
    natsRoutePassword: inside('nats', 'route.password'),
    /** The routes to all organizations, and the certificate authorities that may open one. */
    natsRoutes: inside('nats', 'routes.conf'),
    natsRouteAuthorities: inside('nats', 'route-ca.pem'),
    /** The certificate authority of the NATS servers. Its key may be kept offline. */
    authority: inside('tls', 'ca.pem'),
    authorityKey: inside('tls', 'ca.key'),
    /** For the routes between organizations. `export` creates them, unless the operator has. */
    natsCertificate: inside('tls', 'nats.pem'),
    natsKey: inside('tls', 'nats.key'),
    /** Lists the machines of a deployment. The next eight paths belong to a deployment too. */
    machinesFile: inside('machines.json'),
    revision: inside('revision'),
    /** Lists the deployments that were made from this directory, or before it was copied. */
    deployments: inside('deployments'),
    /** A copy of the package that the machines run. */
    package: inside('package.tgz'),
    sharedEnvironment: inside('cairn.env'),
    ordererEnvironment: (orderer: string) => inside(`${orderer}.env`),
    /** The operator's replacement for the supplied `nats-tls.conf`. */
    natsTlsConfiguration: inside('nats', 'nats-tls.conf'),
    /** The certificate chain of the REST API, followed by its key. */
    httpsCertificate: inside('https.pem'),
    prometheusDirectory: inside('prometheus'),
    /** Names the directory's organization. A cluster with one owner has no such file. */
    ownOrganization: inside('organization.json'),
    /** Holds the files of the added organizations, and the directory's own latest export. */
    organizationsDirectory: inside('organizations'),
    organization: (name: string) => inside('organizations', `${name}.yaml`),
    /**
     * Holds each organization's latest file that names its writers. It outlives the organization's
     * removal, and release 0.14, which drops the names, does not touch it.
     */
    writersDirectory: inside('organizations', 'writers'),
    writersFile: (name: string) => inside('organizations', 'writers', `${name}.yaml`),
    /** An earlier file that names writers which its successor omits. Only people read it. */
    supersededWritersFile: (name: string, exportedAt: string) =>
      inside('organizations', 'superseded', `${name}.${exportedAt.replaceAll(':', '')}.yaml`),
    /** Lists the names and public keys of the applications' NATS users. */
    users: inside('users.json'),
    /** Lists the users of the REST API and the hashes of their tokens. */
    httpUsers: inside('http-users.json'),
    httpAccess: inside('http-access.json'),
    loginSeed: (name: string) => key(`${name}.nk`),
    signingSeed: (name: string) => key(`${name}.signing.nk`),
    /** The public key of an orderer whose signing seed was generated on another machine. */
    signingKey: (name: string) => key(`${name}.signing.pub`),
    /**
     * The seed of a removed user. It is kept because a channel may still list the key as a writer.
     */
    removedSigningSeed: (publicKey: string) => key(`${publicKey}.removed.nk`),
    /**
     * The public key of the spare administrator, whose seed is stored elsewhere. Clusters created
     * without a spare set no admins policy.
     */
    spareAdministrator: key(`${spareAdministratorName}.pub`),
    /**
     * The administrators of new channels, one key per line, for machines without an administrator
     * seed.
     */
    administrators: key('administrators.pub'),
    /** These two files hold the next signing seed and the remaining work during a key rotation. */
    nextSigningSeed: (name: string) => key(`${name}.next.nk`),
    rotation: (name: string) => key(`${name}.rotation.json`),
    token: (name: string) => key(`${name}.token`),
    controlsKey: key('console.key'),
    definition: (channel: string) => inside('channels', `${channel}.yaml`),
    genesis: (channel: string) => inside('channels', `${channel}.genesis`),
    removedGenesis: (channel: string) => inside('channels', `${channel}.removed`),
    withdrawnGenesis: (channel: string) => inside('channels', `${channel}.withdrawn`),
    /** The latest trusted state shown for a channel. The next state must extend it. */
    state: (channel: string) => inside('channels', `${channel}.state`),
    ordererFile: (orderer: string) => inside('orderers', `${orderer}.yaml`),
    pinnedGenesis: (orderer: string, channel: string) =>
      inside('orderers', `${orderer}.${channel}.genesis`),
    data: (orderer: string) => inside('data', orderer),
    removedOrderer: (orderer: string) => inside('removed', orderer),
    log: (name: string) => inside('logs', `${name}.log`),
    run: (name: string) => inside('run', `${name}.json`),
  };
}
