/**
 * Runs before each test file. Gives the file its own directory for the logs of the processes that
 * it starts, so that `npm test` can keep the logs of a failed file and delete the others.
 */
import { join, relative } from 'node:path';
import { expect } from 'vitest';

const { TEST_LOGS_ROOT: root } = process.env;
const { testPath } = expect.getState();
if (root !== undefined && testPath !== undefined) {
  process.env.TEST_LOGS = join(root, relative(join(import.meta.dirname, '..', '..'), testPath));
}
