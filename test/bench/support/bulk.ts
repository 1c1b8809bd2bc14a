/** Measures a saturating load from one client process. */
import type { BulkPlan, BulkReport, BulkRequest } from './bulk-process.ts';
import { type ProcessGroups, startCpuMeter } from './cpu-time.ts';
import { settleDisk } from './machine.ts';
import type { Figures } from './report.ts';
import { sum } from './statistics.ts';
import { startWorker } from './worker.ts';
import type { Workspace } from './workspace.ts';

export const THROUGHPUT = 'Records/s';

export interface BulkClient {
  measure(request: BulkRequest, servers: ProcessGroups): Promise<Figures>;
  stop(): Promise<void>;
}

export async function startBulkClient(
  workspace: Workspace,
  plan: BulkPlan,
  nodeOptions: readonly string[] = [],
): Promise<BulkClient> {
  const script = new URL('./bulk-process.js', import.meta.url);
  const worker = await startWorker<BulkRequest, BulkReport>(workspace, script, plan, nodeOptions);
  return {
    async measure(request, servers) {
      settleDisk();
      const readCpuUs = startCpuMeter({ ...servers, client: [worker] });
      const { records, seconds, p50, p99 } = await worker.request(request);
      const cpuUs = readCpuUs(records);
      return {
        [THROUGHPUT]: records / seconds,
        'p50, ms': p50,
        'p99, ms': p99,
        'CPU, µs/record': sum(Object.values(cpuUs)),
        ...Object.fromEntries(Object.entries(cpuUs).map(([role, us]) => [`CPU of ${role}`, us])),
      };
    },
    stop: worker.stop,
  };
}
