/**
 * Three etcd members with default settings, which sync before they acknowledge. Clients connect to
 * the leader, so that no write needs an extra hop.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { type PeerCluster, peerClusterOf } from './peer-cluster.ts';
import type { Workspace } from './workspace.ts';

const NAMES = ['member1', 'member2', 'member3'];
const START_TIMEOUT_MS = 30_000;

/** Returns null if etcd is not installed. */
export function etcdVersion(): string | null {
  const { stdout, status } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  return status === 0 ? (stdout.split('\n')[0]?.replace(' Version:', '') ?? null) : null;
}

/** The members' data `directories` default to new ones in the workspace. */
export async function startEtcd(
  workspace: Workspace,
  directories?: readonly string[],
): Promise<PeerCluster> {
  const folder = join(workspace.folder, 'etcd');
  mkdirSync(folder, { recursive: true });
  const ports = await freePorts(2 * NAMES.length);
  const addresses = ports.map((port) => `http://127.0.0.1:${port}`);
  const clientUrls = addresses.slice(0, NAMES.length);
  const peerUrls = addresses.slice(NAMES.length);
  const members: (GuardedProcess & { name: string; url: string })[] = [];
  workspace.defer(() => Promise.all(members.map((member) => member.kill())));
  try {
    const cluster = NAMES.map((name, i) => `${name}=${peerUrls[i]}`).join(',');
    for (const [i, name] of NAMES.entries()) {
      const directory = directories?.[i] ?? join(folder, name);
      const parameters = [
        ...['--name', name, '--data-dir', directory, '--log-level', 'error'],
        ...['--listen-client-urls', clientUrls[i]!, '--advertise-client-urls', clientUrls[i]!],
        ...['--listen-peer-urls', peerUrls[i]!, '--initial-advertise-peer-urls', peerUrls[i]!],
        ...['--initial-cluster', cluster],
      ];
      const outputFile = join(folder, `${name}.output`);
      const member = await startGuarded({ command: 'etcd', parameters, outputFile });
      members.push({ name, url: clientUrls[i]!, ...member });
    }
    const leader = await until('etcd has a leader', () => leaderOf(clientUrls), START_TIMEOUT_MS);
    return peerClusterOf(members, leader);
  } catch (error) {
    const outputs = members.map(({ name, output }) => `${name}: ${output()}`).join('\n');
    throw new Error(`etcd did not start:\n${outputs}`, { cause: error });
  }
}

/** Returns the leader's position if all members agree on it, or null. */
async function leaderOf(urls: readonly string[]): Promise<number | null> {
  const states = await Promise.all(urls.map(stateOf));
  const leader = states.findIndex((state) => state !== null && state.own === state.leader);
  const isAgreed = leader >= 0 && states.every((state) => state?.leader === states[leader]?.own);
  return isAgreed ? leader : null;
}

interface MemberState {
  readonly own: string;
  readonly leader: string;
}

/** Returns null if the member does not respond. */
async function stateOf(url: string): Promise<MemberState | null> {
  try {
    const response = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' });
    const status = (await response.json()) as { header?: { member_id?: string }; leader?: string };
    const { header, leader } = status;
    if (header?.member_id === undefined || leader === undefined) return null;
    return { own: header.member_id, leader };
  } catch {
    return null;
  }
}
