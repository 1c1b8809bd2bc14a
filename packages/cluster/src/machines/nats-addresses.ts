/** Edits the lists of NATS servers in the environment files. Call it only inside `withFileLock`. */
import { requireClusterFile } from '../directory/cluster-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { readEnvironmentText, setVariables, sharedVariables, variablesIn } from './environment.ts';

const LISTS = ['NATS_ROUTES', 'CAIRN_NATS_SERVERS'];

/** Returns whether the shared settings list a server on this host, or undefined if they list none. */
export function isNatsListed(clusterDir: ClusterDirectory, host: string): boolean | undefined {
  const { NATS_ROUTES: routes, CAIRN_NATS_SERVERS: servers } = sharedVariables(clusterDir);
  return (routes ?? servers)?.includes(`//${host}:`);
}

/** Replaces each URL of `from` with one for each of `hosts`, in every list. */
function replaceHost(clusterDir: ClusterDirectory, from: string, hosts: readonly string[]): void {
  const own = requireClusterFile(clusterDir).orderers.map(({ name }) =>
    clusterDir.ordererEnvironment(name),
  );
  const edit = (list: string) =>
    list.replace(/[^[\]]+/, (urls) => {
      const edited = (urls.match(/[^\s,]+/g) ?? []).flatMap((url) =>
        hosts.map((host) => url.replace(`//${from}:`, `//${host}:`)),
      );
      return [...new Set(edited)].join(',');
    });
  for (const path of [clusterDir.sharedEnvironment, ...own]) {
    const edited = Object.entries(variablesIn(readEnvironmentText(path)))
      .filter(([name, list]) => LISTS.includes(name) && list.includes(`//${from}:`))
      .map(([name, list]) => [name, edit(list)]);
    if (edited.length > 0) setVariables(path, Object.fromEntries(edited));
  }
}

/** Points the lists at the new host of a NATS server. */
export function moveNatsAddress(clusterDir: ClusterDirectory, from: string, to: string): void {
  if (from !== to) replaceHost(clusterDir, from, [to]);
}

/** Lists the server on `host` wherever the server on `peer` is listed. */
export const addNatsAddress = (clusterDir: ClusterDirectory, peer: string, host: string): void =>
  replaceHost(clusterDir, peer, [peer, host]);
