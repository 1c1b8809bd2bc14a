/**
 * Exports for other packages and repository scripts: the entry point, the commands, and the helpers
 * that find and start nats-server.
 */

export {
  clusterDirectoryAt,
  ensureNatsServer,
  findNatsServer,
  natsServerEnvironment,
} from '@cairn/cluster';
export type { Command, Option, Session } from '@cairn/command';
export { type Terminal, terminalOn } from '@cairn/command/terminal';
export { commands } from './commands/index.ts';
export { cairnVersion } from './commands/version.ts';
export { main, run } from './main.ts';
