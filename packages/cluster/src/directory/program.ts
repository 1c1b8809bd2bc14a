/** Locates the `cairn` executable, which runs the orderers and the console as child processes. */
import { fileURLToPath } from 'node:url';

/** The relative path is the same from `src/directory` and `dist/directory`. */
export const cairnExecutable = fileURLToPath(new URL('../../../cli/bin/cairn.js', import.meta.url));

/**
 * Removes the CAIRN_* variables. Settings such as CAIRN_HTTP_PORT apply to the command that starts
 * the orderers, not to each orderer.
 */
export function environmentWithoutSettings(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const kept = Object.entries(environment).filter(([name]) => !name.startsWith('CAIRN_'));
  return Object.fromEntries(kept);
}
