/** Starts the client processes, and collects their observations. */
import { thisCheckout } from '../support/checkout.ts';
import type { NamedProcess } from '../support/cpu-time.ts';
import { startWorker, type Worker } from '../support/worker.ts';
import type { Workspace } from '../support/workspace.ts';
import type { ClientPlan, ClientReport, ClientRequest } from './client-process.ts';
import type { Deployment } from './deployment.ts';
import type { Observations } from './observations.ts';

type Client = NamedProcess & Worker<ClientRequest, ClientReport>;

export class Clients {
  readonly observed: Observations = { receipts: [], failures: [], streams: [], calls: {} };
  readonly processes: readonly Client[];

  private constructor(processes: readonly Client[]) {
    this.processes = processes;
  }

  static async start(workspace: Workspace, deployment: Deployment, loadPercent: number) {
    const { channels, gatewayUrl, natsUrl, clientLink, previousRelease } = deployment;
    const common = {
      checkout: thisCheckout,
      natsUrl,
      gatewayUrl,
      usesRest: false,
      keepsStreamsOpen: false,
      channels,
      loadPercent,
    };
    const plans: ClientPlan[] = [
      { ...common, name: 'client', usesRest: true },
      { ...common, name: 'far client', natsUrl: clientLink.url, keepsStreamsOpen: true },
      { ...common, name: 'old client', checkout: previousRelease ?? thisCheckout },
    ];
    if (previousRelease === null) plans.pop();
    const script = new URL('./client-process.js', import.meta.url);
    const start = async (plan: ClientPlan): Promise<Client> => ({
      name: plan.name,
      ...(await startWorker<ClientRequest, ClientReport>(workspace, script, plan)),
    });
    return new Clients(await Promise.all(plans.map(start)));
  }

  /** Adds the latest reports to `observed`, and returns whether all calls have stopped. */
  async collect(request: ClientRequest = { stopCalls: false }): Promise<boolean> {
    const reports = await Promise.all(this.processes.map((client) => client.request(request)));
    const { observed } = this;
    for (const { receipts, failures, streams, calls } of reports) {
      for (const receipt of receipts) observed.receipts.push(receipt);
      for (const failure of failures) observed.failures.push(failure);
      for (const stream of streams) {
        const known = observed.streams.find(({ name }) => name === stream.name);
        if (known === undefined) observed.streams.push(stream);
        else for (const item of stream.items) known.items.push(item);
      }
      Object.assign(observed.calls, calls);
    }
    return reports.every(({ hasStoppedCalls }) => hasStoppedCalls);
  }
}
