/** Starts `cairn gateway` in front of a cluster. */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { freePorts } from '../../support/ports.ts';
import type { CairnCluster } from './cairn-cluster.ts';
import type { Workspace } from './workspace.ts';

/** A cluster from `cairn up` also has a users file when it requires no token. */
export function writeUsersFile(path: string, token: string | null): void {
  const users = (token === null ? [] : [token]).map((text) => ({
    name: 'bench',
    tokenSha256: createHash('sha256').update(text).digest('hex'),
    maySubmit: true,
    channels: null,
  }));
  writeFileSync(path, JSON.stringify({ tokensRequired: token !== null, users }));
}

export interface GatewayOptions {
  /** Defaults to the cluster's NATS server. */
  readonly natsUrl?: string;
  readonly nodeOptions?: readonly string[];
}

export async function startGateway(
  workspace: Workspace,
  cluster: CairnCluster,
  usersFile: string,
  { natsUrl = cluster.broker.url, nodeOptions = [] }: GatewayOptions = {},
) {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const settings = ['--server', natsUrl, '--users-file', usersFile];
  const gateway = await cluster.startCli(
    ['gateway', '--port', String(port), ...settings],
    nodeOptions,
  );
  workspace.defer(() => gateway.kill());
  const isSettled = async () =>
    !gateway.isRunning() || (await fetch(url, { method: 'HEAD' })).status > 0;
  await cluster.orderers[0]!.waitFor('the gateway started', isSettled, 50);
  if (!gateway.isRunning()) throw new Error(`The gateway exited:\n${gateway.output()}`);
  const stop = () => {
    gateway.signal('SIGTERM');
    return gateway.ended;
  };
  return { name: 'gateway', url, pid: gateway.pid, stop, kill: () => gateway.kill() };
}
