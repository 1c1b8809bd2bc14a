/** A worker whose callers share one connection. */
import { type CallerPlan, runCallers } from '../support/callers.ts';
import { serve } from '../support/worker.ts';
import { type ClientPlan, connectClient, type Operation } from './clients.ts';

export interface CallerRequest extends CallerPlan {
  readonly operation: Operation;
}

await serve(async (plan: ClientPlan) => {
  const operations = await connectClient(plan);
  return async (request: CallerRequest) => {
    const prepare = operations[request.operation];
    if (prepare === undefined) throw new Error(`${plan.system} cannot ${request.operation}.`);
    const ended = new AbortController();
    return runCallers(await prepare(ended.signal), request).finally(() => ended.abort());
  };
});
