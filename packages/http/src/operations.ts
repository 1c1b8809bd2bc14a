/** The small listener on which a tool serves its probes and metrics. */
import { AllowedHosts } from './hosts.ts';
import { type RunningServer, startServer } from './server.ts';

export interface OperationsAddress {
  readonly host: string;
  readonly port: number;
  /** Host names to accept in addition to `host`, localhost and IP addresses. */
  readonly hosts?: readonly string[] | undefined;
}

/** Starts a listener with the same limits as an orderer's. Throws `PORT_IN_USE`. */
export function serveOperations(
  { host, port, hosts = [] }: OperationsAddress,
  respond: (path: string, method: string) => Promise<Response>,
): Promise<RunningServer> {
  return startServer(
    { fetch: ({ url, method }) => respond(new URL(url).pathname, method) },
    { host, port, setting: '--operations-', hosts: new AllowedHosts([host, ...hosts]) },
  );
}
