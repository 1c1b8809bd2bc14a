/** Finds the external programs that a comparison needs. */
import { say } from '../bench.ts';
import { etcdVersion } from './etcd-cluster.ts';
import { syncedJetStreamVersion } from './jetstream-cluster.ts';
import { wrkVersion } from './wrk.ts';

/** Prints the version of each external program, and drops the systems whose program is missing. */
export function findInstalled<System extends string>(requested: readonly System[]): System[] {
  const tools = [
    { system: 'rest', name: 'wrk', find: wrkVersion, install: 'apt-get install wrk' },
    { system: 'etcd', name: 'etcd', find: etcdVersion, install: 'apt-get install etcd-server' },
    {
      system: 'jetstream',
      name: 'nats-server 2.10 or later',
      find: syncedJetStreamVersion,
      install: '.ci/newest-nats DIRECTORY, and set NATS_SERVER_BIN',
    },
  ] as const;
  const systems = new Set<string>(requested);
  for (const { system, name, find, install } of tools) {
    if (!systems.has(system)) continue;
    const version = find();
    say(version ?? `Skipping ${system}, because ${name} is not installed. Run: ${install}`);
    if (version === null) systems.delete(system);
  }
  return requested.filter((system) => systems.has(system));
}
