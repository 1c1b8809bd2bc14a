/** The paths in the state directory of a local cluster (`--dir`, CAIRN_DIR, default `./.cairn`). */
import { join, resolve } from 'node:path';

/** Names of processes and users in a home that are not orderers. */
export const clientName = 'client';
export const administratorName = 'admin';
/** With a dot, which no user's name has. */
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
    /** What runs where, for people and programs. */
    clusterFile: inside('cluster.json'),
    keysDirectory: inside('keys'),
    channelsDirectory: inside('channels'),
    logsDirectory: inside('logs'),
    runDirectory: inside('run'),
    natsConfiguration: inside('nats', 'nats-server.conf'),
    natsProgram: inside('nats', 'nats-server'),
    /** Only the users, for inclusion in the configuration of another NATS server. */
    natsUsers: inside('nats', 'users.conf'),
    /** The applications' NATS users by name and public key. */
    users: inside('users.json'),
    /** The users of the REST API, with the hashes of their tokens. */
    httpUsers: inside('http-users.json'),
    loginSeed: (name: string) => key(`${name}.nk`),
    signingSeed: (name: string) => key(`${name}.signing.nk`),
    /** The public key of an orderer that got its signing seed on another machine. */
    signingKey: (name: string) => key(`${name}.signing.pub`),
    /** Of a user that was removed, by its public key: a channel may still name it as a writer. */
    removedSigningSeed: (publicKey: string) => key(`${publicKey}.removed.nk`),
    /** Its seed is kept elsewhere. Clusters made without one name no administrators. */
    spareAdministrator: key(`${spareAdministratorName}.pub`),
    /** Of new channels, a line each, for machines without an administrator's seed. */
    administrators: key('administrators.pub'),
    /** The next signing seed of an orderer, and what is left to do, while its key is being replaced. */
    nextSigningSeed: (name: string) => key(`${name}.next.nk`),
    rotation: (name: string) => key(`${name}.rotation.json`),
    token: (name: string) => key(`${name}.token`),
    controlsKey: key('console.key'),
    definition: (channel: string) => inside('channels', `${channel}.yaml`),
    genesis: (channel: string) => inside('channels', `${channel}.genesis`),
    removedGenesis: (channel: string) => inside('channels', `${channel}.removed`),
    /** The newest state of a channel that was shown: the next one continues it. */
    state: (channel: string) => inside('channels', `${channel}.state`),
    ordererFile: (orderer: string) => inside('orderers', `${orderer}.yaml`),
    data: (orderer: string) => inside('data', orderer),
    removedOrderer: (orderer: string) => inside('removed', orderer),
    log: (name: string) => inside('logs', `${name}.log`),
    run: (name: string) => inside('run', `${name}.json`),
  };
}
