/**
 * Gives advice that depends on where the cluster runs. Other packages cannot know that, so their
 * messages suggest `cairn up` only about the processes that it starts.
 */
import { isLocalCluster, START_ADVICE } from '@cairn/client/internal';
import { type ClusterDirectory, readMachines } from '@cairn/cluster';
import type { Terminal } from '../terminal/terminal.ts';
import { withTypedCommands } from './typed-commands.ts';

/** The options that select a cluster. A command that lacks one of them still sees its variable. */
export interface ClusterChoice {
  readonly dir?: string | undefined;
  readonly server?: string | undefined;
  readonly context?: string | undefined;
}

/** Returns whether the cluster is one that `cairn up` starts. */
export const isLocal = ({ dir, server, context }: ClusterChoice, terminal: Terminal): boolean =>
  isLocalCluster({ directory: dir, servers: server, context }, terminal.environment);

const adviceByCode: Readonly<Record<string, string>> = {
  NO_NATS: START_ADVICE,
  NOT_RUNNING: START_ADVICE,
  NOT_INITIALISED: 'For a local cluster, run "cairn up" to create and start one.',
};

/** Returns the sentence to append to an error that `cairn up` would fix, or null. */
export function adviseOnError(code: string, choice: ClusterChoice, terminal: Terminal) {
  const advice = adviceByCode[code];
  return advice !== undefined && isLocal(choice, terminal) ? advice : null;
}

export const DEPLOY_ADVICE = 'Run "cairn deploy" to apply the change.';

export function describeUsersUpdate(clusterDir: ClusterDirectory, terminal: Terminal): string {
  if (readMachines(clusterDir)?.some(({ runsNats }) => runsNats))
    return withTypedCommands(terminal, DEPLOY_ADVICE);
  const { natsUsers, natsPermissions } = clusterDir;
  return `If you run your own NATS servers, copy ${natsUsers} to them and reload them. In operator mode, issue or revoke users to match ${natsPermissions}.`;
}

/** For commands that see only the processes and logs of a local cluster. */
export const describeRemote = ({ directory }: ClusterDirectory): string =>
  `This command covers only processes that were started from ${directory}. For an orderer on another machine, use its service manager, such as systemctl and journalctl.`;
