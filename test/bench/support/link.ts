/** A TCP proxy to the NATS server, whose delay and bandwidth can change while it is in use. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Workspace } from './workspace.ts';

export interface LinkSpeed {
  readonly delayMs: number;
  readonly kilobitsPerSecond: number;
}

export interface Link {
  readonly url: string;
  /** Applies to each direction of each connection. */
  speed: LinkSpeed;
}

export const FULL_SPEED: LinkSpeed = { delayMs: 0, kilobitsPerSecond: Number.POSITIVE_INFINITY };

export async function startLink(workspace: Workspace, natsPort: number): Promise<Link> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: natsPort, host: '127.0.0.1', noDelay: true });
    forward(near, far, link);
    forward(far, near, link);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  workspace.defer(() => server.close());
  const { port } = server.address() as AddressInfo;
  const link: Link = { url: `nats://127.0.0.1:${port}`, speed: FULL_SPEED };
  return link;
}

function forward(from: Socket, to: Socket, link: Link): void {
  let busyUntilMs = 0;
  // The chain keeps the bytes in order when the delay shrinks.
  let deliveries = Promise.resolve();
  const schedule = (bytes: number, deliver: () => void): void => {
    const { delayMs, kilobitsPerSecond } = link.speed;
    busyUntilMs = Math.max(busyUntilMs, performance.now()) + (8 * bytes) / kilobitsPerSecond;
    const arrivalMs = busyUntilMs + delayMs;
    deliveries = deliveries.then(async () => {
      const waitMs = arrivalMs - performance.now();
      if (waitMs > 0) await sleep(waitMs);
      deliver();
    });
  };
  from.on('data', (chunk: Buffer) => schedule(chunk.length, () => to.write(chunk)));
  from.on('close', () => schedule(0, () => to.destroySoon()));
  from.on('error', () => {
    // A close event follows, which also closes the other side.
  });
}
