/** How `cairn` starts itself again as another process. */
import { fileURLToPath } from 'node:url';

/** The start script, which has the same relative path from `src/home` and `dist/home`. */
export const cairnExecutable = fileURLToPath(new URL('../../../cli/bin/cairn.js', import.meta.url));

/** Variables such as CAIRN_HTTP_PORT are for the command that starts the orderers, not for them. */
export function environmentWithoutSettings(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const kept = Object.entries(environment).filter(([name]) => !name.startsWith('CAIRN_'));
  return Object.fromEntries(kept);
}
