/** Three routed NATS servers, one for each orderer, with the timers of `deploy/nats`. */
import { natsServerEnvironment } from '@cairn/cli';
import { startNatsServer, type TestNatsServer } from '../../support/nats-server.ts';
import { freePorts } from '../../support/ports.ts';
import type { Workspace } from './workspace.ts';

const SERVERS = 3;

export async function startNatsCluster(workspace: Workspace): Promise<TestNatsServer[]> {
  const ports = await freePorts(SERVERS);
  const routes = ports.map((port) => `"nats-route://127.0.0.1:${port}"`).join(', ');
  const environment = natsServerEnvironment(process.env);
  const servers: TestNatsServer[] = [];
  workspace.defer(() => Promise.all(servers.map((server) => server.stop())));
  for (const port of ports) {
    const configuration = `
      ping_interval: "1s"
      ping_max: 2
      cluster { name: cairn, listen: "127.0.0.1:${port}", routes: [${routes}] }
    `;
    servers.push(await startNatsServer({ configuration, environment }));
  }
  return servers;
}
