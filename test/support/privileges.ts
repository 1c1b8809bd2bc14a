/** Detects whether a test can drop the privileges of root. */
import { spawnSync } from 'node:child_process';

/**
 * False if the tests run as root on a Node.js that cannot switch users. Builds of Node.js 20 that
 * use a shared libuv, such as conda-forge's, disable `process.setuid` (CVE-2024-22017).
 */
export const canBeUnprivileged =
  process.getuid?.() !== 0 || spawnSync(process.execPath, ['-e', 'process.setuid(0)']).status === 0;
