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
export { commands } from './commands/index.ts';
export { cairnVersion } from './commands/version.ts';
export type { Command, Option, Session } from './framework/command.ts';
export {
  actionsOf,
  describeOption,
  groupOptions,
  listConnectionOptions,
  optionsOfAction,
  syntaxOf,
} from './framework/usage.ts';
export { main, run } from './main.ts';
export { type Terminal, terminalOn } from './terminal/terminal.ts';
