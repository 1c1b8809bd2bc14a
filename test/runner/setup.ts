/** Runs before each test file. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';

/**
 * Vitest compares byte arrays key by key, which is slow for a block. Arrays that differ are still
 * left to vitest.
 */
function areSameBytes(left: unknown, right: unknown): true | undefined {
  if (!(left instanceof Uint8Array && right instanceof Uint8Array)) return undefined;
  return (left.constructor === right.constructor && Buffer.compare(left, right) === 0) || undefined;
}

// A worker keeps its testers from one file to the next.
const registered = Symbol.for('cairn.test.areSameBytes');
if (!(registered in globalThis)) expect.addEqualityTesters([areSameBytes]);
Object.assign(globalThis, { [registered]: true });

// Each file has its own directory for the logs of the processes that it starts, so that `npm test`
// can keep the logs of a failed file and delete the others.
const { TEST_LOGS_ROOT: root } = process.env;
const { testPath } = expect.getState();
if (root !== undefined && testPath !== undefined) {
  process.env.TEST_LOGS = join(root, relative(join(import.meta.dirname, '..', '..'), testPath));
  // If the file hangs, supervisor.js kills this process.
  mkdirSync(dirname(process.env.TEST_LOGS), { recursive: true });
  writeFileSync(`${process.env.TEST_LOGS}.pid`, `${process.pid}`);
  if (process.env.TEST_ADMITTED_BY === `${process.ppid}`) {
    while (!existsSync(`${process.env.TEST_LOGS}.admitted`)) await sleep(20);
  }
}

// Every Node.js process parses these certificates at startup, and only npm needs them.
const installsPackages =
  /\/(generated-clients|clone-install|image[\w-]*|[\w-]*machines?|packages|tutorial|verification|watch\/[\w-]+)\.long\./;
if (!installsPackages.test(testPath ?? '')) delete process.env.NODE_EXTRA_CA_CERTS;
