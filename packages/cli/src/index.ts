/**
 * Exports for other packages and the scripts at the root: the entry point, the commands, and how
 * nats-server is found and started.
 */

export {
  clusterDirectoryAt,
  ensureNatsServer,
  findNatsServer,
  natsServerEnvironment,
} from '@cairn/cluster';
export type { Command, Option, Session } from './command.ts';
export { commands } from './commands/index.ts';
export { cairnVersion } from './commands/version.ts';
export { main, run } from './main.ts';
export { postgresMetrics } from './postgres-operations.ts';
export { type Terminal, terminalOn } from './terminal.ts';
