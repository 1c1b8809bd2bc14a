/**
 * Starts the slowest long tests first, so that a run does not end with one busy worker. In a fresh
 * checkout, vitest knows no durations and starts small files last, although some of them are the slowest.
 */
import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** These files take minutes each, and load the machine in bursts. */
const DEPLOYMENT = /^test\/deploy\/(image|[\w-]*machine)/;
/** Starts the deployments early, but not all at the same time. */
const FILES_PER_DEPLOYMENT = 10;

/** The other files start in this order. Within a group, vitest's order applies. */
const GROUPS = [
  /^test\/(chaos|monitoring|deploy|releases|docs)\//,
  // The remaining tests of real processes are shorter.
  /^(?!test\/simulation|packages\/orderer|packages\/cli\/test\/outages)/,
  // Tests in virtual time keep every core busy until the end. The orderer's are the shortest.
  /^(test\/simulation|packages\/cli\/test\/outages)\//,
  /^packages\/orderer\//,
];

export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const pathOf = ({ moduleId }: TestSpecification) => relative(this.ctx.config.root, moduleId);
    const groupOf = (file: TestSpecification) => GROUPS.findIndex((it) => it.test(pathOf(file)));
    const sorted = await super.sort(files);
    const deployments = sorted.filter((file) => DEPLOYMENT.test(pathOf(file)));
    const order = sorted
      .filter((file) => !deployments.includes(file))
      .sort((one, other) => groupOf(one) - groupOf(other));
    for (const [at, file] of deployments.entries())
      order.splice(at * FILES_PER_DEPLOYMENT, 0, file);
    return order;
  }
}
