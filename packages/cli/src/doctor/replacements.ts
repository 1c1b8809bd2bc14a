/** Reports a replacement of a machine that has not finished. */
import { type ClusterDirectory, readMachines } from '@cairn/cluster';
import { type Finding, finding } from './finding.ts';

export const examineReplacements = (clusterDir: ClusterDirectory): Finding[] =>
  (readMachines(clusterDir) ?? [])
    .filter(({ returnsTo }) => returnsTo !== undefined)
    .map(({ name }) => {
      const text =
        'Its machine is being replaced. Its channels run without it until that completes.';
      return finding('keys', name, 'warning', text, `Repeat "cairn orderer replace ${name}".`);
    });
