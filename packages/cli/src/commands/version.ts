/** `cairn version`: prints the Cairn and Node.js versions. */

import { commitHash, version } from '@cairn/platform/version';
import { z } from 'zod';
import { defineCommand } from '../framework/command.ts';
import { jsonOption } from '../framework/options.ts';

/** The version that all packages share. */
export const cairnVersion = (): string => version;

export const versionCommand = defineCommand({
  name: 'version',
  summary: 'Print the versions of cairn and Node.js',
  examples: {
    'cairn version': 'print both versions',
    'cairn version --json': 'print them as JSON',
    'cairn --version': 'print only the Cairn version',
  },
  schema: z.object({ json: jsonOption }),
  run: async () => {
    const built = commitHash();
    const { node } = process.versions;
    return {
      json: { cairn: version, commit: built, node },
      text: `cairn ${version}${built === null ? '' : `, commit ${built}`}, Node.js ${node}`,
    };
  },
});
