/**
 * Three etcd members with default settings, which sync before they acknowledge. Clients connect to
 * the leader, so that no write needs an extra hop.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '../peers/cairn-cluster.ts';
import { freePorts } from '../support/free-ports.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';

const NAMES = ['member1', 'member2', 'member3'];
const START_TIMEOUT_MS = 30_000;
const POLL_MS = 50;

/** Returns null if etcd is not installed. */
export function etcdVersion(): string | null {
  const { stdout, status } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  return status === 0 ? (stdout.split('\n')[0]?.replace(' Version:', '') ?? null) : null;
}

export async function startEtcd(folder: string): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  const ports = await freePorts(2 * NAMES.length);
  const addresses = ports.map((port) => `http://127.0.0.1:${port}`);
  const clientUrls = addresses.slice(0, NAMES.length);
  const peerUrls = addresses.slice(NAMES.length);
  const members: GuardedProcess[] = [];
  const stop = async () => {
    await Promise.all(members.map((member) => member.kill()));
  };
  try {
    const cluster = NAMES.map((name, i) => `${name}=${peerUrls[i]}`).join(',');
    for (const [i, name] of NAMES.entries()) {
      const words = [
        ...['etcd', '--name', name, '--data-dir', join(folder, name), '--log-level', 'error'],
        ...['--listen-client-urls', clientUrls[i]!, '--advertise-client-urls', clientUrls[i]!],
        ...['--listen-peer-urls', peerUrls[i]!, '--initial-advertise-peer-urls', peerUrls[i]!],
        ...['--initial-cluster', cluster],
      ];
      members.push(await startGuarded({ name, words, outputFile: join(folder, `${name}.output`) }));
    }
    const leader = await untilLed(clientUrls, members);
    const processes = members.map(({ name, pid }, i) => ({
      name: `${i === leader ? 'leader' : 'follower'} ${name}`,
      pid,
    }));
    return { url: clientUrls[leader]!, processes, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Returns the leader's position once all members agree on it. */
async function untilLed(
  urls: readonly string[],
  members: readonly GuardedProcess[],
): Promise<number> {
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  while (performance.now() < deadlineMs) {
    const states = await Promise.all(urls.map(stateOf));
    const leader = states.findIndex((state) => state !== null && state.own === state.leader);
    if (leader >= 0 && states.every((state) => state?.leader === states[leader]?.own)) {
      return leader;
    }
    await sleep(POLL_MS);
  }
  const outputs = members.map(({ name, output }) => `${name}: ${output()}`).join('\n');
  throw new Error(`etcd has no leader after ${START_TIMEOUT_MS} ms.\n${outputs}`);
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
