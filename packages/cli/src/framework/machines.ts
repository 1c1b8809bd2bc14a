/** Runs a command that changes the machines of a deployment. */
import {
  natsUrlOf,
  prefixInEffect,
  requireClusterFile,
  requireMachines,
  withProcessLock,
} from '@cairn/cluster';
import type { DeployContext } from '@cairn/cluster/machines';
import { readSeedFile } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, observerOf } from './command.ts';
import { type ConnectionInput, targetOf, withAdministration } from './connection.ts';
import { connectionOptions } from './options.ts';

export type MachinesInput = Omit<ConnectionInput, 'prefix'> & {
  readonly prefix?: string | undefined;
};

/**
 * Returns the options with which to reach the deployment's own NATS servers. A server in the
 * environment may belong to another cluster, whose quorum says nothing about these machines.
 */
export function ownConnectionInput(input: MachinesInput, session: CommandSession): ConnectionInput {
  const { clusterDir, typed = [] } = session;
  const servers = requireMachines(clusterDir).filter(({ runsNats }) => runsNats);
  const prefix = prefixInEffect(clusterDir, requireClusterFile(clusterDir));
  const own = { ...input, prefix: typed.includes('prefix') ? input.prefix! : prefix };
  if (servers.length === 0 || typed.includes('server') || typed.includes('context')) return own;
  const tlsCaFile = typed.includes('tlsCaFile') ? input.tlsCaFile : clusterDir.authority;
  return { ...own, server: servers.map(natsUrlOf).join(','), tlsCaFile };
}

export function deployContextOf(input: MachinesInput, session: CommandSession): DeployContext {
  return {
    clusterDir: session.clusterDir,
    observer: observerOf(session),
    // The addresses are read for each connection, because a replacement can change them.
    asAdministrator: (work) =>
      withAdministration(ownConnectionInput(input, session), session, work),
  };
}

/** For commands that have no connection options, and so use only the cluster directory's. */
export const defaultMachinesInput = ({ clusterDir }: CommandSession): MachinesInput =>
  z.object(connectionOptions).parse({ dir: clusterDir.directory });

/**
 * Runs `work` while no other command changes the orderers of the cluster directory. With
 * `plansFirst`, `work` itself reports when its changes begin.
 */
export function withMachines<T>(
  input: MachinesInput,
  session: CommandSession,
  work: (machines: typeof import('@cairn/cluster/machines'), context: DeployContext) => Promise<T>,
  { plansFirst = false } = {},
): Promise<T> {
  // An unreadable key must be reported before any machine changes.
  targetOf(ownConnectionInput(input, session), session);
  for (const path of input.signWith?.split(',') ?? []) readSeedFile(path.trim());
  return withProcessLock(session.clusterDir, async () => {
    const machines = await import('@cairn/cluster/machines');
    if (!plansFirst) session.effects?.begin();
    return await work(machines, deployContextOf(input, session));
  });
}
